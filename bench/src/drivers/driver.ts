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
   * Direct addresses of some servers, by the address that they advertise. Only for lockd, whose clients follow
   * advertised addresses.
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
   * `uncontended`: no other client wants the names, so the driver may use the service's cheapest way to take a lock.
   * `contended`: the driver waits for the lock, in the service's own queue if there is one.
   */
  readonly usage: 'uncontended' | 'contended';
  /** How long the service keeps a lock after its client has gone, in milliseconds. */
  readonly ttlMs: number;
}

/**
 * The minimal interface to a lock service. A cycle costs two promises and no closures, so that the load generator stays
 * cheap compared with the service. `worker` counts from 0 and selects the connection.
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
