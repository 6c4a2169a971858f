/** Messages between the application's thread and the thread of a node or of an embedded instance. */
import type { NodeStatus } from '@lockd/client/protocol';
import type { NodeConfiguration } from '../config/settings.ts';
import type { InstanceConfiguration } from '../discovery/instance-server.ts';
import type { NodeMode } from '../node/lock-node.ts';
import type { StartErrorCode } from '../storage/node-error.ts';
import type { LogFields, Logger, LogLevel } from '../support/log.ts';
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
  | LogMessage
  | { readonly type: 'fatal'; readonly reason: string }
  /** `error` is set if stopping failed, for example because the storage could not write its last data. */
  | { readonly type: 'stopped'; readonly error: unknown };

export interface InstanceThreadData {
  readonly configuration: InstanceConfiguration;
  readonly isLogged: boolean;
}

export type MessageToInstance =
  | { readonly type: 'client'; readonly end: PortSocketEnd }
  /** The two answers to `discover`. */
  | { readonly type: 'discovered'; readonly clients: readonly string[] }
  | { readonly type: 'discovery-failed'; readonly reason: string }
  | { readonly type: 'leave'; readonly timeoutMs: number }
  | { readonly type: 'stop' };

export type MessageFromInstance =
  | { readonly type: 'started' | 'discover' | 'left' | 'stopped' }
  /** Sent instead of `started`. `isLocked` means that another process has the data directory. */
  | { readonly type: 'refused'; readonly code: StartErrorCode; readonly message: string; readonly isLocked: boolean }
  | LogMessage;

interface LogMessage {
  readonly type: 'log';
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields | undefined;
}

/** Returns a logger that sends its entries to the application's thread. */
export function postingLogger(post: (message: LogMessage) => void): Logger {
  const at = (level: LogLevel) => (message: string, fields?: LogFields) =>
    post({ type: 'log', level, message, fields });
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}
