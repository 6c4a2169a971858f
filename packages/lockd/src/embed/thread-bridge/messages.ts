/**
 * The protocol between the application's thread and the thread of a server, which is a node or an embedded instance.
 */

import type { WarningCode } from '@lockd/client/portable';
import type { NodeStatus } from '@lockd/client/protocol';
import type { NodeConfiguration } from '../../config/settings.ts';
import type { NodeMode } from '../../node/lock-node.ts';
import type { StartErrorCode } from '../../storage/node-error.ts';
import type { FrameSocket } from '../../support/frame-socket.ts';
import type { LogFields, LogLevel } from '../../support/log.ts';
import type { Silence } from '../../this-machine/heartbeat.ts';
import type { Discover } from '../discovery/prober.ts';
import type { InstanceConfiguration, InstanceServer } from '../worker-thread/member/instance-server.ts';
import type { PodConfiguration } from '../worker-thread/pod/pod-server.ts';
import type { PortSocketEnd } from './port-socket.ts';

export interface ThreadMode extends NodeMode {
  /** Makes the thread guard the data directory with a heartbeat, which follows this silence. */
  readonly heartbeatAfter?: Silence | undefined;
}

/** The server that a thread runs. */
export type ServerDescription =
  | { readonly type: 'node'; readonly configuration: NodeConfiguration; readonly mode: ThreadMode }
  | {
      readonly type: 'instance';
      readonly configuration: InstanceConfiguration;
      readonly pod?: PodConfiguration | undefined;
    };

/** The methods of each kind of server thread. Their arguments and results must be copyable between threads. */
export interface Servers {
  readonly node: {
    acceptLocal(socket: FrameSocket): void;
    addresses(): { readonly clientUrl: string; readonly peerAddress: string };
    status(): NodeStatus;
    trimLog(timeoutMs: number): Promise<void>;
    stop(reason: string): Promise<void>;
  };
  readonly instance: InstanceServer;
}

export interface ThreadData {
  readonly server: ServerDescription;
  /** Whether the thread should send its log messages to the application's thread. */
  readonly isLogged: boolean;
}

export type Discovered = Awaited<ReturnType<Discover>>;

export type MessageToServer =
  /** Passes a new client connection to the server. */
  | { readonly type: 'client'; readonly end: PortSocketEnd }
  | { readonly type: 'call'; readonly id: number; readonly method: string; readonly args: readonly unknown[] }
  /** A synchronous call without arguments. The caller blocks until the thread stores a `CHECKED` value in `result`. */
  | { readonly type: 'check'; readonly method: string; readonly result: Int32Array }
  /** The result or the failure of a `discover` request from the server's thread. */
  | { readonly type: 'discovered'; readonly discovered: Discovered }
  | { readonly type: 'discovery-failed'; readonly reason: string };

export const CHECKED = { pending: 0, no: 1, yes: 2 } as const;

/** The call ID of the `returned` message with which the thread reports that its server has started. */
export const START_ID = 0;

export type MessageFromServer =
  | { readonly type: 'returned'; readonly id: number; readonly value: unknown }
  | { readonly type: 'threw'; readonly id: number; readonly error: unknown }
  /** The server could not be started. */
  | {
      readonly type: 'refused';
      readonly code: StartErrorCode;
      readonly message: string;
      readonly cause: unknown;
      /** The `code` of `cause` and of each of its causes, which is lost when an error is copied to another thread. */
      readonly causeCodes: readonly (string | undefined)[];
    }
  | { readonly type: 'discover' }
  | { readonly type: 'log'; readonly level: LogLevel; readonly message: string; readonly fields: LogFields | undefined }
  /** A process warning. Only the application's thread has its listeners and flags. */
  | { readonly type: 'warning'; readonly code: WarningCode; readonly message: string }
  | { readonly type: 'fatal'; readonly reason: string };
