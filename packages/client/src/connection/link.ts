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
} from '../protocol/index.ts';
import { withoutSecrets } from '../settings/endpoints.ts';
import { thrownText } from '../support/thrown.ts';
import type { Connection, ConnectionHandler, Transport } from './transport.ts';

/**
 * The callbacks through which a connection (`Link`) reports to its owner. Each receives the connection, because the
 * owner may have several.
 *
 * `Connector` and `ClusterIdCheck` implement it.
 */
export interface LinkOwner {
  /** Called when the connection is open. Returns the `hello` handshake message, which is sent first. */
  helloOf(link: Link): Hello;
  onWelcome(link: Link, welcome: Welcome): void;
  /** Called when a frame has arrived, before its messages. */
  onFrameBegin(link: Link): void;
  onMessage(link: Link, message: ServerMessage): void;
  onFrameEnd(link: Link): void;
  /** Called once when the connection has closed. No other callback follows. */
  onLinkClosed(link: Link, reason: string): void;
}

/**
 * One connection to a node. It sends the `hello` handshake, then encodes and decodes frames. It does not deal with
 * sessions.
 */
export class Link implements ConnectionHandler {
  readonly endpoint: string;
  /** `endpoint` without credentials, for error messages. */
  readonly address: string;
  readonly startedMs: number;
  /** The handshake message as it was sent. Undefined until the connection is open. */
  hello: Hello | undefined;
  /**
   * Whether this connection was opened because the active one may have failed. If the active one recovers, this one is
   * closed.
   */
  isProbe = false;
  welcome: Welcome | undefined;
  /**
   * When the handshake was sent, and how long its response took. That round trip is added to the timeout of later
   * responses.
   */
  openedMs = 0;
  roundTripMs = 0;
  /** When the first unanswered message was sent, if no frame has arrived since. */
  silentSinceMs: number | undefined;
  /** Whether a session was opened or attached on this connection. */
  hasHadSession = false;
  /** How long a request had been waiting for a log write when the leader last acknowledged a renewal, or 0. */
  writeDelayMs = 0;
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

  /** The time from which a response is overdue, or infinity if none is expected. */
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
          this.#owner.onWelcome(this, welcome);
        } else {
          this.#owner.onMessage(this, message);
        }
        if (this.isClosed) return;
      }
    } catch (error) {
      // Bad input from a node closes the connection, and never crashes the process. The same applies to any error other
      // than a ProtocolError, which would be a bug.
      this.fail(thrownText(error));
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

/**
 * A generous size estimate for a small message. Overestimating limits the messages per frame, and so also keeps a frame
 * below the nodes' limit on map keys.
 */
const BASE_BYTES = 256 + LIMITS.maxNameBytes * 3;

/** Returns an upper bound of the message's encoded size. */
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
    // These messages are short, and too frequent to serialize just for a size estimate.
    case 'release':
    case 'cancel':
    case 'confirm':
    case 'extend':
    case 'renew':
      return BASE_BYTES;
    default:
      return BASE_BYTES + fieldBytes(message);
  }
}

/** Serializes only objects, which few messages have. */
function fieldBytes(field: unknown): number {
  if (Array.isArray(field)) return field.reduce<number>((bytes, item) => bytes + fieldBytes(item), 32);
  if (typeof field === 'object') return 32 + serializedBytes(field);
  return 32 + (typeof field === 'string' ? field.length * 6 : 0);
}

function serializedBytes(value: object | null): number {
  return value === null ? 0 : JSON.stringify(value).length * 6 + 256;
}
