import type { Codec, ErrorCode, RawMessage, ServerMessage } from '@lockd/client/protocol';
import { LIMITS, ProtocolError, REPLY, TYPE } from '@lockd/client/protocol';
import { GATEWAY_LIMITS } from '../requests/limits.ts';
import { Responder, type ResponderNode } from '../requests/responder.ts';
import type { FrameSocket } from '../support/frame-socket.ts';

/**
 * How a connection reports to the gateway.
 *
 * `Gateway` has the callbacks.
 */
export interface ConnectionEvents extends ResponderNode {
  /**
   * Handles the messages from position `from` on (default: all). If this takes too long, the gateway hands the rest
   * back with `defer`.
   */
  onFrame(connection: Connection, messages: RawMessage[], from?: number): void;
  /** Called when the connection has messages to send. The gateway must call `flush` at the end of the turn. */
  onOutgoing(connection: Connection): void;
  /** The connection has ended. No other call follows. */
  onClosed(connection: Connection): void;
}

/** One client's WebSocket. Bounds the frames in both directions. */
export class Connection extends Responder {
  state: 'hello' | 'open' | 'closed' = 'hello';
  /**
   * Whether the connection was accepted beyond the connection limit. It is served only if its client is the `lockd`
   * command, or opens no session.
   */
  isOverflow = false;
  /** The highest log index that the client had seen before it connected. */
  highestIndex = 0;
  readonly #socket: FrameSocket;
  readonly #codec: Codec;
  readonly #events: ConnectionEvents;
  #outgoing: ServerMessage[] = [];
  /** Received frames that are not fully processed, in order. The socket is paused while there are any. */
  #defer: { readonly messages: RawMessage[]; readonly from: number }[] = [];
  #cancelHelloTimeout: (() => void) | undefined;

  constructor(socket: FrameSocket, codec: Codec, cancelHelloTimeout: () => void, events: ConnectionEvents) {
    super(events);
    this.#socket = socket;
    this.#codec = codec;
    this.#events = events;
    this.#cancelHelloTimeout = cancelHelloTimeout;
    socket.on('message', (data, isBinary) => this.#onMessage(data as Buffer, isBinary));
    // Every error is followed by 'close', which ends the connection. Causes are too large frames, invalid frames and
    // resets.
    socket.on('error', () => {});
    socket.on('close', () => this.#end());
  }

  get isClosed(): boolean {
    return this.state === 'closed';
  }

  /** Called when the client's `hello` message has been accepted. */
  open(): void {
    this.state = 'open';
    this.#cancelHelloTimeout?.();
    this.#cancelHelloTimeout = undefined;
  }

  send(message: ServerMessage): void {
    if (this.state === 'closed') return;
    if (this.#outgoing.length === 0) this.#events.onOutgoing(this);
    this.#outgoing.push(message);
  }

  /**
   * Pauses the socket, and keeps the messages from position `from` on until `resume` is called in a later event loop
   * iteration.
   */
  defer(messages: RawMessage[], from: number): void {
    if (this.#defer.length === 0) this.#socket.pause?.();
    this.#defer.push({ messages, from });
  }

  resume(): void {
    const frames = this.#defer;
    this.#defer = [];
    for (const { messages, from } of frames) this.#take(messages, from);
    if (this.#defer.length === 0) this.#socket.resume?.();
  }

  /** Sends the client an error, and closes the connection. */
  fail(code: ErrorCode, message: string, isRetryable = false): void {
    if (this.state === 'closed') return;
    this.sendError(0, 0, code, message, 'not-applied', isRetryable);
    this.close(1008, code);
  }

  /**
   * Sends `LOCKD_OVERLOADED`, and destroys the socket once the frame is written. There is no closing handshake, because
   * the node has no room for the connection.
   */
  reject(message: string): void {
    const frame = this.#codec.encode([['error', 0, 0, 'LOCKD_OVERLOADED', message, 'not-applied', true, null]]);
    this.#socket.send(frame, () => this.#socket.terminate());
    this.#end();
  }

  /** Sends what is queued and ends the connection. */
  close(code: number, reason: string): void {
    if (this.state === 'closed') return;
    this.flush();
    this.#socket.close(code, reason);
    this.#end();
  }

  /** Ends the connection at once. */
  cut(): void {
    this.#socket.terminate();
    this.#end();
  }

  /** Sends the queued messages, as a rule in one frame. */
  flush(): void {
    const outgoing = this.#outgoing;
    if (outgoing.length === 0 || this.state === 'closed') return;
    this.#outgoing = [];
    for (let from = 0; from < outgoing.length; from += GATEWAY_LIMITS.maxMessagesPerFrame) {
      const part =
        outgoing.length <= GATEWAY_LIMITS.maxMessagesPerFrame
          ? outgoing
          : outgoing.slice(from, from + GATEWAY_LIMITS.maxMessagesPerFrame);
      this.#sendFrame(part);
    }
    if (this.#socket.bufferedAmount > GATEWAY_LIMITS.maxBufferedBytes) this.cut();
  }

  /** Splits messages that are too large for one frame. If a single answer is too large, sends an error instead. */
  #sendFrame(messages: readonly ServerMessage[]): void {
    const frame = this.#codec.encode(messages);
    const [first] = messages;
    if (isWithinBounds(frame) || first === undefined) {
      this.#socket.send(frame);
    } else if (messages.length > 1) {
      const half = messages.length >> 1;
      this.#sendFrame(messages.slice(0, half));
      this.#sendFrame(messages.slice(half));
    } else if (first[TYPE] === 'result') {
      const text = `the answer is larger than a frame of ${LIMITS.maxFrameBytes} bytes: ask for fewer names at once`;
      this.#sendFrame([['error', 0, first[REPLY.result.id], 'LOCKD_LIMIT', text, 'not-applied', false, null]]);
    } else {
      // Only a result can exceed the frame limit, so this should not happen.
      this.cut();
    }
  }

  #onMessage(data: Buffer, isBinary: boolean): void {
    if (this.state === 'closed') return;
    const maxBytes = this.state === 'hello' ? GATEWAY_LIMITS.maxHelloBytes : LIMITS.maxFrameBytes;
    let messages: RawMessage[];
    try {
      if (data.length > maxBytes)
        throw new ProtocolError(`a frame of ${data.length} bytes exceeds the limit of ${maxBytes}`);
      messages = this.#codec.decode(isBinary ? data : data.toString(), maxBytes, GATEWAY_LIMITS.maxKeysPerFrame);
    } catch (error) {
      this.#failFor(error);
      return;
    }
    this.#take(messages, 0);
  }

  #take(messages: RawMessage[], from: number): void {
    if (this.state === 'closed') return;
    if (this.#defer.length > 0) {
      this.#defer.push({ messages, from });
      return;
    }
    try {
      this.#events.onFrame(this, messages, from);
    } catch (error) {
      this.#failFor(error);
    }
  }

  #failFor(error: unknown): void {
    if (!(error instanceof ProtocolError)) throw error;
    this.fail('LOCKD_PROTOCOL', error.message);
  }

  #end(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.#outgoing = [];
    // Resume a paused socket, to receive the client's closing frame.
    if (this.#defer.length > 0) this.#socket.resume?.();
    this.#defer = [];
    this.#cancelHelloTimeout?.();
    this.#events.onClosed(this);
  }
}

function isWithinBounds(frame: Uint8Array | string): boolean {
  if (typeof frame !== 'string') return frame.length <= LIMITS.maxFrameBytes;
  // A UTF-16 code unit takes at most three bytes in UTF-8. Count exactly only if this bound is exceeded.
  return frame.length * 3 <= LIMITS.maxFrameBytes || Buffer.byteLength(frame) <= LIMITS.maxFrameBytes;
}
