import type { ConnectOptions as ClientOptions, LockClient } from '@lockd/client';
import type { EmbedOptions } from 'lockd';

/** Selects a lock service driver and its endpoints. The benchmark sends this object to the load generator's process. */
export interface DriverSpec {
  readonly type:
    | 'lockd'
    | 'etcd'
    | 'zookeeper'
    | 'redis'
    | 'redlock'
    | 'pipeline'
    | 'memory'
    | 'with-lock'
    | 'embedded'
    | 'redlock-using'
    | 'redlock-unawaited'
    | 'redlock-on-lockd'
    | 'proper-lockfile'
    | 'flock'
    | 'postgresql';
  readonly endpoints: readonly string[];
  /**
   * Maps a server's advertised address to its direct address, to bypass the relay that adds latency. Only lockd needs
   * the map, because its clients connect to advertised addresses.
   */
  readonly shortcuts?: Readonly<Record<string, string>>;
  /** The directory of a checkout of lockd that is set up. If set, the driver uses the SDK of that checkout. */
  readonly checkout?: string;
  /** The URL of the directory with a bundled lockd package. If set, the driver uses that package. */
  readonly library?: string;
  /** The retry options of `redlock` or `proper-lockfile`, as that package takes them. */
  readonly retry?: Readonly<Record<string, number | boolean>>;
  /** The options of ioredis. By default, auto-pipelining is on, which is faster under load. */
  readonly redisOptions?: { readonly enableAutoPipelining?: boolean };
  readonly clientOptions?: Pick<ClientOptions, 'awaitRelease' | 'secret'>;
  readonly embedOptions?: Pick<
    EmbedOptions,
    'host' | 'port' | 'advertise' | 'secret' | 'dataDir' | 'onCrash' | 'awaitRelease'
  >;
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
 * The minimal interface to a lock service. One acquire and release costs two promises and no closures, so that the load
 * generator stays cheap compared with the service. `worker` is a zero-based index that selects the connection.
 */
export interface LockDriver<Handle = unknown> {
  /** Waits until the lock is held. Rejects if the service refuses, or after the driver's limit of 30 s. */
  acquire(worker: number, name: string): Promise<Handle>;
  release(worker: number, handle: Handle): Promise<void>;
  close(): Promise<void>;
}

/**
 * A driver whose `run` acquires a lock, runs `body` (empty by default) and releases the lock. Of the workloads, only
 * `cycles` and `watch-gaps` support such drivers.
 */
export interface SectionDriver {
  /** The client, if the driver calls lockd's `withLock`. */
  readonly locks?: LockClient;
  run(worker: number, name: string, body?: () => Promise<void>): Promise<void>;
  close(): Promise<void>;
}
