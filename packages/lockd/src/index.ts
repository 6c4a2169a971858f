/** Runs lockd inside your own process. To run nodes as separate processes, use the `lockd` command. */
export {
  type AcquireLockOptions,
  type CallOptions,
  type CandidateOptions,
  type ClientEvents,
  type Clock,
  type CloseOptions,
  type CompletionInfo,
  type Connection,
  type ConnectionHandler,
  type ConnectOptions,
  type CronJobOptions,
  type Duration,
  type Election,
  type EndpointsFunction,
  type ErrorCode,
  type ForcedBy,
  type ForceOptions,
  type ForgetScheduleOptions,
  type HeldLock,
  type HeldLockInfo,
  type HeldMessage,
  type HolderInfo,
  type Identity,
  type Instant,
  type KeyedAcquireOptions,
  type KeyedLock,
  type KeyedLocks,
  type Latch,
  type LatchInfo,
  type LatchWaiterInfo,
  type LatchWaitOptions,
  type LockBody,
  type LockClient,
  LockdError,
  LockLost,
  type LockState,
  type LossReason,
  type LostMessage,
  type NameInfo,
  type NodeStatus,
  type OnceOptions,
  type OnceResult,
  type Outcome,
  type PermitOptions,
  type Random,
  type RanMessage,
  type ReleaseOptions,
  type RevokeOptions,
  type ScheduledJob,
  type ScheduleInfo,
  type ScheduleOptions,
  type ScheduleRun,
  type ScheduleState,
  type Semaphore,
  type SemaphoreInfo,
  type Tick,
  type TickOutcome,
  type TlsOptions,
  type Transport,
  type TryResult,
  type WaitedMessage,
  type WatchOptions,
  type WebLock,
  type WebLockInfo,
  type WebLockOptions,
  type WebLocks,
  type WebSocketTransportOptions,
} from '@lockd/client';
export type { HostPort } from './config/addresses.ts';
export { ConfigurationError } from './config/config.ts';
export type { NodeConfiguration } from './config/settings.ts';
export type { EmbeddedCluster, InitOptions, LeaveOptions } from './embed/app-thread/cluster-api.ts';
export type { EmbedOptions } from './embed/app-thread/options.ts';
export type { InstanceStatus, SettledState } from './embed/app-thread/shared-instance.ts';
export { createNode } from './embed/create-node.ts';
export type { InitResult } from './embed/discovery/init.ts';
export { InitError, type InitErrorCode } from './embed/discovery/init-error.ts';
export { type EmbeddedClient, type EmbeddedCloseOptions, embed } from './embed/embed.ts';
export type { EmbeddedNode, EmbeddingOptions } from './embed/thread-bridge/embedded-node.ts';
export { NodeStartError, NodeStoppedError, type StartErrorCode } from './storage/node-error.ts';
export { createLogger, type Logger, type LogLevel, silentLogger } from './support/log.ts';
