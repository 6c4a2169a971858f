/** How frames get to a node and back. The SDK brings WebSocket; an in-process node and the simulator bring their own. */
export interface Transport {
  /** What `connect` takes where it is given no `endpoints` or no `credentials`. */
  readonly defaults?: TransportDefaults | undefined;
  /** Endpoints are WebSocket URLs. `connect` completes what people write for one, such as `localhost`. @default false */
  readonly takesUrls?: boolean | undefined;
  /**
   * Begins to connect; returns at once and never throws: what goes wrong is told by `onClose`. The handler is called
   * later, never from inside this call.
   */
  open(endpoint: string, handler: ConnectionHandler): Connection;
}

export interface TransportDefaults {
  readonly endpoints: readonly string[];
  readonly credentials: string | undefined;
}

export interface Connection {
  /**
   * Sends a frame. Called only after `onOpen`. The frame belongs to the transport from here on. Frames arrive in the
   * order sent or not at all.
   */
  send(frame: Uint8Array | string): void;
  /** Closes the connection. What has been sent is still delivered if that is possible. `onClose` follows, once. */
  close(): void;
  /** Lets the process exit although the connection is open. */
  unref?(): void;
}

export interface ConnectionHandler {
  /**
   * Called once, before anything else. `subprotocol` is `lockd.v1.msgpack` or `lockd.v1.json`, which decides the codec.
   */
  onOpen(subprotocol: string): void;
  onFrame(frame: Uint8Array | string): void;
  /** Called once, as the last call; also if the connection never opened. */
  onClose(reason: string): void;
}
