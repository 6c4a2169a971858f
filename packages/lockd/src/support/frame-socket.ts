/**
 * A connection that carries whole frames: a WebSocket of `ws`, or a simulated one. Events are as in `ws`. `close` is
 * always emitted exactly once, as the last event.
 *
 * `PortSocket` implements it for a node in a worker thread.
 */
export interface FrameSocket {
  /** {@link SOCKET_OPEN} from the event `open` until one side closes. */
  readonly readyState: number;
  /** Bytes queued by `send` that have not been written to the kernel yet. */
  readonly bufferedAmount: number;
  /** A string is sent as a text frame. `onWritten` is called when the frame has been written to the kernel. */
  send(frame: Uint8Array | string, onWritten?: () => void): void;
  /** Closes the connection. Frames that were sent before still arrive if that is possible. */
  close(code?: number, reason?: string): void;
  /**
   * Stops reading from the socket until `resume`. A few frames may still arrive. Absent on sockets that need no
   * backpressure.
   */
  pause?(): void;
  resume?(): void;
  /** Destroys the connection immediately, without a closing handshake. */
  terminate(): void;
  on(event: 'open', listener: () => void): unknown;
  /** `data` is bytes even for a text frame. `isBinary` tells which it was. */
  on(event: 'message', listener: (data: unknown, isBinary: boolean) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'close', listener: () => void): unknown;
}

/** `readyState` of an open connection: `OPEN` in the WebSocket API. */
export const SOCKET_OPEN = 1;
