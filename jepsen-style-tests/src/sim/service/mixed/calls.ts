/**
 * The steps of which randomly generated SDK test programs consist. To cover a new SDK call, add an entry here and list
 * it in `surface.ts`. A call that takes a lock must go through `underLock`, which reports it to the checks.
 */

import { type HeldLock, LockdError, LockLost, type ScheduledJob } from '@lockd/client';
import { StaleToken } from '@lockd/client/fencing';
import { period } from '../../../periods.ts';
import { DEPOSIT_PATHS } from '../../world/fenced-account.ts';
import { Violation } from '../../world/violation.ts';
import { CHANGE_LIMIT_ARGS, changeLimit } from './change-limit.ts';
import { type Cart, CHECKOUT_ARGS, checkout, pay } from './checkout.ts';
import { elect } from './elect.ts';
import { failedPayouts, PAYOUT_ARGS } from './failed-payouts.ts';
import { LIMITED_ARGS, limitedCalls } from './limited-calls.ts';
import * as OPTIONS from './options.ts';
import type { Step } from './program.ts';
import { refusalOf } from './refusals.ts';
import { replaceSchedule } from './replace-schedule.ts';
import { asJob, asScheduleChange, asTick, underLock } from './requests.ts';
import { rerunTick } from './rerun-tick.ts';
import { EACH_ARGS, runEach } from './run-each.ts';
import {
  clusterName,
  type Grant,
  jobOf,
  LibraryError,
  releaseTimeoutMsOf,
  type Scope,
  THROWN,
  withSignal,
} from './scope.ts';
import { SPREAD_ARGS, spreadItems } from './spread-items.ts';

export interface Call<Args extends OPTIONS.Table = OPTIONS.Table, Options extends OPTIONS.Table = OPTIONS.Table> {
  /** How often the generator picks this call, relative to the other calls. */
  readonly weight: number;
  /** The possible values of each required argument of the call. */
  readonly args: Args;
  /** The possible values of each option of the call. */
  readonly options: Options;
  /** Set if the step has nested steps in its `body`. `locked`: they run under a lock that this step acquires. */
  readonly body?: 'locked' | 'plain';
  /** Whether the step is generated only inside the body of a step that holds a lock. */
  readonly needsLock?: boolean;
  run(scope: Scope, step: StepOf<Args, Options>): Promise<unknown>;
}

type StepOf<Args extends OPTIONS.Table, Options extends OPTIONS.Table> = OPTIONS.Drawn<Args> & {
  readonly options?: Partial<OPTIONS.Drawn<Options>>;
  readonly body?: readonly Step[];
};

function call<const Args extends OPTIONS.Table, const Options extends OPTIONS.Table>(
  definition: Call<Args, Options>,
): Call<Args, Options> {
  return definition;
}

const NAME = { name: ['a', 'b', 'c'] } as const;
const NAMES = { names: [['a', 'b'], ['b', 'a'], ['b', 'c'], ['c', 'a', 'b'], ['a']] } as const;
const WORK = { workMs: [0, 100, 200, 300, 1000], handOver: [false, true], heedsSignal: [false, true] } as const;
const LOCK = { ...NAME, ...WORK } as const;
const BARE = { end: ['release', 'dispose'] } as const;
const LIMIT = { limit: [2, 1, 3] } as const;
const JOB = { ...LOCK, key: ['monday', 'tuesday'] } as const;
/** The argument that selects one of the locks held by enclosing steps: 0 is the innermost, 1 the next. */
const ENCLOSING = { up: [0, 0, 1] } as const;
const LIBRARY = { ms: [2000, 500, 7000], isFenced: [false, true] } as const;
const WATCHER = { states: [2, 1, 20], pauseMs: [0, 400] } as const;
/** The latches that generated programs use. One has the same name as a lock, to check that the two do not interfere. */
const LATCH = {
  latch: [
    { name: 'a', count: 2, keep: 3_600_000 },
    { name: 'brief', count: 1, keep: 2000 },
  ],
} as const;

/** Enough for the shortest items of a batch to outlast the longest drain. */
const ITEMS_PER_WORKER = 14;

/** A counter that gives each keyed lock a unique key. The key's value does not affect a run. */
let keyCount = 0;

/** Runs `body` under a lock that the program has to release itself. */
async function using(
  lock: HeldLock | undefined,
  end: 'release' | 'dispose',
  body: (lock: HeldLock) => Promise<void>,
): Promise<void> {
  if (lock === undefined) return;
  try {
    await body(lock);
  } finally {
    await (end === 'release' ? lock.release() : lock[Symbol.asyncDispose]());
  }
}

/** Reads up to `count` values from a watch, passes each to `check`, and pauses for `pauseMs` after each. */
async function follow<Value>(
  { stage, actor }: Scope,
  watch: AsyncIterable<Value>,
  count: number,
  pauseMs: number,
  check: (value: Value, before: Value | undefined) => void,
): Promise<void> {
  const values: Value[] = [];
  for await (const value of watch) {
    check(value, values.at(-1));
    if (values.push(value) === count) return;
    await stage.sleep(pauseMs);
  }
  if (!actor.isClosing) throw new Violation('every error has a cause', `a watch of ${actor.name} ends without close()`);
  stage.witness.interrupted?.(actor);
}

function enclosing({ grants }: Scope, up: number): Grant | undefined {
  return grants[Math.min(up, grants.length - 1)];
}

/**
 * Calls `action` with a lock that an enclosing step holds. Does nothing for Web Locks, semaphore permits and keyed
 * locks (locks without a session).
 */
async function onLock(scope: Scope, up: number, action: (lock: HeldLock, grant: Grant) => unknown): Promise<void> {
  const grant = enclosing(scope, up);
  if (grant?.lock !== undefined && grant.lock.slot === undefined) await action(grant.lock, grant);
}

function permitsWithin<Options extends { readonly permits?: number }>(limit: number, options: Options): Options {
  return options.permits === undefined ? options : { ...options, permits: Math.min(options.permits, limit) };
}

function isCode(error: unknown, code: string): boolean {
  return error instanceof LockdError && error.code === code;
}

const LOCKS = {
  withLock: call({
    weight: 8,
    args: LOCK,
    options: OPTIONS.ACQUIRE,
    body: 'locked',
    run: (scope, step) =>
      underLock(scope, step, { names: [step.name], style: 'body' }, ({ name, options, body }) =>
        scope.actor.client.withLock(name, options, body),
      ),
  }),
  acquire: call({
    weight: 3,
    args: { ...LOCK, ...BARE },
    options: OPTIONS.ACQUIRE,
    body: 'locked',
    run: (scope, step) =>
      underLock(scope, step, { names: [step.name], style: 'bare' }, async ({ name, options, body }) =>
        using(await scope.actor.client.acquire(name, options), step.end, body),
      ),
  }),
  tryLock: call({
    weight: 2,
    args: { ...LOCK, ...BARE },
    options: OPTIONS.ACQUIRE,
    body: 'locked',
    run: (scope, step) =>
      underLock(scope, step, { names: [step.name], style: 'bare' }, async ({ name, options, body }) =>
        using(await scope.actor.client.tryLock(name, options), step.end, body),
      ),
  }),
  withAll: call({
    weight: 6,
    args: { ...NAMES, ...WORK },
    options: OPTIONS.ACQUIRE_ALL,
    body: 'locked',
    run: (scope, step) =>
      underLock(scope, step, { names: step.names, style: 'body' }, ({ options, body }) =>
        scope.actor.client.withAll(step.names, options, body),
      ),
  }),
  acquireAll: call({
    weight: 2,
    args: { ...NAMES, ...WORK, ...BARE },
    options: OPTIONS.ACQUIRE_ALL,
    body: 'locked',
    run: (scope, step) =>
      underLock(scope, step, { names: step.names, style: 'bare' }, async ({ options, body }) =>
        using(await scope.actor.client.acquireAll(step.names, options), step.end, body),
      ),
  }),
  withPermit: call({
    weight: 3,
    args: { ...LOCK, ...LIMIT },
    options: OPTIONS.PERMIT,
    body: 'locked',
    run: (scope, { limit, ...step }) =>
      underLock(scope, step, { names: [step.name], style: 'body', limit }, ({ name, options, body }) =>
        scope.actor.client.semaphore(name, { limit }).withPermit(permitsWithin(limit, options), body),
      ),
  }),
  acquirePermit: call({
    weight: 1,
    args: { ...LOCK, ...LIMIT, ...BARE },
    options: OPTIONS.PERMIT,
    body: 'locked',
    run: (scope, { limit, ...step }) =>
      underLock(scope, step, { names: [step.name], style: 'bare', limit }, async ({ name, options, body }) => {
        const semaphore = scope.actor.client.semaphore(name, { limit });
        await using(await semaphore.acquire(permitsWithin(limit, options)), step.end, body);
      }),
  }),
  tryPermit: call({
    weight: 1,
    args: { ...LOCK, ...LIMIT, ...BARE },
    options: OPTIONS.PERMIT,
    body: 'locked',
    run: (scope, { limit, ...step }) =>
      underLock(scope, step, { names: [step.name], style: 'bare', limit }, async ({ name, options, body }) => {
        const semaphore = scope.actor.client.semaphore(name, { limit });
        await using(await semaphore.tryPermit(permitsWithin(limit, options)), step.end, body);
      }),
  }),
  once: call({
    weight: 2,
    args: JOB,
    options: OPTIONS.JOB,
    body: 'locked',
    run: (scope, step) =>
      asJob(scope, step, false, ({ name, options, body }) =>
        scope.actor.client.once(name, { keep: '1d', ...options, key: step.key }, body),
      ),
  }),
  cronJob: call({
    weight: 2,
    args: JOB,
    options: OPTIONS.CRON_JOB,
    body: 'locked',
    run: (scope, step) =>
      asJob(scope, step, true, ({ name, options, body }) =>
        scope.actor.client.cronJob(name, { ...options, key: step.key }, body),
      ),
  }),
  /** Runs a scheduled job every second for `forMs`. If `isShared`, another client runs the same schedule. */
  schedule: call({
    weight: 2,
    args: { ...LOCK, forMs: [2500, 1200, 5000], isShared: [true, false], runsNow: [false, true] },
    options: OPTIONS.SCHEDULE,
    body: 'locked',
    async run(scope, { options, forMs, isShared, runsNow, ...step }) {
      const { stage, actor } = scope;
      const own = { ...step, call: 'schedule', options, forMs, isShared: false } as Step;
      if (isShared) stage.startElsewhere?.(actor, own);
      const onError = (error: unknown): void => {
        try {
          refusalOf(actor, own, error);
        } catch (violation) {
          stage.fail(violation);
        }
      };
      stage.witness.scheduling?.(clusterName(actor, step.name), runsNow || options?.retry !== undefined);
      if (runsNow) stage.batches?.mayRepeatTicks(clusterName(actor, step.name));
      const start = (): ScheduledJob =>
        actor.client.schedule(
          step.name,
          options?.timeZone === undefined ? '@every 1s' : '* * * * * *',
          { ...options, onError },
          asTick(scope, step, options?.maxHold),
        );
      const job = replaceSchedule(scope, step.name, start);
      await stage.sleep(forMs / 2);
      // The call also rejects if `stop()` comes first.
      if (runsNow)
        stage.spawn(
          job.runNow().then(
            () => {},
            (error: unknown) => job.next && onError(error),
          ),
        );
      await stage.sleep(forMs / 2);
      // Do not await `stop()`: it waits for the running job, which may be waiting for a lock that this step's caller
      // holds.
      stage.spawn(job.stop());
      if (job.next !== undefined)
        throw new Violation('schedules', `a stopped schedule of ${actor.name} has a next tick`);
    },
  }),
  elect: call({
    weight: 2,
    args: LOCK,
    options: OPTIONS.CANDIDATE,
    body: 'locked',
    run: (scope, step) => elect(scope, step),
  }),
  spread: call({ weight: 1, args: SPREAD_ARGS, options: OPTIONS.SPREAD, run: spreadItems }),
  limited: call({ weight: 2, args: LIMITED_ARGS, options: OPTIONS.LIMITED, run: limitedCalls }),
  checkout: call({ weight: 2, args: CHECKOUT_ARGS, options: OPTIONS.WAIT, run: checkout }),
  /** The part of `checkout` that runs on another client. */
  pay: call({ weight: 0, args: { cart: [] as Cart[] }, options: {}, run: (scope, { cart }) => pay(scope, cart) }),
  /**
   * Acquires a keyed lock and, after half of its lease, may extend it or acquire it again with the same key. `calls`
   * has the options for `extend()` and `release()`.
   */
  keyed: call({
    weight: 3,
    args: {
      ...LOCK,
      lease: OPTIONS.ACQUIRE.lease,
      permits: [false, false, false, 2],
      key: ['generated', 'own'],
      renewal: ['extend', 'acquire', 'none'],
      end: ['release', 'expire'],
      calls: [
        { timeout: 10_000, signal: undefined },
        { timeout: 2000, signal: 300 },
      ],
    },
    options: OPTIONS.KEYED,
    body: 'locked',
    run(scope, { lease, permits, key: kind, renewal, end, calls, ...step }) {
      const { stage, actor } = scope;
      const { keyed } = actor.client;
      const { mode, ...others } = step.options ?? {};
      const wanted = { names: [step.name], style: 'keyed', ...(permits !== false && { limit: permits }) } as const;
      const given = { ...others, lease, ...(permits === false ? mode && { mode } : { permits }) };
      return underLock(scope, { ...step, options: given }, wanted, async ({ name, options, body }) => {
        let startMs = stage.nowMs();
        const ownKey = kind === 'own' ? { key: `the own key number ${++keyCount}` } : undefined;
        const { key, token, slot, validMs } = await keyed.acquire(name, {
          ...options,
          lease: period(lease),
          ...ownKey,
        });
        let untilMs = startMs + validMs;
        const renew = async (): Promise<void> => {
          await stage.sleep(lease / 2);
          startMs = stage.nowMs();
          const again = await (renewal === 'extend'
            ? keyed.extend(name, key, period(lease), withSignal(scope, calls))
            : keyed.acquire(name, { ...options, lease: period(lease), key, wait: 0, signal: undefined }));
          if (again.token !== token) throw new Violation('one key, one acquisition', `${token} became ${again.token}`);
          untilMs = Math.max(untilMs, startMs + again.validMs);
        };
        if (renewal !== 'none')
          stage.spawn(renew().catch((error: unknown) => void refusalOf(actor, { call: 'keyed' }, error)));
        try {
          const { signal } = new AbortController();
          await body({
            token,
            signal,
            slots: slot === undefined ? [] : [slot],
            isValid: () => stage.nowMs() < untilMs,
          });
        } finally {
          if (end === 'release') await keyed.release(name, key, withSignal(scope, calls));
        }
      });
    },
  }),
  webLock: call({
    weight: 2,
    args: LOCK,
    options: OPTIONS.WEB_LOCK,
    body: 'locked',
    run(scope, step) {
      // The Web Locks standard allows only one of `steal`, `ifAvailable` and `signal`, and no steal in shared mode.
      const { steal, ifAvailable, ...waiting } = step.options ?? {};
      const options: NonNullable<typeof step.options> = steal
        ? { steal }
        : ifAvailable
          ? { ifAvailable, mode: waiting.mode ?? 'exclusive' }
          : waiting;
      const wanted = { names: [step.name], style: 'web', isEndless: options === waiting } as const;
      return underLock(scope, { ...step, options }, wanted, ({ name, options: real, body }) =>
        scope.actor.client.locks.request(name, real, async (lock) => {
          if (lock === null) return;
          // If a Web Lock is lost, `request()` rejects while the callback keeps running, so track the callback
          // separately.
          const running = body(lock);
          scope.stage.spawn(running.catch(() => {}));
          await running;
        }),
      );
    },
  }),
};

const UNDER_A_LOCK = {
  /**
   * A `withLock()` that re-enters the innermost held lock. If `thief` is a number, the body ends with another client
   * stealing the caller's lock at that position.
   */
  reenter: call({
    weight: 12,
    args: { ...LOCK, mode: OPTIONS.ACQUIRE.mode, thief: [false, false, 0, 1] },
    options: OPTIONS.ACQUIRE,
    body: 'locked',
    needsLock: true,
    run(scope, { mode, thief, body = [], ...step }) {
      const theft = thief === false ? [] : [{ call: 'contend', pick: thief, workMs: 100, rival: { steal: true } }];
      const options = { ...step.options, mode, reentrant: 'enclosing' } as const;
      return LOCKS.withLock.run(scope, { ...step, options, body: [...body, ...theft] });
    },
  }),
  /**
   * Calls `withLock()` inside another lock, preferably on a name that the caller does not hold yet. Such steps produce
   * deadlocks.
   */
  nest: call({
    weight: 12,
    args: LOCK,
    options: OPTIONS.ACQUIRE,
    body: 'locked',
    needsLock: true,
    run(scope, step) {
      const isFree = (name: string): boolean => !scope.grants.some(({ lock }) => lock?.names.includes(name) === true);
      return LOCKS.withLock.run(scope, { ...step, name: [step.name, ...NAME.name].find(isFree) ?? step.name });
    },
  }),
  /** Makes another client request or steal one of the locks that the caller holds right now. */
  contend: call({
    weight: 6,
    args: { pick: [0, 1], workMs: WORK.workMs, rival: [{ steal: true }, { mode: 'shared' }, { mode: 'exclusive' }] },
    options: {},
    needsLock: true,
    async run({ stage, actor, grants }, { pick, workMs, rival }) {
      const names = grants.flatMap(({ lock }) => lock?.names ?? []).toReversed();
      const name = names[pick % names.length];
      if (name !== undefined) stage.startElsewhere?.(actor, { call: 'withLock', name, workMs, options: rival });
    },
  }),
  release: call({
    weight: 3,
    args: ENCLOSING,
    options: OPTIONS.RELEASE,
    needsLock: true,
    async run(scope, { up, options = {} }) {
      const lock = enclosing(scope, up)?.lock;
      const permits = options.permits && Math.max(1, lock?.slots.length ?? 0);
      await lock?.release({ ...withSignal(scope, options), permits });
    },
  }),
  upgrade: call({
    weight: 6,
    args: ENCLOSING,
    options: OPTIONS.CALL,
    needsLock: true,
    run: (scope, { up, options = {} }) =>
      onLock(scope, up, async (lock, grant) => {
        const [change, { token }] = [++grant.modeChanges, lock];
        await lock.upgrade(withSignal(scope, options));
        if (change !== grant.modeChanges) return;
        grant.mode = 'exclusive';
        scope.stage.witness.upgraded?.(grant, token);
      }),
  }),
  downgrade: call({
    weight: 4,
    args: ENCLOSING,
    options: OPTIONS.CALL,
    needsLock: true,
    run: (scope, { up, options = {} }) =>
      onLock(scope, up, async (lock, grant) => {
        // Never downgrade inside a `once` or cron job: a shared lock would let another client start the same job.
        if (scope.jobs.length > 0) return;
        const [change, { mode }] = [++grant.modeChanges, grant];
        grant.mode = 'shared';
        try {
          await lock.downgrade(withSignal(scope, options));
        } catch (error) {
          if (isCode(error, 'LOCKD_CONFLICT') && change === grant.modeChanges) grant.mode = mode;
          throw error;
        }
      }),
  }),
  extend: call({
    weight: 2,
    args: { ...ENCLOSING, leaseMs: OPTIONS.ACQUIRE.lease },
    options: OPTIONS.CALL,
    needsLock: true,
    async run(scope, { up, leaseMs, options = {} }) {
      const grant = enclosing(scope, up);
      if (grant?.request.options.lease !== undefined) await grant.lock?.extend(leaseMs, withSignal(scope, options));
    },
  }),
  assertHeld: call({
    weight: 1,
    args: ENCLOSING,
    options: {},
    needsLock: true,
    async run(scope, { up }) {
      const lock = enclosing(scope, up)?.lock;
      if (lock === undefined) return;
      const { held, remaining, holdCount, state } = lock;
      if ([remaining > 0, holdCount > 0, state === 'held' || state === 'suspect'].includes(!held))
        throw new Violation('one state', `held is ${held} with ${JSON.stringify({ remaining, holdCount, state })}`);
      lock.assertHeld();
      if (!held) throw new Violation('one state', `assertHeld() passes for a lock that is ${state}`);
    },
  }),
  /** Sleeps for `ms`, or until the `signal` or `wanted` signal of an enclosing lock aborts. */
  follow: call({
    weight: 4,
    args: { ...ENCLOSING, ms: [500, 2000, 7000], until: ['signal', 'wanted'] },
    options: {},
    needsLock: true,
    async run(scope, { up, ms, until }) {
      const grant = enclosing(scope, up);
      if (grant === undefined) return;
      if (until === 'wanted') return scope.stage.sleep(ms, grant.lock?.wanted);
      const { signal } = grant.view;
      scope.stage.witness.following?.(grant, signal);
      await scope.stage.sleep(ms, signal);
      const isClosed = signal.reason instanceof LockLost && signal.reason.reason === 'client-closed';
      for (const job of scope.jobs) if (isClosed || (signal.aborted && job.grant === grant)) job.isCutShort = true;
    },
  }),
  /**
   * Passes the innermost lock's signal to a library, whose error ends the body. With `isFenced`, a write under the lost
   * lock fails first.
   */
  library: call({
    weight: 2,
    args: LIBRARY,
    options: {},
    needsLock: true,
    async run(scope, { ms, isFenced }) {
      const { view, lock } = scope.grants[0] as Grant;
      await scope.run(scope, [{ call: 'follow', up: 0, ms, until: 'signal' }]);
      if (isFenced && lock?.state === 'lost') throw new StaleToken(lock.name, lock.token, lock.token + 1);
      if (view.signal.aborted) throw new LibraryError(view.signal.reason);
    },
  }),
  /**
   * Starts `close({ drain })`, then runs the nested steps during the drain. With `reenters`, they run in a re-entrant
   * `withLock()`.
   */
  drain: call({
    weight: 3,
    args: { ...NAME, drain: [8000, 1000], reenters: [true, false] },
    options: {},
    body: 'plain',
    needsLock: true,
    async run(scope, { name, drain, reenters, body = [] }) {
      scope.stage.spawn(scope.run(scope, [{ call: 'close', afterMs: 0, options: { drain } }]));
      await scope.stage.sleep(100);
      await scope.run(scope, reenters ? [{ call: 'reenter', name, workMs: 100, thief: false, body }] : body);
    },
  }),
  throw: call({ weight: 1, args: {}, options: {}, needsLock: true, run: () => Promise.reject(THROWN) }),
};

/** The steps on the fenced account. Only `deposit` is generated, so that each lock covers one read and one write. */
const DEPOSITS = {
  /**
   * Reads the balance under the lock of the call `outer`, works for `ms`, and writes it under the lock of a nested call.
   * Meanwhile, another client deposits with the options `rival`.
   */
  deposit: call({
    weight: 3,
    args: {
      outer: ['withLock', 'withAll', 'once', 'elect', 'schedule'],
      path: DEPOSIT_PATHS,
      ms: [300, 0, 1500, 7000],
      rival: [{ steal: true }, { wait: 6000 }, false],
    },
    options: { lease: OPTIONS.ACQUIRE.lease, maxHold: OPTIONS.SCHEDULE.maxHold },
    run(scope, { outer, path, ms, rival, options = {} }) {
      const under = (name: string, given: object, inner: Step): Step => {
        return { call: 'withLock', name, workMs: 0, options: given, body: [inner] };
      };
      let write: Step = { call: 'writeBalance' };
      if (path === 'two deep') write = under('account', { reentrant: 'enclosing' }, write);
      if (path !== 'direct') write = under('account', { reentrant: 'enclosing' }, write);
      const body = [{ call: 'readBalance', rival }, { call: 'sleep', ms }, write];
      const own = {
        withLock: { options },
        withAll: { options, names: ['account', 'statement'] },
        once: { options, key: `${scope.actor.name} at ${scope.stage.nowMs()}` },
        elect: {},
        schedule: { options: { maxHold: options.maxHold }, forMs: 1200 },
      };
      return scope.run(scope, [{ call: outer, name: 'account', workMs: 0, body, ...own[outer] }]);
    },
  }),
  readBalance: call({
    weight: 0,
    args: { rival: [false, {}] },
    options: {},
    async run({ stage, actor, grants }, { rival }) {
      const grant = grants[0] as Grant;
      grant.balance = stage.accountOf?.(grant).read(grant.view.token);
      const step = { call: 'deposit', outer: 'withLock', path: 'direct', ms: 0, rival: false };
      if (rival !== false) stage.startElsewhere?.(actor, { ...step, options: rival });
    },
  }),
  writeBalance: call({
    weight: 0,
    args: {},
    options: {},
    async run({ stage, grants }) {
      const grant = grants[0] as Grant;
      const balance = grants.find((each) => each.balance !== undefined)?.balance;
      if (balance !== undefined) stage.accountOf?.(grant).write(grant.view.token, balance);
    },
  }),
};

/** The steps of `each` and of a hand-written loop of `once` jobs. Only `each` and `batch` are generated. */
const BATCHES = {
  /** Two clients schedule a job that runs the nested steps, and then `each`. */
  each: call({
    weight: 2,
    args: {
      // Under the name of another step's lock, a schedule rarely gets its turn.
      name: ['billing', 'mail', 'a'],
      ...EACH_ARGS,
      runsNow: [false, true],
      maxHold: [false, false, false, 1000],
      scheduleRetries: [false, false, true],
      /** When another client asks for the latest failed tick. */
      rerunAfterMs: [2500, false, 1500],
    },
    options: OPTIONS.EACH,
    body: 'locked',
    run(scope, { name, runsNow, maxHold, scheduleRetries, rerunAfterMs, body = [], ...each }) {
      const retry = scheduleRetries ? OPTIONS.SCHEDULE.retry[0] : undefined;
      const job = {
        name,
        workMs: 0,
        forMs: 5000,
        isShared: true,
        runsNow,
        options: { retry, ...(maxHold && { maxHold }) },
      };
      if (rerunAfterMs)
        scope.stage.startElsewhere?.(scope.actor, {
          call: 'rerunSchedule',
          name,
          afterMs: rerunAfterMs,
          options: { wait: 6000 },
        });
      const last = { ...each, retryOfSchedule: retry, call: 'eachOfTick' };
      return scope.run(scope, [{ ...job, call: 'schedule', body: [...body, last] }]);
    },
  }),
  eachOfTick: call({ weight: 0, args: EACH_ARGS, options: OPTIONS.EACH, run: runEach }),
  /** Runs the items under the lock of the call `outer`, and closes the client with a drain that they outlast. */
  batch: call({
    weight: 1,
    args: {
      ...NAME,
      outer: ['withLock', 'schedule', 'cronJob', 'elect'],
      drain: [1000, 300, 2000],
      itemMs: [220, 700, 1500],
      workers: [2, 1, 3],
    },
    options: {},
    body: 'locked',
    run(scope, { outer, name, drain, ...items }) {
      const body = [
        { call: 'drain', drain, reenters: false },
        { ...items, call: 'items' },
      ];
      const own = { withLock: {}, elect: {}, schedule: { forMs: 1200 }, cronJob: { key: 'batch' } };
      return scope.run(scope, [{ call: outer, name, workMs: 100, heedsSignal: true, body, ...own[outer] }]);
    },
  }),
  /** Checks the signal of the enclosing lock before each item. The last worker's items also run the nested steps. */
  items: call({
    weight: 0,
    args: { itemMs: [0], workers: [1] },
    options: {},
    async run(scope, { itemMs, workers, body = [] }) {
      const { signal } = (scope.grants[0] as Grant).view;
      const work = async (_: unknown, worker: number): Promise<void> => {
        const steps = [{ call: 'sleep', ms: itemMs - 30 * worker }, ...(worker === workers - 1 ? body : [])];
        for (let item = 0; item < ITEMS_PER_WORKER && !signal.aborted; item++)
          await scope.run(scope, [
            { call: 'once', name: `item ${worker}`, key: `item ${item}`, workMs: 0, body: steps },
          ]);
      };
      await Promise.all(Array.from({ length: workers }, work));
    },
  }),
};

const OTHERS = {
  /**
   * Runs a `once` or cron job inside `withLock()`, or while the client is the elected leader. While the job runs,
   * `event` happens: the client closes with a drain, or the outer lock is stolen.
   */
  enclosedJob: call({
    weight: 2,
    args: { ...JOB, outer: ['elect', 'withLock'], job: ['once', 'cronJob'], event: ['drain', 'theft', 'none'] },
    options: {},
    body: 'locked',
    run(scope, { outer, job, event, name, body = [], ...step }) {
      const events = {
        drain: [{ call: 'drain', drain: 8000, reenters: false }],
        theft: [{ call: 'contend', pick: 0, workMs: 100, rival: { steal: true } }],
        none: [],
      };
      const inner = { ...step, call: job, name: 'job', body: [...events[event], ...body] };
      return scope.run(scope, [{ call: outer, name, workMs: 100, heedsSignal: true, body: [inner] }]);
    },
  }),
  /** Calls a library in an election or a job, while `event` happens. */
  interruptedLibrary: call({
    weight: 2,
    args: {
      ...NAME,
      ...LIBRARY,
      outer: ['elect', 'elect', 'schedule', 'once', 'cronJob'],
      event: ['theft', 'drain', 'none'],
    },
    options: {},
    run(scope, { outer, event, name, ...library }) {
      const events = {
        theft: [{ call: 'contend', pick: 0, workMs: 100, rival: { steal: true } }],
        drain: [{ call: 'drain', drain: 300, reenters: false }],
        none: [],
      };
      const own = { elect: {}, schedule: { forMs: 1200 }, once: { key: 'library' }, cronJob: { key: 'library' } };
      const body = [...events[event], { ...library, call: 'library' }];
      return scope.run(scope, [{ call: outer, name, workMs: 0, body, ...own[outer] }]);
    },
  }),
  /** Simulates work that ignores all abort signals. */
  sleep: call({
    weight: 2,
    args: { ms: [100, 500, 2000, 7000] },
    options: {},
    run: ({ stage }, { ms }) => stage.sleep(ms),
  }),
  /** Runs the nested steps concurrently, and waits for all of them. */
  parallel: call({
    weight: 2,
    args: {},
    options: {},
    body: 'plain',
    run: (scope, { body = [] }) => Promise.allSettled(body.map((step) => scope.run(scope, [step]))),
  }),
  /** Starts the nested steps without waiting for them. */
  spawn: call({
    weight: 2,
    args: {},
    options: {},
    body: 'plain',
    run: async (scope, { body }) => scope.stage.spawn(scope.run({ ...scope, jobs: [] }, body).catch(() => {})),
  }),
  close: call({
    weight: 1,
    args: { afterMs: [0, 300, 1000] },
    options: OPTIONS.CLOSE,
    async run({ stage, actor }, { afterMs, options }) {
      await stage.sleep(afterMs);
      const startMs = stage.nowMs();
      actor.isClosing = true;
      stage.witness.closing?.(actor, options?.drain ?? 0, options?.force === true);
      await (options === undefined ? actor.client[Symbol.asyncDispose]() : actor.client.close(options));
      const limitMs = (options?.drain ?? 0) + releaseTimeoutMsOf(actor);
      const tookMs = stage.nowMs() - startMs;
      if (tookMs > limitMs + 1) throw new Violation('every wait settles', `close() of ${actor.name} took ${tookMs} ms`);
    },
  }),
  inspect: call({
    weight: 1,
    args: NAME,
    options: OPTIONS.CALL,
    run: (scope, { name, options = {} }) => scope.actor.client.inspect(name, withSignal(scope, options)),
  }),
  list: call({
    weight: 0.5,
    args: {},
    options: OPTIONS.LIST,
    run: (scope, { options = {} }) => scope.actor.client.list('', withSignal(scope, options)),
  }),
  forgetSchedule: call({
    weight: 0.5,
    args: LOCK,
    options: OPTIONS.FORGET,
    run: (scope, { name, options = {} }) =>
      asScheduleChange(scope, name, scope.actor.client.forgetSchedule(name, withSignal(scope, options))),
  }),
  pauseSchedule: call({
    weight: 0.5,
    args: { ...LOCK, for: [1000, 3000] },
    options: OPTIONS.PAUSE,
    run: (scope, { name, for: ms, options = {} }) =>
      asScheduleChange(
        scope,
        name,
        scope.actor.client.pauseSchedule(name, { ...withSignal(scope, options), for: period(ms) }),
      ).catch((error: unknown) => {
        if (!String(error).includes('there is no schedule')) throw error;
      }),
  }),
  resumeSchedule: call({
    weight: 0.5,
    args: LOCK,
    options: OPTIONS.PAUSE,
    run(scope, { name, options = {} }) {
      scope.stage.witness.unreserving?.(clusterName(scope.actor, name));
      return asScheduleChange(scope, name, scope.actor.client.resumeSchedule(name, withSignal(scope, options)));
    },
  }),
  rerunSchedule: call({
    weight: 0.5,
    args: { name: ['billing', 'a', 'b'], afterMs: [1500, 0] },
    options: OPTIONS.RERUN,
    run: (scope, step) => scope.stage.sleep(step.afterMs).then(() => rerunTick(scope, step)),
  }),
  failedPayouts: call({ weight: 0.5, args: PAYOUT_ARGS, options: {}, run: failedPayouts }),
  listSchedules: call({
    weight: 0.25,
    args: {},
    options: OPTIONS.CALL,
    run: (scope, { options = {} }) => scope.actor.client.listSchedules('', withSignal(scope, options)),
  }),
  status: call({
    weight: 0.25,
    args: {},
    options: OPTIONS.CALL,
    run: (scope, { options = {} }) => scope.actor.client.status(withSignal(scope, options)),
  }),
  leader: call({
    weight: 0.25,
    args: NAME,
    options: OPTIONS.CALL,
    run: (scope, { name, options = {} }) => scope.actor.client.election(name).leader(withSignal(scope, options)),
  }),
  watch: call({
    weight: 1,
    args: { ...NAME, ...WATCHER },
    options: OPTIONS.WATCH,
    run(scope, { name, states, pauseMs, options }) {
      const { client } = scope.actor;
      // Always pass an abort signal, because the watch would wait forever if the lock never changed.
      const watch = client.watch(name, withSignal(scope, { signal: 3000, ...options }));
      return follow(scope, watch, states, pauseMs, (state, before) => {
        if (before !== undefined && state.index <= before.index)
          throw new Violation('a watch never goes back', `index ${state.index} of ${name} follows ${before.index}`);
      });
    },
  }),
  observe: call({
    weight: 0.5,
    args: { ...NAME, ...WATCHER },
    options: OPTIONS.WATCH,
    run(scope, { name, states, pauseMs, options }) {
      const leaders = scope.actor.client.election(name).observe(withSignal(scope, { signal: 3000, ...options }));
      let highest = 0;
      return follow(scope, leaders, states, pauseMs, (leader) => {
        if (leader === undefined) return;
        if (leader.token < highest)
          throw new Violation('a watch never goes back', `token ${leader.token} of ${name} follows ${highest}`);
        highest = leader.token;
      });
    },
  }),
  queryWebLocks: call({ weight: 0.25, args: {}, options: {}, run: ({ actor }) => actor.client.locks.query() }),
  unreserve: call({
    weight: 0.5,
    args: NAME,
    options: OPTIONS.FORCE,
    run(scope, { name, options = {} }) {
      scope.stage.witness.unreserving?.(clusterName(scope.actor, name));
      return scope.actor.client.unreserve(name, withSignal(scope, options));
    },
  }),
  resetCompletion: call({
    weight: 0.5,
    args: { ...NAME, key: JOB.key },
    options: OPTIONS.FORCE,
    run(scope, { name, key, options = {} }) {
      scope.stage.witness.resetting?.(jobOf({ names: [clusterName(scope.actor, name)] }, key));
      return scope.actor.client.resetCompletion(name, key, withSignal(scope, options));
    },
  }),
  resetLatch: call({
    weight: 0.5,
    args: LATCH,
    options: OPTIONS.FORCE,
    run(scope, { latch: { name, count }, options = {} }) {
      scope.stage.latches.resets(clusterName(scope.actor, name));
      return scope.actor.client.latch(name, { count }).reset(withSignal(scope, options));
    },
  }),
  revokePermit: call({
    weight: 1,
    args: NAME,
    options: OPTIONS.REVOKE,
    async run(scope, { name, options = {} }) {
      const { stage, actor } = scope;
      const holder = (await actor.client.inspect(name)).holders.find(({ mode }) => mode === 'permit');
      if (holder === undefined) return;
      stage.witness.revoking?.(clusterName(actor, name), holder);
      await actor.client.revokePermit(name, holder, withSignal(scope, options));
    },
  }),
  setLimit: call({
    weight: 1,
    args: { ...NAME, ...LIMIT },
    options: OPTIONS.CALL,
    run(scope, { name, limit, options = {} }) {
      scope.stage.witness.settingLimit?.(clusterName(scope.actor, name), limit);
      return scope.actor.client.semaphore(name, { limit }).setLimit(limit, withSignal(scope, options));
    },
  }),
  changeLimit: call({ weight: 1, args: CHANGE_LIMIT_ARGS, options: OPTIONS.CALL, run: changeLimit }),
  countDown: call({
    weight: 1,
    args: { ...LATCH, part: ['one', 'two'] },
    options: OPTIONS.CALL,
    async run(scope, { latch: { name, count, keep }, part, options = {} }) {
      const { stage, actor } = scope;
      const [known, askedNs] = [clusterName(actor, name), stage.nowMs() * 1e6];
      stage.latches.counts(known, count, keep, part, askedNs);
      const missing = await actor.client
        .latch(name, { count, keep: period(keep) })
        .countDown(part, withSignal(scope, options));
      if (missing === 0) stage.latches.isOpen(known, stage.nowMs() * 1e6);
      else stage.latches.isClosed(known, askedNs, stage.nowMs() * 1e6);
    },
  }),
  awaitLatch: call({
    weight: 1,
    args: LATCH,
    options: OPTIONS.WAIT,
    async run(scope, { latch: { name, count, keep }, options }) {
      const { stage, actor } = scope;
      const [known, askedNs] = [clusterName(actor, name), stage.nowMs() * 1e6];
      try {
        // Always pass an abort signal, because the wait would never end if no client counted the latch down.
        await actor.client
          .latch(name, { count, keep: period(keep) })
          .wait(withSignal(scope, { signal: 3000, ...options }));
        stage.latches.isOpen(known, stage.nowMs() * 1e6);
      } catch (error) {
        if (isCode(error, 'LOCKD_BUSY')) stage.latches.isClosed(known, askedNs, stage.nowMs() * 1e6);
        throw error;
      }
    },
  }),
};

export const CALLS = { ...LOCKS, ...UNDER_A_LOCK, ...DEPOSITS, ...BATCHES, ...OTHERS };

/** Runs steps in order. A step that fails does not stop the next one, except for `throw` and `library`, which end the body. */
export async function runSteps(scope: Scope, steps: readonly Step[] = []): Promise<void> {
  const { stage, actor } = scope;
  for (const step of steps) {
    const definition = (CALLS as unknown as Readonly<Record<string, Call>>)[step.call] as Call;
    let failure: unknown;
    try {
      await definition.run(scope, step as never);
    } catch (error) {
      if (step.call === 'throw' || step.call === 'library') throw error;
      failure = error;
    }
    try {
      stage.witness.stepEnded(actor, step, failure);
    } catch (violation) {
      stage.fail(violation);
    }
  }
}
