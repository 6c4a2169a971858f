import type { Clock } from '../support/clock.ts';
import { type FrameSocket, SOCKET_OPEN } from '../support/frame-socket.ts';
import { decodeText, encodeText, type PeerHello } from './handshake.ts';
import { PEER_LIMITS } from './limits.ts';

/** Callbacks from a peer connection to its owner. None is called after `onEnd`. */
export interface LinkEvents {
  /** The WebSocket that this node dialed is open. The callback must start the handshake with `sendHello`. */
  onConnected(link: PeerLink): void;
  onHello(link: PeerLink, hello: PeerHello): void;
  /** Called for each frame that arrives on an open link. */
  onFrame(link: PeerLink, bytes: Uint8Array): void;
  onRefused(link: PeerLink, code: string, reason: string): void;
  /** A frame that was sent with `needsOnSent` has been written to the kernel's socket buffer. */
  onSent(link: PeerLink): void;
  /** The connection has closed, for whatever reason. */
  onEnd(link: PeerLink): void;
}

/** One WebSocket between two nodes, from its opening to its end. */
export class PeerLink {
  readonly isInbound: boolean;
  /** The peer's name: the name that was dialed or, for an inbound connection, the name in the peer's handshake. */
  peer: string | undefined;
  /** `open` means that both sides have accepted each other. */
  state: 'handshake' | 'open' | 'ended' = 'handshake';
  /** Whether the connection was closed deliberately: by this node, or by the peer with a goodbye or refusal. */
  endedOnPurpose = false;
  /** Whether the peer has closed the connection with a goodbye, as in a graceful shutdown. */
  hasReceivedGoodbye = false;
  /** Why the handshake never completed, for example because there was no answer or the other end is not a node. */
  failure: string | undefined;
  failureCode: string | undefined;
  /** Whether "connected to a peer" was logged for this connection. Only then is its closing logged too. */
  isAnnounced = false;
  lastReceivedMs: number;
  lastSentMs: number;
  readonly #socket: FrameSocket;
  readonly #events: LinkEvents;
  readonly #clock: Clock;
  readonly #cancelHandshakeTimeout: () => void;
  readonly #onSent: () => void;

  constructor(socket: FrameSocket, isInbound: boolean, peer: string | undefined, clock: Clock, events: LinkEvents) {
    this.#socket = socket;
    this.isInbound = isInbound;
    this.peer = peer;
    this.#clock = clock;
    this.#events = events;
    this.lastReceivedMs = clock.nowMs();
    this.lastSentMs = this.lastReceivedMs;
    this.#onSent = () => {
      if (this.state === 'open') this.#events.onSent(this);
    };
    this.#cancelHandshakeTimeout = clock.after(PEER_LIMITS.handshakeTimeoutMs, () => {
      if (this.state !== 'handshake') return;
      this.failure = 'no answer';
      this.cut();
    });
    socket.on('open', () => {
      if (this.state === 'handshake') this.#events.onConnected(this);
    });
    socket.on('message', (data, isBinary) => this.#onMessage(data as Uint8Array, isBinary));
    // Only record the error. The socket always emits 'close' afterwards, which ends the connection.
    socket.on('error', (error) => {
      this.failure = error.message;
      this.failureCode = (error as NodeJS.ErrnoException).code;
    });
    socket.on('close', () => {
      if (this.state === 'handshake') this.failure ??= 'closed before the handshake: is the address a peer port?';
      this.#end();
    });
  }

  /** Bytes in the socket's send buffer that the kernel has not accepted yet. */
  get bufferedBytes(): number {
    return this.#socket.bufferedAmount;
  }

  sendHello(hello: PeerHello): void {
    this.#sendText(encodeText({ type: 'hello', hello }));
  }

  markOpen(): void {
    this.#cancelHandshakeTimeout();
    this.state = 'open';
  }

  sendFrame(bytes: Uint8Array, needsOnSent: boolean): void {
    this.lastSentMs = this.#clock.nowMs();
    this.#socket.send(bytes, needsOnSent ? this.#onSent : undefined);
  }

  /** Sends the peer the reason for the refusal, and closes the link. */
  refuse(code: string, reason: string): void {
    this.#close(encodeText({ type: 'refused', code, reason }));
  }

  goodbye(reason: string): void {
    this.#close(encodeText({ type: 'goodbye', reason }));
  }

  /** Ends the link at once, without a message. */
  cut(): void {
    this.endedOnPurpose = true;
    this.#socket.terminate();
    this.#end();
  }

  #onMessage(data: Uint8Array, isBinary: boolean): void {
    if (this.state === 'ended') return;
    this.lastReceivedMs = this.#clock.nowMs();
    if (isBinary) {
      if (this.state === 'open') this.#events.onFrame(this, data);
      else this.refuse('malformed', 'the first frame of a link must be a hello');
      return;
    }
    const text = decodeText(Buffer.from(data.buffer, data.byteOffset, Math.min(data.byteLength, 65_536)).toString());
    if (text === undefined) {
      this.refuse('malformed', 'the text frame is not part of the peer protocol');
    } else if (text.type === 'hello') {
      if (this.state === 'open') this.refuse('malformed', 'a second hello');
      else this.#events.onHello(this, text.hello);
    } else {
      this.endedOnPurpose = true;
      if (text.type === 'refused') this.#events.onRefused(this, text.code, text.reason);
      else this.hasReceivedGoodbye = true;
      this.#socket.close();
      this.#end();
    }
  }

  #sendText(text: string): void {
    if (this.#socket.readyState === SOCKET_OPEN) this.#socket.send(text);
  }

  #close(text: string): void {
    if (this.state === 'ended') return;
    this.endedOnPurpose = true;
    if (this.#socket.readyState === SOCKET_OPEN) {
      this.#socket.send(text);
      // Pass no close reason: the text frame has it already, and `close` throws for a reason above 123 bytes.
      this.#socket.close(4000);
    } else {
      this.#socket.terminate();
    }
    this.#end();
  }

  #end(): void {
    if (this.state === 'ended') return;
    this.state = 'ended';
    this.#cancelHandshakeTimeout();
    this.#events.onEnd(this);
  }
}
