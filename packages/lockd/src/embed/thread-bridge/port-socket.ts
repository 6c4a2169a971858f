import { EventEmitter } from 'node:events';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { type FrameSocket, SOCKET_OPEN } from '../../support/frame-socket.ts';

/**
 * One end of a connection between two threads. `port` is transferred to the thread that uses this end, which wraps it
 * in a {@link PortSocket}.
 */
export interface PortSocketEnd {
  readonly port: MessagePort;
  /** Bytes that each side has read, modulo 2^32. The memory is shared, so no acknowledgements are needed. */
  readonly taken: Int32Array;
  /** Which element of the shared `taken` array, which counts the bytes read, belongs to this end of the connection. */
  readonly side: 0 | 1;
}

/** A frame, or the reason for a close. An object around them would be serialized with each frame. */
type PortMessage = ArrayBuffer | string;

interface PortSocketEvents {
  open: [];
  message: [frame: Uint8Array, isBinary: boolean];
  error: [Error];
  /** `reason` is empty if the other side gave none. */
  close: [reason: string];
}

const SOCKET_CLOSED = 3;

export function portSocketEnds(): readonly [PortSocketEnd, PortSocketEnd] {
  const { port1, port2 } = new MessageChannel();
  const taken = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
  return [
    { port: port1, taken, side: 0 },
    { port: port2, taken, side: 1 },
  ];
}

/** Replaces a WebSocket between two threads. It is open from the beginning, and carries only binary frames. */
export class PortSocket extends EventEmitter<PortSocketEvents> implements FrameSocket {
  readonly #end: PortSocketEnd;
  #sentBytes = 0;
  #isPaused = false;
  /** Messages received while paused. A close is queued here too, so that earlier frames are delivered before it. */
  #waiting: PortMessage[] = [];
  #readyState = SOCKET_OPEN;
  #hasEnded = false;

  constructor(end: PortSocketEnd) {
    super();
    this.#end = end;
    end.port.on('message', (message: PortMessage) => this.#onMessage(message));
    // The port also emits `close` if this side has closed it, or if the other thread has died.
    end.port.on('close', () => this.#onMessage(''));
  }

  get readyState(): number {
    return this.#readyState;
  }

  /** Bytes that the other side has not read yet. */
  get bufferedAmount(): number {
    const { taken, side } = this.#end;
    return (this.#sentBytes - Atomics.load(taken, 1 - side)) | 0;
  }

  send(frame: Uint8Array | string): void {
    // Throw directly, because importing `invariant` would load all of Raft into the application's thread.
    if (typeof frame === 'string') throw new TypeError('frames between threads must be binary');
    if (this.#readyState !== SOCKET_OPEN) return;
    this.#sentBytes += frame.length;
    // Send a copy. Sending a view would copy the whole buffer behind it, and codecs cut many frames from one buffer.
    this.#post(new Uint8Array(frame).buffer);
  }

  close(_code?: number, reason = ''): void {
    if (this.#readyState === SOCKET_OPEN) this.#post(reason);
    this.terminate();
  }

  terminate(): void {
    this.#readyState = SOCKET_CLOSED;
    this.#end.port.close();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    while (!this.#isPaused) {
      const message = this.#waiting.shift();
      if (message === undefined) return;
      this.#deliver(message);
    }
  }

  #post(message: PortMessage): void {
    this.#end.port.postMessage(message);
  }

  #onMessage(message: PortMessage): void {
    if (this.#isPaused) this.#waiting.push(message);
    else this.#deliver(message);
  }

  #deliver(message: PortMessage): void {
    if (typeof message !== 'string') {
      Atomics.add(this.#end.taken, this.#end.side, message.byteLength);
      this.emit('message', new Uint8Array(message), true);
    } else if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.terminate();
      this.emit('close', message);
    }
  }
}
