/** Drivers that run a critical section through a library's usual API. Each driver has one client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { LockClient } from '@lockd/client';
import type * as lockd from 'lockd';
import type { ConnectOptions, DriverSpec, SectionDriver } from './driver.ts';
import { loadSdk } from './lockd-driver.ts';

const require = createRequire(import.meta.url);

const empty = async (): Promise<void> => {};

/** Connects a driver that calls `withLock` on a client of a standalone lockd cluster. */
export async function connectWithLock(spec: DriverSpec, options: ConnectOptions): Promise<SectionDriver> {
  const { connect } = await loadSdk(spec);
  return withLockOf(
    await connect({ endpoints: [...spec.endpoints], sessionTtl: options.ttlMs, ...spec.clientOptions }),
  );
}

/** Connects a driver that calls `withLock` on the client that `embed()` returns, so this process also runs a node. */
export async function connectEmbedded(spec: DriverSpec, options: ConnectOptions): Promise<SectionDriver> {
  const { embed } = (await import(spec.library === undefined ? 'lockd' : `${spec.library}index.js`)) as typeof lockd;
  const client = await embed({ peers: spec.endpoints.join(','), sessionTtl: options.ttlMs, ...spec.embedOptions });
  return { ...withLockOf(client), close: () => client.close({ handover: 0 }) };
}

function withLockOf(client: LockClient): SectionDriver {
  return {
    locks: client,
    run: (_worker, name, body = empty) => client.withLock(name, body),
    close: () => client.close(),
  };
}

/** The methods of the `redlock` package that are used here. Node's module resolution cannot find version 5's types. */
interface Redlock {
  using(names: readonly string[], durationMs: number, routine: () => Promise<void>): Promise<void>;
  acquire(names: readonly string[], durationMs: number): Promise<{ release(): Promise<unknown> }>;
}

export function createRedlock(clients: readonly object[], settings?: object): Redlock {
  const library = require('redlock') as {
    readonly default: new (clients: readonly object[], settings?: object) => Redlock;
  };
  return new library.default(clients, settings);
}

/**
 * Connects a driver that calls `redlock.using` across all Redis servers. The driver type `redlock-unawaited` calls
 * `redlock.acquire` instead, and does not await the release. With `spec.retry`, a call that gives up is repeated.
 */
export async function connectRedlock(spec: DriverSpec, { ttlMs }: ConnectOptions): Promise<SectionDriver> {
  const { Redis } = await import('ioredis');
  const clients = spec.endpoints.map((url) => new Redis(url, spec.redisOptions ?? { enableAutoPipelining: true }));
  await Promise.all(clients.map((client) => client.ping()));
  const redlock = createRedlock(clients, spec.retry);
  const runUnawaited = async (_worker: number, name: string, body = empty): Promise<void> => {
    const lock = await redlock.acquire([name], ttlMs);
    await body();
    void lock.release();
  };
  const runOnce: SectionDriver['run'] = (_worker, name, body = empty) => redlock.using([name], ttlMs, body);
  // `retryCount: -1` is no alternative: redlock frees the keys of a split vote only when it gives up, so the clients
  // would block each other until those keys expire.
  const runUntilAcquired: SectionDriver['run'] = async (worker, name, body = empty) => {
    const call = { hasEntered: false };
    const enter = (): Promise<void> => {
      call.hasEntered = true;
      return body();
    };
    const ignoreGivingUp = (error: unknown): void => {
      const hasGivenUp = !call.hasEntered && Error.isError(error) && error.name === 'ExecutionError';
      if (!hasGivenUp || clients.some(({ status }) => status !== 'ready')) throw error;
    };
    while (!call.hasEntered) await runOnce(worker, name, enter).catch(ignoreGivingUp);
  };
  const runAwaited = spec.retry === undefined ? runOnce : runUntilAcquired;
  return {
    run: spec.type === 'redlock-unawaited' ? runUnawaited : runAwaited,
    async close() {
      await Promise.all(clients.map((client) => client.quit()));
    },
  };
}

/** Connects a driver that calls `redlock.using` on a lockd cluster, through lockd's Redis adapter. */
export async function connectRedlockOnLockd(spec: DriverSpec, { ttlMs }: ConnectOptions): Promise<SectionDriver> {
  const [{ connect }, { redisForLocks }] = await Promise.all([loadSdk(spec), import('@lockd/client/redis')]);
  const client = await connect({ endpoints: [...spec.endpoints] });
  const redlock = createRedlock([redisForLocks(client)]);
  return { run: (_worker, name, body = empty) => redlock.using([name], ttlMs, body), close: () => client.close() };
}

/** The part of the `proper-lockfile` package that is used. */
interface Lockfile {
  lock(
    file: string,
    options: { readonly realpath: boolean; readonly stale: number; readonly retries: object | undefined },
  ): Promise<() => Promise<void>>;
}

/** Creates a driver that locks files with `proper-lockfile`. `endpoints[0]` is the directory for the lock files. */
export function connectLockfile(
  { endpoints: [directory = '.'], retry }: DriverSpec,
  { ttlMs }: ConnectOptions,
): SectionDriver {
  const lockfile = require('proper-lockfile') as Lockfile;
  return {
    async run(_worker, name, body = empty) {
      const release = await lockfile.lock(join(directory, name.replaceAll('/', '-')), {
        realpath: false,
        stale: ttlMs,
        retries: retry,
      });
      await body();
      await release();
    },
    async close() {},
  };
}

/**
 * Connects a driver that takes advisory locks with `pg`. `endpoints[0]` is the directory of the server's socket. It
 * supports one worker, because a connection does not exclude itself.
 */
export async function connectPostgresql({ endpoints: [host] }: DriverSpec): Promise<SectionDriver> {
  const { Client } = await import('pg');
  const client = new Client({ host, user: 'postgres', database: 'postgres' });
  await client.connect();
  return {
    async run(_worker, name, body = empty) {
      await client.query('SELECT pg_advisory_lock(hashtext($1))', [name]);
      await body();
      await client.query('SELECT pg_advisory_unlock(hashtext($1))', [name]);
    },
    close: () => client.end(),
  };
}

/** Node.js lacks flock(2), so the command `flock` locks a descriptor that it shares with this process. */
export function connectFlock({ endpoints: [directory = '.'] }: DriverSpec): SectionDriver {
  return {
    async run(_worker, name, body = empty) {
      const file = openSync(join(directory, name.replaceAll('/', '-')), 'a');
      try {
        const command = spawn('flock', ['3'], { stdio: ['ignore', 'ignore', 'inherit', file] });
        await once(command, 'exit');
        if (command.exitCode !== 0) throw new Error(`flock ended with ${command.exitCode ?? command.signalCode}`);
        await body();
      } finally {
        closeSync(file);
      }
    },
    async close() {},
  };
}
