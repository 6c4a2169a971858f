/** Messages between the application's thread and the node's thread. */
import type { NodeStatus } from '@lockd/client/protocol';
import type { NodeConfiguration } from '../config/settings.ts';
import type { NodeMode } from '../node/lock-node.ts';
import type { StartErrorCode } from '../storage/node-error.ts';
import type { LogFields, LogLevel } from '../support/log.ts';
import type { PortSocketEnd } from './port-socket.ts';

/** Data with which the node's thread is started. */
export interface ThreadData {
  readonly configuration: NodeConfiguration;
  /** Whether the application wants the log. */
  readonly isLogged: boolean;
  readonly mode: NodeMode;
}

export type MessageToNode =
  /** A client's connection. */
  | { readonly type: 'client'; readonly end: PortSocketEnd }
  /** Asks for the node's status. Each request has one answer, in the same order. */
  | { readonly type: 'status' }
  | { readonly type: 'stop'; readonly reason: string };

export type MessageFromNode =
  | { readonly type: 'started'; readonly clientUrl: string; readonly peerAddress: string }
  /** The node could not be started. The thread sends this instead of `started`. */
  | {
      readonly type: 'refused';
      readonly code: StartErrorCode;
      readonly message: string;
      readonly cause: unknown;
      /** The `code` of `cause`, which is lost when an error is copied to another thread. */
      readonly causeCode: string | undefined;
    }
  | { readonly type: 'status'; readonly status: NodeStatus }
  | {
      readonly type: 'log';
      readonly level: LogLevel;
      readonly message: string;
      readonly fields: LogFields | undefined;
    }
  | { readonly type: 'fatal'; readonly reason: string }
  /** `error` is set if stopping failed, for example because the storage could not write its last data. */
  | { readonly type: 'stopped'; readonly error: unknown };
