import {
  type ClientMessage,
  type Codec,
  codecFor,
  type Hello,
  LIMITS,
  parseServerMessage,
  REPLY,
  REQUEST,
  type ServerMessage,
  TYPE,
  type Welcome,
  withoutSecrets,
} from '../protocol/index.ts';
import type { Connection, ConnectionHandler, Transport } from './transport.ts';

/** A link's interface to its owner. Each call passes the link, because the owner may have several. */
export interface LinkOwner {
  /** Called when the connection is open. Returns the hello to send first. */
  helloOf(link: Link): Hello;
  onWelcome(link: Link, welcome: Welcome): void;
  /** Called when a frame has arrived, before its messages. */
  onFrameBegin(link: Link): void;
  onMessage(link: Link, message: ServerMessage): void;
  onFrameEnd(link: Link): void;
  /** Called once, as the last call. */
  onLinkClosed(link: Link, reason: string): void;
}

/** One connection: it sends the hello, then encodes and decodes frames. It knows nothing about sessions. */
export class Link implements ConnectionHandler {
  readonly endpoint: string;
  /** `endpoint` as messages show it. */
  readonly address: string;
  readonly startedMs: number;
  /** The hello as it was sent; undefined until the connection is open. */
  hello: Hello | undefined;
  /** Whether the link was dialled because the active one is suspect. It is closed when that one recovers. */
  isProbe = false;
  welcome: Welcome | undefined;
  /** The node's latest `leaseGrace`. */
  hasLeaseGrace = false;
  /** When the hello was sent, and how long the welcome took: no response comes sooner. */
  openedMs = 0;
  roundTripMs = 0;
  /** When the first unanswered message was sent, if no frame has arrived since. */
  silentSinceMs: number | undefined;
  isClosed = false;

  readonly #owner: LinkOwner;
  readonly #connection: Connection;
  #codec: Codec | undefined;
  /** Whether the transport has reported the end of the connection. */
  #hasEnded = false;

  constructor(transport: Transport, endpoint: string, owner: LinkOwner, nowMs: number) {
    this.endpoint = endpoint;
    this.address = withoutSecrets(endpoint);
    this.startedMs = nowMs;
    this.#owner = owner;
    this.#connection = transport.open(endpoint, this);
  }

  /** When the node counts as silent; infinity if no response is awaited. */
  get answerDueMs(): number {
    return this.silentSinceMs === undefined ? Number.POSITIVE_INFINITY : this.silentSinceMs + this.roundTripMs;
  }

  /** Sends the messages in as few frames as the size limit allows. */
  send(messages: readonly ClientMessage[]): void {
    const codec = this.#codec;
    if (this.isClosed || codec === undefined || messages.length === 0) return;
    const maxBytes = Math.min(LIMITS.maxFrameBytes, this.welcome?.limits.maxFrameBytes ?? LIMITS.maxFrameBytes);
    let start = 0;
    let bytes = 0;
    for (let index = 0; index < messages.length; index++) {
      const size = estimatedBytes(messages[index] as ClientMessage);
      if (bytes + size > maxBytes && index > start) {
        this.#connection.send(codec.encode(messages.slice(start, index)));
        start = index;
        bytes = 0;
      }
      bytes += size;
    }
    this.#connection.send(codec.encode(start === 0 ? messages : messages.slice(start)));
  }

  /**
   * Sends `goodbye`, so that the node can distinguish this from a crash, and closes. The owner gets no further calls.
   */
  leave(): void {
    if (this.isClosed) return;
    this.send([['goodbye']]);
    this.isClosed = true;
    this.#connection.close();
  }

  /**
   * Stops using the connection but leaves it open, without keeping the process alive. The owner gets no further calls.
   * Returns a function that closes it.
   */
  park(): () => void {
    const codec = this.#codec;
    this.isClosed = true;
    this.#connection.unref?.();
    return () => {
      if (codec !== undefined && !this.#hasEnded) this.#connection.send(codec.encode([['goodbye']]));
      this.#connection.close();
    };
  }

  /** Closes the connection and notifies the owner synchronously. */
  fail(reason: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#connection.close();
    this.#owner.onLinkClosed(this, reason);
  }

  onOpen(subprotocol: string): void {
    if (this.isClosed) return;
    const codec = codecFor(subprotocol);
    if (codec === undefined) {
      this.fail(`${this.address} is not a lockd node (subprotocol ${JSON.stringify(subprotocol)})`);
      return;
    }
    this.#codec = codec;
    this.hello = this.#owner.helloOf(this);
    this.#connection.send(codec.encode([['hello', this.hello]]));
  }

  onFrame(frame: Uint8Array | string): void {
    const codec = this.#codec;
    if (this.isClosed || codec === undefined) return;
    this.silentSinceMs = undefined;
    this.#owner.onFrameBegin(this);
    try {
      for (const raw of codec.decode(frame)) {
        const message = parseServerMessage(raw);
        if (message === undefined) continue;
        if (message[TYPE] === 'welcome') {
          const welcome = message[REPLY.welcome.welcome];
          this.welcome = welcome;
          this.hasLeaseGrace = welcome.leaseGrace === true;
          this.#owner.onWelcome(this, welcome);
        } else {
          this.#owner.onMessage(this, message);
        }
        if (this.isClosed) return;
      }
    } catch (error) {
      // Bad input ends the connection, never the process. An error that is no ProtocolError is a bug, and also ends
      // only the connection.
      this.fail(error instanceof Error ? error.message : String(error));
      return;
    }
    this.#owner.onFrameEnd(this);
  }

  onClose(reason: string): void {
    this.#hasEnded = true;
    if (this.isClosed) return;
    this.isClosed = true;
    this.#owner.onLinkClosed(this, reason);
  }
}

/** More than a small message needs. It also keeps the number of map keys in a frame below the nodes' limit. */
const BASE_BYTES = 256 + LIMITS.maxNameBytes * 3;

/** Upper bound of the encoded size. */
function estimatedBytes(message: ClientMessage): number {
  switch (message[TYPE]) {
    case 'acquire':
      return 128 + message[REQUEST.acquire.name].length * 6 + serializedBytes(message[REQUEST.acquire.options]);
    case 'acquire-all':
      return message[REQUEST['acquire-all'].names].reduce(
        (bytes, name) => bytes + 16 + name.length * 6,
        128 + serializedBytes(message[REQUEST['acquire-all'].options]),
      );
    case 'ask':
      return 64 + message[REQUEST.ask.handles].length * 17;
    case 'hello':
    case 'open':
      return 128 * 1024;
    // These have only numbers, and are too frequent to serialize here.
    case 'release':
    case 'cancel':
    case 'confirm':
    case 'extend':
    case 'renew':
      return BASE_BYTES;
    default:
      return BASE_BYTES + serializedBytes(message);
  }
}

function serializedBytes(value: object | null): number {
  return value === null ? 0 : JSON.stringify(value).length * 6 + 256;
}
