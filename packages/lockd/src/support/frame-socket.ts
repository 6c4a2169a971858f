/**
 * A connection that carries whole frames: a WebSocket of `ws`, or its stand-in in the simulator. It has only what a node needs. Events are as in `ws`. `close`
 * comes once, however the connection ended, and is the last event.
 */
export interface FrameSocket {
  /** {@link SOCKET_OPEN} from the event `open` until one side closes. */
  readonly readyState: number;
  /** Bytes that were sent but that the kernel has not taken yet. */
  readonly bufferedAmount: number;
  /** A string is sent as a text frame. `onTaken` is called when the kernel has taken the frame. */
  send(frame: Uint8Array | string, onTaken?: () => void): void;
  /** Closes the connection. Frames that were sent before still arrive if that is possible. */
  close(code?: number, reason?: string): void;
  /** Stops reading from the other side until `resume`. A few frames may still come. Absent if the other side never sends that much. */
  pause?(): void;
  resume?(): void;
  /** Ends the connection at once, without telling the other side. */
  terminate(): void;
  on(event: 'open', listener: () => void): unknown;
  /** `data` is bytes even for a text frame. `isBinary` tells which it was. */
  on(event: 'message', listener: (data: unknown, isBinary: boolean) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'close', listener: () => void): unknown;
}

/** `readyState` of an open connection: `OPEN` in the WebSocket API. */
export const SOCKET_OPEN = 1;
