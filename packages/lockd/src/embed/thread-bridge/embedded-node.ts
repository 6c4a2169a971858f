import type { Transport, WebSocketTransportOptions } from '@lockd/client';
import type { NodeStatus } from '@lockd/client/protocol';
import type { Logger } from '../../support/log.ts';

/** Options of `createNode` besides the configuration. */
export interface EmbeddingOptions {
  /** Receives the node's log, in the caller's thread. @default silent */
  readonly log?: Logger | undefined;
  /** Called at most once, if the node stops because its storage failed or its thread crashed. Not called for `stop`. */
  readonly onFatal?: ((reason: string) => void) | undefined;
  /**
   * `'own'` runs the node in a worker thread. `'caller'` runs it in the calling thread, for tests and for bundles that
   * lack the worker's file. The node is then blocked while the caller's event loop is busy, and keeps the process alive
   * until it is stopped. @default 'own'
   */
  readonly thread?: 'own' | 'caller' | undefined;
}

/** A node that runs inside an application. */
export interface EmbeddedNode {
  readonly name: string;
  /** Address at which clients reach the node. */
  readonly clientUrl: string;
  /** Address at which other nodes reach this one, `host:port`. */
  readonly peerAddress: string;
  /**
   * Resolves to this node's status, as in `lockd status`. Rejects with a `NodeStoppedError` if the node has stopped.
   */
  status(): Promise<NodeStatus>;
  /**
   * Returns a transport for `connect` that reaches this node without a socket, and the other nodes by WebSocket. It
   * supplies this node's address, auth token and secret, so `endpoints` and `credentials` are optional. The `toOthers`
   * parameter configures the WebSocket connections to the other nodes, for example with `tls`.
   */
  localTransport(toOthers?: WebSocketTransportOptions): Transport;
  /**
   * Shuts down gracefully: transfers leadership, finishes in-flight requests and closes the storage. Takes a bounded
   * time. Repeated calls return the same promise.
   */
  stop(reason?: string): Promise<void>;
}
