import type { ConnectOptions as ClientOptions } from '@lockd/client';
import type { EmbedOptions } from 'lockd';

/** Names a driver and what it connects to. It is sent to the load generator's process. */
export interface DriverSpec {
  readonly type:
    | 'lockd'
    | 'etcd'
    | 'zookeeper'
    | 'redis'
    | 'redlock'
    | 'pipeline'
    | 'memory'
    | 'lockd-http'
    | 'etcd-http'
    | 'etcd-http-txn'
    | 'with-lock'
    | 'embedded'
    | 'redlock-using'
    | 'redlock-unawaited'
    | 'redlock-on-lockd'
    | 'proper-lockfile';
  readonly endpoints: readonly string[];
  /**
   * Shorter ways to some servers, by the address that the servers name for them. Only for lockd, whose clients follow
   * these addresses.
   */
  readonly shortcuts?: Readonly<Record<string, string>>;
  /** The directory of another build of lockd, whose SDK is used. */
  readonly checkout?: string;
  readonly clientOptions?: Pick<ClientOptions, 'awaitRelease' | 'credentials'>;
  readonly embedOptions?: Pick<EmbedOptions, 'port' | 'secret' | 'dataDir'>;
}

/** How many connections the workers share, and how they use locks. */
export interface ConnectOptions {
  readonly connections: number;
  readonly workers: number;
  /**
   * `uncontended`: nobody else wants the names, so the driver may use the service's shortest way to take a lock.
   * `contended`: the driver uses the way that waits, in the service's own queue if there is one.
   */
  readonly usage: 'uncontended' | 'contended';
  /** How long the service keeps a lock after its client has gone, in milliseconds. */
  readonly ttlMs: number;
}

/**
 * The least that a workload needs of a lock service. A cycle costs two promises and no closures, so that the load
 * generator stays cheap beside the service. `worker` counts from 0 and decides which connection is used.
 */
export interface LockDriver<Handle = unknown> {
  /** Waits until the lock is held. Rejects if the service refuses, or after the driver's limit of 30 s. */
  acquire(worker: number, name: string): Promise<Handle>;
  release(worker: number, handle: Handle): Promise<void>;
  close(): Promise<void>;
}

/** A library call that acquires a lock, runs an empty body and releases the lock. Only for the workload `cycles`. */
export interface SectionDriver {
  run(worker: number, name: string): Promise<void>;
  close(): Promise<void>;
}
