import type { Transport, WebSocketTransportOptions } from '@lockd/client';
import type { NodeStatus } from '@lockd/client/protocol';
import type { Logger } from '../support/log.ts';

/** Options of `createNode` besides the configuration. */
export interface EmbeddingOptions {
  /** Receives the node's log, in the caller's thread. @default silent */
  readonly log?: Logger | undefined;
  /**
   * The node takes no part any more, because its storage failed or its thread has died. Called at most once, and not
   * for `stop`.
   */
  readonly onFatal?: ((reason: string) => void) | undefined;
  /**
   * `caller` runs the node in the caller's thread, for tests and for bundles without the file of the node's own thread.
   * The node then stands still while the caller's event loop is busy, and its open ports keep the process alive until
   * it is stopped. @default 'own'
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
  /** Resolves to what `lockd status` shows of this node. Rejects if the node has stopped. */
  status(): Promise<NodeStatus>;
  /**
   * Returns a transport for `connect`. It reaches this node without a socket, and the others by WebSocket. It brings
   * the address and the client token of this node, so `endpoints` and `credentials` may be left out. `toOthers` has
   * options for the WebSockets, such as `tls`.
   */
  localTransport(toOthers?: WebSocketTransportOptions): Transport;
  /**
   * Hands leadership over, finishes what is under way and closes the storage. Takes a bounded time. Calling it again
   * returns the same promise.
   */
  stop(reason?: string): Promise<void>;
}
