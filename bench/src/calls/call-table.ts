/** The calls that `npm run bench -- calls` times. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import type { LockClient } from '@lockd/client';
import { sqlFence } from '@lockd/client/fencing';
import { redisForLocks } from '@lockd/client/redis';
import { runCli, until } from '@lockd/testkit';
import type { DriverSpec, SectionDriver } from '../drivers/driver.ts';
import { createRedlock } from '../drivers/section-drivers.ts';

/** The servers that some calls need, besides the cluster. */
export type Server = 'http' | 'bareHttp' | 'postgresql';

/** What a call has in the load generator's process. */
interface Setting {
  readonly locks: LockClient;
  readonly spec: DriverSpec;
  /** The address of the call's `server`. */
  readonly address: string;
}

/** Makes one call. No two callers get the same `name`, and each gets its names again and again. */
type Run = (name: string) => Promise<unknown>;

export interface Call {
  readonly name: string;
  readonly server?: Server;
  /** Such a call is timed with one caller only. */
  readonly isSerial?: true;
  readonly startsProcess?: true;
  /** Runs once in each load generator. */
  open(setting: Setting): Run | Promise<Run>;
}

export const BASELINE = 'withLock';

const LEASE_MS = 60_000;
const LEASE = `${LEASE_MS}ms` as const;
/** Short, so that records do not turn the small table into a large one. */
const KEEP = '1s';
const PERMITS = 1000;

const empty = async (): Promise<void> => {};
let serial = 0;

const tenOf = (name: string): string[] => Array.from({ length: 10 }, (_, index) => `${name}/${index}`);

/** Declares a call that needs only the client. */
function sdk(name: string, run: (locks: LockClient, name: string) => Promise<unknown>): Call {
  return { name, open: ({ locks }) => run.bind(undefined, locks) };
}

function check(isExpected: boolean, problem: string): asserts isExpected {
  if (!isExpected) throw new Error(problem);
}

export const CALLS: readonly Call[] = [
  sdk(BASELINE, (locks, name) => locks.withLock(name, empty)),
  sdk('withLock, one name', (locks) => locks.withLock('contended', empty)),
  sdk('withLock, maxHold and signal', (locks, name) =>
    locks.withLock(name, { maxHold: LEASE_MS }, async ({ signal }) => signal.aborted),
  ),
  sdk('shared lock, one name', (locks) => locks.withLock('shared', { mode: 'shared' }, empty)),
  sdk('tryLock and release', async (locks, name) => {
    const lock = await locks.tryLock(name);
    check(lock !== undefined, 'a free lock was busy');
    await lock.release();
  }),
  sdk('withAll of 10', (locks, name) => locks.withAll(tenOf(name), empty)),
  sdk('Web Locks request', (locks, name) => locks.locks.request(name, empty)),
  {
    name: 'semaphore.withPermit',
    open({ locks }) {
      const semaphore = locks.semaphore('semaphore', { limit: PERMITS });
      return () => semaphore.withPermit(empty);
    },
  },
  {
    name: 'semaphore.tryPermit and release',
    open({ locks }) {
      const semaphore = locks.semaphore('semaphore', { limit: PERMITS });
      return async () => {
        const permit = await semaphore.tryPermit();
        check(permit !== undefined, 'a free permit was busy');
        await permit.release();
      };
    },
  },
  {
    name: 'limiter.run',
    open({ locks }) {
      // With a `rate`, the row would show only that rate.
      const limiter = locks.limiter('limiter', { concurrency: PERMITS, maxHold: LEASE });
      return () => limiter.run(empty);
    },
  },
  {
    name: 'limiter.run, cost and setCost',
    open({ locks }) {
      const limiter = locks.limiter('quotas', { rates: { tokens: { rate: 10 ** 12, per: '1s' } } });
      return () => limiter.run({ cost: { tokens: 1000 } }, (call) => call.setCost({ tokens: 400 }));
    },
  },
  sdk('limiter.pause', (locks, name) => locks.limiter(name, { concurrency: 1 }).pause('1s')),
  sdk('spread of one item, and stop', async (locks, name) => {
    const owned = Promise.withResolvers<void>();
    const spread = locks.spread(name, { items: ['a'], onError: owned.reject }, (_, { signal }) => {
      owned.resolve();
      return once(signal, 'abort');
    });
    await owned.promise.finally(() => spread.stop());
  }),
  { name: 'rerunSchedule of a batch', isSerial: true, open: openRerun },
  sdk('once, new', (locks, name) => locks.once(name, { key: `${++serial}`, keep: KEEP }, empty)),
  {
    name: 'once, duplicate',
    async open({ locks }) {
      const run: Run = () => locks.once('done', { key: 'done', keep: '1d' }, empty);
      await run('');
      return run;
    },
  },
  sdk('cronJob', (locks, name) => locks.cronJob(name, { key: `${++serial}`, keep: KEEP }, empty)),
  sdk('latch.countDown', (locks, name) => locks.latch(`${name}/${++serial}`, { count: 2, keep: KEEP }).countDown('a')),
  sdk('inspect', (locks, name) => locks.inspect(name)),
  sdk('keyed.acquire and release', async ({ keyed }, name) => {
    const { key } = await keyed.acquire(name, { lease: LEASE });
    check(await keyed.release(name, key), 'a keyed lock was not held');
  }),
  sdk('keyed.acquire and keyed.withLock', async ({ keyed }, name) =>
    keyed.withLock(await keyed.acquire(name, { lease: LEASE }), empty),
  ),
  {
    name: 'Redis adapter, SET and DEL',
    open({ locks }) {
      const redis = redisForLocks(locks);
      return async (name) => {
        check((await redis.set(name, randomUUID(), 'PX', LEASE_MS, 'NX')) === 'OK', 'a free lock was busy');
        await redis.del(name);
      };
    },
  },
  {
    name: 'Redis adapter, redlock.using',
    open({ locks }) {
      const redlock = createRedlock([redisForLocks(locks)]);
      return (name) => redlock.using([name], LEASE_MS, empty);
    },
  },
  { name: 'HTTP acquire and release', server: 'http', open: openHttp },
  { name: 'HTTP, bare node:http server', server: 'bareHttp', open: openHttp },
  { name: 'fence.transaction in a lock', server: 'postgresql', open: openFence },
  cli('lockd run', (name) => [name, '--', 'true']),
  cli('lockd inspect', (name) => [name]),
];

const opened = new Map<string, Run>();

/** Returns a driver for the row of `CALLS` with this name. Its connections last as long as the process. */
export async function openCall(name: string, setting: Setting): Promise<SectionDriver> {
  const run = opened.get(name) ?? (await CALLS.find((call) => call.name === name)?.open(setting));
  if (run === undefined) throw new Error(`no call is named ${name}`);
  opened.set(name, run);
  return { run: (_worker, lockName) => run(lockName) as Promise<void>, close: empty };
}

/** The schedule has one tick, which each call repeats. Its item has finished, so it is skipped. */
async function openRerun({ locks }: Setting): Promise<Run> {
  const name = `rerun/${process.pid}`;
  const due = new Date(Date.now() + 2000);
  const pattern = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  locks.schedule(name, pattern, { timeZone: 'UTC' }, ({ each }) =>
    each('step', ['a'], { id: String, retry: { attempts: 3 } }, empty),
  );
  const hasRun = async (): Promise<boolean> => (await locks.listSchedules(name))[0]?.ticks.length === 1;
  await until('the tick has run', hasRun);
  return async () => {
    const { outcome } = await locks.rerunSchedule(name, { force: true, wait: '10s' });
    check(outcome === 'succeeded', `a rerun is ${outcome}`);
  };
}

function openHttp({ address }: Setting): Run {
  const { hostname: host, port } = new URL(address);
  // With a timeout, the agent closes an idle connection before the server does.
  const agent = new Agent({ keepAlive: true, timeout: LEASE_MS });
  const headers = { 'content-type': 'application/json' };
  const post = (path: string, fields: object): Promise<void> =>
    new Promise((resolve, reject) => {
      const sent = request({ host, port, path, method: 'POST', agent, headers }, (response) => {
        const { statusCode } = response;
        response.on('error', reject).resume();
        response.on('end', () => (statusCode === 200 ? resolve() : reject(new Error(`${path}: ${statusCode}`))));
      });
      sent.on('error', reject).end(JSON.stringify(fields));
    });
  return async (name) => {
    const key = randomUUID();
    await post('/v1/acquire', { name, key, leaseMs: LEASE_MS });
    await post('/v1/release', { name, key });
  };
}

async function openFence({ locks, address }: Setting): Promise<Run> {
  const { Pool } = await import('pg');
  const pool = new Pool({ host: address, user: 'postgres', database: 'postgres', idleTimeoutMillis: 0 });
  // Each cluster needs its own fence table.
  const fence = sqlFence('postgresql', { table: `fences_${process.pid}` });
  await pool.query(fence.createTable);
  return (name) => locks.withLock(name, (lock) => fence.transaction(pool, lock, empty));
}

function cli(command: `lockd ${string}`, argumentsOf: (name: string) => readonly string[]): Call {
  return {
    name: command,
    isSerial: true,
    startsProcess: true,
    open({ spec: { endpoints, embedOptions } }) {
      const secret = embedOptions?.secret;
      const env = { ...process.env, ...(typeof secret === 'string' && { LOCKD_SECRET: secret }) };
      const urls = embedOptions === undefined ? endpoints : endpoints.map((endpoint) => `wss://${endpoint}`);
      const start = [command.slice('lockd '.length), '--endpoints', urls.join()];
      return async (name) => {
        const { code, stderr } = await runCli([...start, ...argumentsOf(name)], env);
        check(code === 0, `${command} exited with ${code}: ${stderr}`);
      };
    },
  };
}
