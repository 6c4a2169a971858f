/** Every public call of the SDK, with what `call-rules.test.ts` expects of it. */
import type { HeldLock, LockClient } from '@lockd/client';
import { settledForCaller } from '@lockd/client/node';
import { redisForLocks } from 'lockd/redis';

/** The target of a call. Each call has its own lock name. */
export interface Subject {
  readonly client: LockClient;
  readonly name: string;
  /** The result of the test case's `prepare`, if that acquires a lock. */
  readonly lock: HeldLock;
}

export interface Row {
  call(subject: Subject, options: object): PromiseLike<unknown>;
  prepare?(client: LockClient, name: string): Promise<unknown>;
  readonly hasTimeout: boolean;
  readonly hasSignal: boolean;
  /** How the call ends without `timeout` while the cluster is unreachable and the session is still valid. */
  readonly outage: 'fails within requestTimeout' | 'fails at the end of its wait' | 'outlasts it' | 'resolves';
  /** The result of the call during `close({ drain })`, if it is made outside a running callback. */
  readonly draining: 'ok' | 'LOCKD_CLOSED';
  /** The result after `close()` has resolved. */
  readonly closed: 'ok' | 'LOCKD_CLOSED' | 'LOCKD_LOST';
  /** Whether the call is delayed until a background release of its name is acknowledged. */
  readonly awaitsRelease: boolean;
  /** The documented defaults of its options. */
  readonly defaults: Readonly<Record<string, unknown>>;
}

const KEY = 'a key that the caller chose';
const body = (): string => 'ran';

const OPERATION = {
  hasTimeout: true,
  hasSignal: true,
  outage: 'fails within requestTimeout',
  draining: 'LOCKD_CLOSED',
  closed: 'LOCKD_CLOSED',
  awaitsRelease: false,
  defaults: {},
} as const;
const READ = { ...OPERATION, awaitsRelease: true } as const;
const PERMIT = { minHold: 0, lockDelay: 0, background: false, steal: false };
const LOCK = { ...PERMIT, mode: 'exclusive', reentrant: false };
// A waiting acquire that overtakes a background release just queues until the release arrives, so it need not be
// delayed.
const WAIT = { ...OPERATION, outage: 'fails at the end of its wait', defaults: { ...LOCK, wait: '30s' } } as const;
const TRY = { ...READ, defaults: { ...LOCK, wait: 0 } } as const;
const ENDLESS = { ...OPERATION, hasTimeout: false, outage: 'outlasts it' } as const;
const WATCH = { ...ENDLESS, awaitsRelease: true } as const;
const ON_LOCK = {
  ...OPERATION,
  prepare: (client: LockClient, name: string) => client.acquire(name, { lease: '1h' }),
  outage: 'outlasts it',
  draining: 'ok',
  closed: 'LOCKD_LOST',
} as const;
const KEYED = {
  ...OPERATION,
  prepare: (client: LockClient, name: string) => client.keyed.acquire(`${name}/held`, { lease: '1h', key: KEY + name }),
  draining: 'ok',
} as const;
const ON_SCHEDULE = {
  ...WAIT,
  hasTimeout: false,
  awaitsRelease: true,
  defaults: { wait: '30s' },
  prepare: (client: LockClient, name: string) =>
    client.once(name, { key: '2027-03-01T00:00:00.000Z skipped', keep: '1d' }, body),
} as const;
const ON_LIMITER = { ...OPERATION, hasTimeout: false, hasSignal: false } as const;
const REDIS = { ...READ, hasTimeout: false, hasSignal: false, draining: 'ok' } as const;

/** The calls that a client offers to the Redis adapter. No entry point exports their type. */
type RedisPort = Record<'extend', (...args: unknown[]) => Promise<unknown>>;

export const portOf = (client: LockClient): RedisPort => Reflect.get(client, Symbol.for('lockd.redisPort'));
const adapterOf = (client: LockClient) => redisForLocks(client, { onError: () => {} });
const semaphore = ({ client, name }: Subject) => client.semaphore(name, { limit: 2 });
const latch = ({ client, name }: Subject) => client.latch(name, { count: 1 });

export const ROWS: Readonly<Record<string, Row>> = {
  'client.acquire': { ...WAIT, call: ({ client, name }, options) => client.acquire(name, options) },
  'client.acquireAll': { ...WAIT, call: ({ client, name }, options) => client.acquireAll([name], options) },
  'client.withLock': { ...WAIT, call: ({ client, name }, options) => client.withLock(name, options, body) },
  'client.withAll': { ...WAIT, call: ({ client, name }, options) => client.withAll([name], options, body) },
  'client.tryLock': { ...TRY, call: ({ client, name }, options) => client.tryLock(name, options) },
  'client.once': {
    ...WAIT,
    defaults: { ...WAIT.defaults, keep: '24h' },
    call: ({ client, name }, options) => client.once(name, { key: 'k', keep: '1d', ...options }, body),
  },
  'client.cronJob': {
    ...ENDLESS,
    hasTimeout: true,
    defaults: { ...LOCK, wait: Number.POSITIVE_INFINITY, skipIfRunning: false },
    call: ({ client, name }, options) => client.cronJob(name, { key: 'k', ...options }, body),
  },
  'client.inspect': { ...READ, call: ({ client, name }, options) => client.inspect(name, options) },
  'client.list': {
    ...READ,
    defaults: { limit: 1000 },
    call: ({ client, name }, options) => client.list(name, options),
  },
  'client.listSchedules': { ...READ, call: ({ client, name }, options) => client.listSchedules(name, options) },
  'client.forgetSchedule': {
    ...ON_SCHEDULE,
    call: ({ client, name }, options) => client.forgetSchedule(name, options),
  },
  'client.pauseSchedule': {
    ...ON_SCHEDULE,
    call: ({ client, name }, options) => client.pauseSchedule(name, { for: '1h', ...options }),
  },
  'client.resumeSchedule': {
    ...ON_SCHEDULE,
    call: ({ client, name }, options) => client.resumeSchedule(name, options),
  },
  'client.status': { ...OPERATION, call: ({ client }, options) => client.status(options) },
  'client.watch': { ...WATCH, call: ({ client, name }, options) => client.watch(name, options).next() },
  'client.unreserve': { ...READ, call: ({ client, name }, options) => client.unreserve(name, options) },
  'client.resetCompletion': {
    ...OPERATION,
    call: ({ client, name }, options) => client.resetCompletion(name, 'k', options),
  },
  'client.revokePermit': {
    ...READ,
    defaults: { lockDelay: '17.5s' },
    call: ({ client, name }, options) => client.revokePermit(name, { session: 1, handle: 1 }, options),
  },

  'lock.release': { ...ON_LOCK, defaults: { permits: 1 }, call: ({ lock }, options) => lock.release(options) },
  'lock.extend': { ...ON_LOCK, call: ({ lock }, options) => lock.extend('1h', options) },
  'lock.downgrade': { ...ON_LOCK, awaitsRelease: true, call: ({ lock }, options) => lock.downgrade(options) },
  'lock.upgrade': {
    ...ON_LOCK,
    awaitsRelease: true,
    prepare: (client, name) => client.acquire(name, { mode: 'shared' }),
    call: ({ lock }, options) => lock.upgrade(options),
  },
  'lock.Symbol(Symbol.asyncDispose)': {
    ...ON_LOCK,
    hasTimeout: false,
    hasSignal: false,
    outage: 'resolves',
    closed: 'ok',
    call: ({ lock }) => lock[Symbol.asyncDispose](),
  },

  'semaphore.acquire': {
    ...WAIT,
    defaults: { ...PERMIT, wait: '30s', permits: 1 },
    call: (subject, options) => semaphore(subject).acquire(options),
  },
  'semaphore.withPermit': {
    ...WAIT,
    defaults: { ...PERMIT, wait: '30s', permits: 1 },
    call: (subject, options) => semaphore(subject).withPermit(body, options),
  },
  'semaphore.tryPermit': {
    ...TRY,
    defaults: { ...PERMIT, wait: 0, permits: 1 },
    call: (subject, options) => semaphore(subject).tryPermit(options),
  },
  'semaphore.setLimit': {
    ...READ,
    outage: 'outlasts it',
    call: (subject, options) => semaphore(subject).setLimit(3, options),
  },

  'latch.countDown': { ...OPERATION, call: (subject, options) => latch(subject).countDown('k', options) },
  'latch.reset': { ...OPERATION, call: (subject, options) => latch(subject).reset(options) },
  'latch.wait': {
    ...WAIT,
    hasTimeout: false,
    defaults: { wait: '30s' },
    prepare: (client, name) => client.latch(name, { count: 1 }).countDown('k'),
    call: (subject, options) => latch(subject).wait(options),
  },

  'election.run': {
    ...ENDLESS,
    call: ({ client, name }, options) => client.election(name).run((term) => term.signal && body(), options),
  },
  'election.leader': { ...READ, call: ({ client, name }, options) => client.election(name).leader(options) },
  'election.observe': { ...WATCH, call: ({ client, name }, options) => client.election(name).observe(options).next() },

  'keyed.acquire': {
    ...WAIT,
    hasTimeout: false,
    awaitsRelease: true,
    defaults: { wait: '30s', mode: 'exclusive' },
    call: ({ client, name }, options) => client.keyed.acquire(name, { lease: '1h', ...options }),
  },
  'keyed.acquireAll': {
    ...WAIT,
    hasTimeout: false,
    awaitsRelease: true,
    defaults: { wait: '30s' },
    call: ({ client, name }, options) => client.keyed.acquireAll([name], { lease: '1h', ...options }),
  },
  'keyed.withLock': {
    ...WAIT,
    hasTimeout: false,
    defaults: { wait: '30s' },
    prepare: KEYED.prepare,
    call: ({ client, name }, options) =>
      client.keyed.withLock({ name: `${name}/held`, key: KEY + name }, options, body),
  },
  'keyed.extend': {
    ...KEYED,
    call: ({ client, name }, options) => client.keyed.extend(`${name}/held`, KEY + name, '1h', options),
  },
  'keyed.release': {
    ...KEYED,
    call: ({ client, name }, options) => client.keyed.release(`${name}/held`, KEY + name, options),
  },

  'limiter.run': {
    ...ENDLESS,
    defaults: { wait: Number.POSITIVE_INFINITY, group: '', background: false, cost: {} },
    call: ({ client, name }, options) =>
      client.limiter(name, { concurrency: 2, rate: 9, per: '1s' }).run(options, body),
  },

  'limiter.pause': { ...ON_LIMITER, call: ({ client, name }) => client.limiter(name, { concurrency: 1 }).pause('1s') },
  'limiter.setLimits': {
    ...ON_LIMITER,
    awaitsRelease: true,
    call: ({ client, name }) => client.limiter(name, { concurrency: 1 }).setLimits({ concurrency: 2 }),
  },

  'locks.request': {
    ...ENDLESS,
    defaults: { mode: 'exclusive', ifAvailable: false, steal: false },
    call: ({ client, name }, options) => client.locks.request(name, options, body),
  },
  'locks.query': { ...READ, hasTimeout: false, hasSignal: false, call: ({ client }) => client.locks.query() },

  'redis.acquire': {
    ...REDIS,
    draining: 'LOCKD_CLOSED',
    call: ({ client, name }) => adapterOf(client).set(name, 'v', 'PX', 60_000, 'NX'),
  },
  'redis.extend': {
    ...REDIS,
    awaitsRelease: false,
    // The adapter's extend has retries of its own, so this row takes the place of the adapter.
    call: ({ client, name }) => settledForCaller(portOf(client).extend([name], 'v', null, 60_000, 10_000), name),
  },
  'redis.release': { ...REDIS, call: ({ client, name }) => adapterOf(client).del(name) },
  'redis.get': { ...REDIS, call: ({ client, name }) => adapterOf(client).get(name) },
};

/** The public methods that have no entry in `ROWS`, grouped by the reason. */
export const WITHOUT_ROW: Readonly<Record<string, readonly string[]>> = {
  'sends nothing': [
    'client.semaphore',
    'client.latch',
    'client.election',
    'client.limiter',
    'client.on',
    'client.unref',
    'lock.assertHeld',
    'lock.each',
    'lock.toJSON',
    'lock.Symbol(nodejs.util.inspect.custom)',
    'watch.Symbol(Symbol.asyncIterator)',
    'redis.stopwatch',
    'redis.pause',
    'redis.within',
    'redis.expectCommand',
    'redis.admitAcquire',
    'redis.delayClose',
    'redis.endOfTurn',
  ],
  'sends the request of `client.inspect`': ['redis.longestRestMs'],
  'has no caller that waits for it, and is tested with the adapter': ['redis.releaseInBackground'],
  'repeats its requests until it is stopped, and has tests of its own': ['client.schedule', 'client.spread'],
  'needs an instance with the schedule, and has tests of its own': ['client.rerunSchedule'],
  'is one of the rules': ['client.close', 'client.Symbol(Symbol.asyncDispose)'],
  'is called by the rows of `watch` and `observe`': ['watch.next'],
  'has no response to wait for': ['watch.return'],
};
