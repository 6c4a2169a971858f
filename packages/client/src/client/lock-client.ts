import type { Acquiring, ClientParts } from '../api/acquiring.ts';
import type { EachLock, HeldLock, LockBody } from '../api/held-lock.ts';
import type { Names } from '../api/names.ts';
import {
  auditMetadataOf,
  boundsOf,
  type CallOptions,
  checkCallOptions,
  existed,
  type ForceOptions,
  type RevokeOptions,
} from '../api/options/call-options.ts';
import { checkDuration, checkIsObject, checkName, checkPeriod, checkSignal } from '../api/options/checks.ts';
import { checkOptions, warnOfCloseOptions } from '../api/options/known-options.ts';
import { type AcquireLockOptions, checkJobKey, type OnceOptions } from '../api/options/lock-options.ts';
import { checkNames } from '../api/options/option-names.ts';
import { publicCalls } from '../api/public-calls.ts';
import { REDIS_PORT, RedisPort } from '../api/redis-port.ts';
import { LOCK, TRY } from '../api/results.ts';
import type { CriticalSections } from '../api/sections/critical-sections.ts';
import { checkNoFunction, refusalOfFunction } from '../api/sections/unawaited-work.ts';
import type { CloseOptions } from '../api/shutdown.ts';
import { WatchIterator, type WatchOptions } from '../api/watch.ts';
import { WebLocks } from '../api/web-locks.ts';
import { Election, leaderOf } from '../coordination/election.ts';
import { KeyedLocks } from '../coordination/keyed-locks.ts';
import { Latch } from '../coordination/latch.ts';
import { Semaphore } from '../coordination/semaphore.ts';
import { Spread } from '../coordination/spread/spread.ts';
import type { SpreadBody, SpreadId, SpreadOptions } from '../coordination/spread/spread-options.ts';
import type { ClientCore } from '../core/client-core.ts';
import { rejection } from '../errors/deferred.ts';
import { finalError, invalid } from '../errors/errors.ts';
import { CRON_JOB, type CronJobOptions, rememberedFor, warnOfKey } from '../jobs/cron-job-options.ts';
import { type OnceResult, runOnce } from '../jobs/once.ts';
import type {
  ForgetScheduleOptions,
  PauseScheduleOptions,
  RerunOptions,
  RerunResult,
  ResumeScheduleOptions,
  ScheduledJob,
  ScheduleOptions,
  Schedules,
  Tick,
} from '../jobs/schedule/schedules.ts';
import { Limiter } from '../limiter/limiter.ts';
import type { LimiterOptions } from '../limiter/limiter-options.ts';
import { Limiters } from '../limiter/limiters.ts';
import {
  byState,
  DEFAULT_SESSION_TTL_MS,
  type HolderInfo,
  LIMITS,
  type NameInfo,
  type NodeStatus,
  type ScheduleInfo,
  type SchedulePage,
  type WatchScope,
  withGrace,
} from '../protocol/index.ts';
import type { ClientEvents } from '../session/events.ts';
import type { Period } from '../settings/durations.ts';

/**
 * The default `lockDelay` of `revokePermit`: long enough for a holder with the default session TTL to detect the loss.
 */
const DEFAULT_REVOKE_DELAY: Period = `${withGrace(DEFAULT_SESSION_TTL_MS)}ms`;

/** The methods whose first argument may be a string that is no name. */
const WITHOUT_NAME: readonly (string | symbol)[] = ['list', 'listSchedules', 'status', 'close'];

/** What `embed()` adds to its client. */
export interface EmbedHooks {
  /** See `Hello.life`. */
  readonly life: string | undefined;
  onSchedule(job: ScheduledJob): void;
  /** Closes the client with `closeClient`, and releases the embedded instance. */
  close(options: CloseOptions | undefined, closeClient: (options?: CloseOptions) => Promise<void>): Promise<void>;
}

/**
 * A client of a lockd cluster, created by {@link connect}. All its locks belong to one session. It finds the leader,
 * handles failover, renews the session in the background, and retries unanswered requests without applying them twice.
 */
export class LockClient implements AsyncDisposable {
  /** The Web Locks API across the cluster, as a replacement for `navigator.locks`. */
  readonly locks: WebLocks;
  /**
   * Methods for keyed locks. Such a lock is not tied to this client's session: it lasts until its lease expires, and
   * any client that knows its secret key can extend or release it.
   */
  readonly keyed: KeyedLocks;

  readonly #core: ClientCore;
  readonly #names: Names;
  readonly #sections: CriticalSections;
  readonly #parts: ClientParts;
  readonly #acquiring: Acquiring;
  readonly #schedules: Schedules;
  readonly #embed: EmbedHooks | undefined;
  readonly #spreads = new Set<string>();
  #limiters: Limiters | undefined;

  static {
    publicCalls(LockClient, {
      timersOf: (client) => client.#core.timers,
      nameOf: (_, names, method) => (WITHOUT_NAME.includes(method) ? undefined : names),
    });
  }

  /** @internal */
  constructor(parts: ClientParts, schedules: Schedules, embed: EmbedHooks | undefined) {
    const { core, names, sections, acquiring } = parts;
    this.#parts = parts;
    this.#core = core;
    this.#names = names;
    this.#sections = sections;
    this.#acquiring = acquiring;
    this.#schedules = schedules;
    this.#embed = embed;
    const inspect = (name: string, options?: CallOptions): Promise<NameInfo> => this.inspect(name, options);
    this.locks = new WebLocks({ ...this.#parts, inspect, list: (prefix, options) => this.list(prefix, options) });
    this.keyed = new KeyedLocks(parts);
    Object.defineProperty(this, REDIS_PORT, { value: new RedisPort(core, names) });
    // Programs may detach these two methods of an embedded client, as in `process.on('SIGTERM', locks.close)`.
    if (embed !== undefined) Object.assign(this, { schedule: this.schedule.bind(this), close: this.close.bind(this) });
  }

  /**
   * The ID of the current session, as `inspect` shows it. It changes after a session is lost, and is 0 while none is
   * open.
   */
  get session(): number {
    return this.#core.session.id;
  }

  /**
   * Acquires a lock. Waiters are served in FIFO order. A cancelled wait never leaves the lock held.
   *
   * Rejects with LOCKD_WAIT_TIMEOUT after `wait`, with the signal's reason, or with LOCKD_DEADLOCK,
   * LOCKD_SELF_DEADLOCK, LOCKD_KIND_MISMATCH, LOCKD_LIMIT, LOCKD_SESSION_EXPIRED (retryable) or LOCKD_CLOSED.
   *
   * @example
   * ```ts
   * await using lock = await locks.acquire('invoice:42', { wait: '5s' });
   * await sendInvoice(42, lock.token);
   * ```
   */
  acquire(name: string, options?: AcquireLockOptions): Promise<HeldLock>;
  acquire(name: string, options?: AcquireLockOptions, surplus?: unknown): Promise<HeldLock> {
    return (
      refusalOfFunction('acquire', options, surplus) ??
      (this.#acquiring.acquire('acquire', LOCK, name, options, undefined) as Promise<HeldLock>)
    );
  }

  /**
   * Tries to acquire a lock: once by default, or for as long as the `wait` option allows. Resolves with undefined if
   * the lock is busy. So does a call that was already queued when an outage began, if its `wait` ends before the
   * session expires. Other failures reject as in `acquire`. To learn what blocks the lock, call `acquire` with `wait:
   * 0`, whose LOCKD_BUSY has `holder`, `because` and `retryAfterMs`.
   *
   * @example
   * ```ts
   * await using lock = await locks.tryLock('report');
   * if (lock !== undefined) await buildReport(lock.token);
   * ```
   */
  tryLock(name: string, options?: AcquireLockOptions): Promise<HeldLock | undefined>;
  async tryLock(name: string, options?: AcquireLockOptions, surplus?: unknown): Promise<HeldLock | undefined> {
    checkNoFunction('tryLock', options, surplus);
    return (await this.#acquiring.acquire('tryLock', TRY, name, options, undefined)) ?? undefined;
  }

  /**
   * Acquires a lock, runs `body`, releases the lock, and then resolves with the result of `body` or rejects with its
   * error. If the lock was lost while `body` ran, the call rejects with a `LockLost`, unless `body` threw an error of
   * its own. Once `body` has thrown, its `signal` reads as aborted, so that work which it has left running can stop.
   *
   * Rejects with LOCKD_INVALID if `body` returns work that would outlive the lock: a generator, an observable, or the
   * unread `Response` of an event stream that your program writes.
   *
   * If the release times out, the error is passed to the client's `onReleaseError` callback. With the client option
   * `awaitRelease: false`, `withLock` does not wait for the release.
   *
   * @example
   * ```ts
   * const receipt = await locks.withLock('account:7', { wait: '5s' }, (lock) => charge(7, lock.token));
   * ```
   */
  withLock<Value>(name: string, body: LockBody<Value>): Promise<Value>;
  withLock<Value>(name: string, options: AcquireLockOptions | undefined, body: LockBody<Value>): Promise<Value>;
  withLock<Value>(
    name: string,
    ...rest: readonly [LockBody<Value>] | readonly [AcquireLockOptions | undefined, LockBody<Value>]
  ): Promise<Value> {
    const [options, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (typeof body !== 'function') return rejection(invalid('withLock(name, options?, body) needs a function to run'));
    const lock = this.#acquiring.acquire('withLock', LOCK, name, options, undefined) as Promise<HeldLock>;
    // `withLock` is not an async function, because that would create two more promises for each call.
    return this.#sections.run('withLock', lock, body);
  }

  /**
   * Atomically acquires several exclusive locks under one fencing token. It holds none of them while it waits, so the
   * order of the names cannot cause a deadlock. It needs at least one name, and does not support `steal` and
   * `reentrant`.
   *
   * @example
   * ```ts
   * await using lock = await locks.acquireAll(['account:7', 'account:9']);
   * ```
   */
  acquireAll(names: readonly string[], options?: AcquireLockOptions): Promise<HeldLock>;
  acquireAll(names: readonly string[], options?: AcquireLockOptions, surplus?: unknown): Promise<HeldLock> {
    return (
      refusalOfFunction('acquireAll', options, surplus) ??
      (this.#acquiring.acquireAll('acquireAll', names, options) as Promise<HeldLock>)
    );
  }

  /**
   * Like `withLock`, for several names. It acquires them as `acquireAll` does.
   *
   * @example
   * ```ts
   * await locks.withAll(['account:7', 'account:9'], (lock) => transfer(7, 9, lock.token));
   * ```
   */
  withAll<Value>(names: readonly string[], body: LockBody<Value>): Promise<Value>;
  withAll<Value>(
    names: readonly string[],
    options: AcquireLockOptions | undefined,
    body: LockBody<Value>,
  ): Promise<Value>;
  async withAll<Value>(
    names: readonly string[],
    ...rest: readonly [LockBody<Value>] | readonly [AcquireLockOptions | undefined, LockBody<Value>]
  ): Promise<Value> {
    const [options, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (typeof body !== 'function') throw invalid('withAll(names, options?, body) needs a function to run');
    const lock = this.#acquiring.acquireAll('withAll', names, options) as Promise<HeldLock>;
    return await this.#sections.run('withAll', lock, body);
  }

  /**
   * Returns a semaphore that grants at most `limit` permits at a time. If clients use different limits, the smallest
   * applies. A plain lock of the same name counts as a request with a limit of 1. JavaScript callers may pass the
   * limit as a plain number.
   *
   * @example
   * ```ts
   * const exports = locks.semaphore('exports', { limit: 3 });
   * await exports.withPermit(() => runExport());
   * ```
   */
  semaphore(
    name: string,
    options: {
      /** How many permits can be held at a time, by all clients together. */
      readonly limit: number;
    },
  ): Semaphore;
  semaphore(name: string, options: number | { readonly limit: number }): Semaphore {
    checkNames('semaphore', { limit: 'any' }, options);
    return new Semaphore(name, typeof options === 'number' ? options : options?.limit, this.#parts);
  }

  /**
   * Returns a limiter, for an API that limits the calls at once, or the calls or costs in a period. It uses the locks
   * `name`, `name/rate`, `name/rate/…` and `name/lockd:pause`.
   *
   * @example
   * ```ts
   * const payments = locks.limiter('payments', { concurrency: 5, rate: 40, per: '1s', maxHold: '3s' });
   * await payments.run(({ signal }) => charge(order, signal));
   * ```
   */
  limiter(name: string, options: LimiterOptions): Limiter {
    this.#limiters ??= new Limiters(this.#parts);
    return new Limiter(name, options, this.#limiters);
  }

  /**
   * Returns a countdown latch, which lets clients wait until `count` tasks have finished. Each task calls `countDown`
   * with a key: a string that identifies the task. The latch opens when `count` distinct keys have been counted. It
   * resets when no new key has been counted for the duration `keep` (default 24 hours).
   *
   * @example
   * ```ts
   * const shards = locks.latch('import:2026-12-24', { count: 3 });
   * await shards.countDown('shard-1');
   * await shards.wait({ wait: '1h' });
   * ```
   */
  latch(
    name: string,
    options: {
      /** How many distinct keys open the latch. */
      readonly count: number;
      /**
       * When no new key has been counted for this long, the latch resets, whether it is open or not. If clients pass
       * different values, the value of the client that counted last applies.
       *
       * @defaultValue '24h'
       */
      readonly keep?: Period | undefined;
    },
  ): Latch {
    checkNames('latch', { count: 'any', keep: 'any' }, options);
    return new Latch(name, options?.count, options?.keep, this.#parts);
  }

  /**
   * Returns the leader election of this name.
   *
   * @example
   * ```ts
   * await locks.election('scheduler').run((term) => runScheduler(term.signal));
   * ```
   */
  election(name: string): Election {
    checkName(name);
    return new Election(name, {
      ...this.#parts,
      holder: async (options) => leaderOf(await this.inspect(name, options)),
      observe: (options) => this.#watch(name, 'holder', options, leaderOf),
    });
  }

  /**
   * Gives each item of a list, such as a tenant, one owner among the instances that make this call, in equal shares.
   * The owner runs `body` under the lock `name/ID`, which is called its `term`. `body` must run until `term.signal`
   * aborts, and then return. That happens when the item moves, leaves the list or loses its lock, and at `close()`.
   * Before a move, the abort waits up to 30 s for a `once` or `cronJob` job of `body`. An election named `name/ID`
   * takes the same lock, so a deploy can replace one election for each item with a spread.
   *
   * If `body` throws, or returns before the abort, `onError` gets the error. The item then runs again after 1 to 30 s,
   * or earlier on another instance.
   *
   * Throws LOCKD_INVALID for an invalid option, for a `body` that takes only the ID, and if this client already spreads
   * this name. Throws LOCKD_CLOSED after `close()`.
   *
   * @example
   * ```ts
   * locks.spread('sync', { items: listTenantIds }, async (id, term) => {
   *   while (!term.signal.aborted) await syncPage(id, term.token);
   * });
   * ```
   */
  spread<Id extends SpreadId>(name: string, options: SpreadOptions<Id>, body: SpreadBody<Id>): Spread<Id> {
    return new Spread(name, options, body, {
      ...this.#parts,
      active: this.#spreads,
      list: (prefix, signal) => this.list(prefix, { limit: Number.MAX_SAFE_INTEGER, signal }),
      watch: (watched, signal) => this.watch(watched, { signal }),
    });
  }

  /**
   * Runs the function `body` under the lock `name`, unless the job has already run. `options.key` identifies the job,
   * for example by a date or an order number. When `body` returns, the cluster records that the job with this key has
   * run, and keeps that record for `options.keep`. If the process crashes before the record is written, another caller
   * runs the job, with the same `idempotencyKey`.
   *
   * Jobs with the same name share one lock, so they run one at a time even if their keys differ. To run them in
   * parallel, put the key in the name. For a list, use `each` of `schedule`.
   *
   * The job is not recorded as done if `body` throws. It is also not recorded, and `once` rejects with a `LockLost`, if
   * the job is interrupted: its lock is lost, an enclosing lock whose `signal` was read is lost, or `close()` aborts a
   * `signal` or ends a `watch` that `body` may be following. If `body` stops early for any other reason, it must throw.
   *
   * @example
   * ```ts
   * const { ran } = await locks.once(`webhook:${event.id}`, { key: event.id, keep: '7d' }, (lock) =>
   *   sendReceipt(event, lock.idempotencyKey),
   * );
   * ```
   */
  async once<Value>(
    name: string,
    options: OnceOptions,
    body: (lock: EachLock) => Value | PromiseLike<Value>,
  ): Promise<OnceResult<Value>> {
    return await runOnce(this.#parts, 'once', name, options, body);
  }

  /**
   * Runs a job that your own scheduler starts on several machines; `schedule` needs no such scheduler. One machine runs
   * `body` while the others wait as standbys. If that machine dies or `body` throws, the next standby runs the job.
   * Resolves like `once`. A call that waits at `close()`, or is made after it, rejects with LOCKD_CLOSED: catch that
   * in the scheduler's callback.
   *
   * @example
   * ```ts
   * // `scheduledAt` is the Date for which your scheduler planned this run.
   * await locks.cronJob('report', { key: scheduledAt.toISOString() }, () => sendReport(scheduledAt));
   * ```
   */
  async cronJob<Value>(
    name: string,
    options: CronJobOptions,
    body: (lock: EachLock) => Value | PromiseLike<Value>,
  ): Promise<OnceResult<Value>> {
    checkNames('cronJob', CRON_JOB, options);
    checkJobKey('cronJob', options?.key);
    if (typeof body !== 'function') throw invalid('cronJob(name, { key }, body) needs a function to run');
    warnOfKey(options.key, true);
    const { wait = Number.POSITIVE_INFINITY, keep = rememberedFor(options.key), skipIfRunning, ...others } = options;
    return await runOnce(this.#parts, 'cronJob', name, { ...others, wait, keep }, body, {
      skipIfRunning: skipIfRunning === true,
    });
  }

  /**
   * Runs `body` at the times of a cron pattern. Every instance makes the same call, and each tick runs on one of them,
   * under the lock `name`. If that instance crashes, loses the lock or is closed, another one runs the tick again;
   * after two crashes or losses the tick fails, or after five if its `each` advances between them. If `body` throws before its `signal` aborts, the tick fails, and the
   * error goes to `onError`. Ticks that are due while an earlier one runs are skipped.
   *
   * `pattern` has five fields, six with seconds first, or is a name such as `@daily`. It is read in `timeZone`. It
   * can also be an interval such as `@every 90s`, whose ticks are its multiples since the Unix epoch.
   *
   * Throws LOCKD_INVALID for an invalid pattern, zone or option, and if this client already has a schedule of this
   * name: to replace that, call its `stop()` first. Throws LOCKD_CLOSED after `close()`.
   *
   * @example
   * ```ts
   * locks.schedule('report', '0 3 * * *', { timeZone: 'Europe/Berlin' }, ({ scheduledAt }) => sendReport(scheduledAt));
   * ```
   */
  schedule(name: string, pattern: string, body: (tick: Tick) => unknown): ScheduledJob;
  schedule(
    name: string,
    pattern: string,
    options: ScheduleOptions | undefined,
    body: (tick: Tick) => unknown,
  ): ScheduledJob;
  schedule(name: string, pattern: string, ...rest: readonly unknown[]): ScheduledJob {
    const job = this.#schedules.add(name, pattern, rest);
    this.#embed?.onSchedule(job);
    return job;
  }

  /**
   * Hides a schedule that you have removed from the listing and its alerts, until it next starts or runs. It stops
   * nothing: call `stop()` on every instance first. Waits for the schedule's lock as `acquire` does. Resolves with
   * false if the cluster has no records of such a schedule, and otherwise with true, also if it was forgotten before.
   * It fails while the schedule is paused. The records stay, so a schedule that returns catches up as usual, but
   * reports no missed ticks.
   *
   * Rejects with LOCKD_DEADLOCK inside the scheduled function. In a browser, that is not detected, and the wait times
   * out.
   *
   * @example
   * ```ts
   * await locks.forgetSchedule('report/customer-17', { wait: '5m' });
   * ```
   */
  async forgetSchedule(name: string, options?: ForgetScheduleOptions): Promise<boolean> {
    return await this.#schedules.forget(name, options);
  }

  /**
   * Asks the instances that have the schedule `name` to run a failed tick again. `each` then skips its finished items.
   * This client needs no such schedule, and the request outlasts it, deploys and one crash. The function gets the
   * tick's own `scheduledAt`, but reads today's list. A failure of the run is its outcome and a warning, and not for
   * `onError`. The rerun waits for a running tick, and equal requests merge. After `unref()`, an instance checks for
   * requests only once a minute.
   *
   * Rejects with LOCKD_CONFLICT if the tick has succeeded or is not recorded, if the records of its finished items have
   * expired, or if the schedule is paused. Rejects with LOCKD_UNSUPPORTED if its instances take no requests, and with
   * LOCKD_LIMIT if 20 are pending.
   *
   * @example
   * ```ts
   * const { outcome } = await locks.rerunSchedule('invoices', { wait: '10m' });
   * ```
   */
  async rerunSchedule(name: string, options?: RerunOptions): Promise<RerunResult> {
    return await this.#schedules.rerun(name, options);
  }

  /**
   * Pauses a schedule on all instances, and resolves with the end of the pause. It first waits for a run to end. Ticks
   * of the pause are skipped, without `onError`. An interrupted tick, and a `runNow()`, run afterwards.
   *
   * Rejects with LOCKD_INVALID if no such schedule is listed, with LOCKD_CONFLICT if it is already paused, and with
   * LOCKD_DEADLOCK inside the scheduled function.
   *
   * @example
   * ```ts
   * await locks.pauseSchedule('report', { for: '2h', metadata: { by: 'migration' } });
   * ```
   */
  async pauseSchedule(name: string, options: PauseScheduleOptions): Promise<Date> {
    return await this.#schedules.pause(name, options);
  }

  /**
   * Ends a schedule's pause early, so that its next tick runs. Resolves with false if `name` is not paused. Needs the
   * right `force`.
   *
   * @example
   * ```ts
   * await locks.resumeSchedule('report');
   * ```
   */
  async resumeSchedule(name: string, options?: ResumeScheduleOptions): Promise<boolean> {
    return await this.#schedules.resume(name, options);
  }

  /**
   * Removes the record that the `once` or `cronJob` job with this `key` has run, so that the job can run again.
   * Resolves with true if there was such a record. A job that is still running is not affected.
   *
   * @example
   * ```ts
   * await locks.resetCompletion('invoices', '2026-12', { metadata: { reason: 'the input was empty' } });
   * ```
   */
  async resetCompletion(name: string, key: string, options?: ForceOptions): Promise<boolean> {
    checkIsObject(options, "{ metadata: { reason: 'rerun' } }");
    checkOptions('resetCompletion', options);
    const fields = [this.#names.wire(name), checkName(key, 'a key'), auditMetadataOf(options)] as const;
    return existed(await this.#core.calls.call('reset-completion', fields, boundsOf(options)));
  }

  /**
   * Takes a semaphore's permits away from one holder. Pass one of the `holders` that `inspect` returns. The holder's
   * `signal` aborts with the reason `forced`. Resolves with true if the holder still had the permits.
   *
   * @example
   * ```ts
   * const [oldest] = (await locks.inspect('exports')).holders;
   * if (oldest !== undefined) await locks.revokePermit('exports', oldest);
   * ```
   */
  async revokePermit(
    name: string,
    holder: Pick<HolderInfo, 'session' | 'handle'>,
    options?: RevokeOptions,
  ): Promise<boolean> {
    checkIsObject(options, "{ lockDelay: '30s' }");
    checkOptions('revokePermit', options);
    const canonical = this.#names.wire(name);
    if (![holder?.session, holder?.handle].every((number) => Number.isSafeInteger(number) && number >= 0))
      throw invalid('revokePermit(name, holder) needs a holder from `inspect`, with its `session` and `handle`');
    const delayMs = checkPeriod(options?.lockDelay ?? DEFAULT_REVOKE_DELAY, '`lockDelay`', 0);
    const fields = [canonical, holder.session, holder.handle, delayMs, auditMetadataOf(options)] as const;
    return existed(await this.#core.calls.call('revoke-permit', fields, { ...boundsOf(options), names: canonical }));
  }

  /**
   * Resolves with the state of a lock name: its holders and waiters, the latest `once` and `cronJob` jobs that have
   * finished under it, and the countdown latch of the same name. The read is linearizable.
   *
   * @example
   * ```ts
   * const { holders, waiterCount } = await locks.inspect('invoice:42');
   * ```
   */
  inspect(name: string, options: CallOptions | undefined): Promise<NameInfo>;
  inspect(name: string): Promise<NameInfo>;
  async inspect(name: string, options?: CallOptions): Promise<NameInfo> {
    const canonical = this.#names.wire(name);
    const value = await this.#core.calls.call('inspect', [canonical], checkCallOptions(options));
    return value === null || value === undefined
      ? { name, kind: 'lock', limit: null, holders: [], waiters: [], holderCount: 0, waiterCount: 0, index: 0 }
      : this.#names.info(value);
  }

  /**
   * Yields the state of a name as `inspect` returns it: first the current one, then a newer one after each change. The
   * iterator never yields an older state after a newer one. If several changes happen while your loop is handling a
   * state, they are merged into one new state. The iterator waits through failovers and outages, and ends when the
   * client is closed. In a callback that runs under a lock, it continues during the `drain` time of `close()`.
   *
   * If `signal` aborts, the iteration rejects with the signal's reason. It rejects with LOCKD_LIMIT if this client
   * already has 1,000 watches, and with LOCKD_CLOSED if `watch` is called after `close()`.
   *
   * @example
   * ```ts
   * for await (const { holders } of locks.watch('migration')) if (holders.length === 0) break;
   * ```
   */
  watch(name: string, options?: WatchOptions): AsyncIterableIterator<NameInfo> {
    return this.#watch(name, 'all', options, (info) => info);
  }

  #watch<Value>(
    name: string,
    scope: WatchScope,
    options: WatchOptions | undefined,
    select: (info: NameInfo) => Value,
  ): AsyncIterableIterator<Value> {
    checkIsObject(options, '{ signal }');
    checkOptions(scope === 'all' ? 'watch' : 'observe', options);
    return new WatchIterator({
      core: this.#core,
      name,
      wireName: this.#names.wire(name),
      scope,
      signal: checkSignal(options?.signal),
      sections: this.#sections,
      convert: (state) => select(this.#names.info(state)),
    });
  }

  /**
   * Lists the names in use that start with `prefix`, in sorted order. Returns at most `limit` names (default 1,000).
   * The names are read in pages of 1,000, and the read of each page is linearizable.
   *
   * @example
   * ```ts
   * for (const { name, holderCount } of await locks.list('invoice:')) console.log(name, holderCount);
   * ```
   */
  async list(
    prefix = '',
    options: {
      /**
       * The maximum number of names to return. If the result has fewer, no more names follow.
       *
       * @defaultValue 1000
       */
      readonly limit?: number;
      /** Returns only the names that sort after this one. To continue a list, pass its last name. */
      readonly after?: string;
    } & CallOptions = {},
  ): Promise<NameInfo[]> {
    checkOptions('list', options);
    const bounds = boundsOf(options);
    const limit = options.limit ?? LIMITS.maxRowsPerList;
    if (!Number.isSafeInteger(limit) || limit < 0) throw invalid('`limit` must be a non-negative integer');
    if (typeof prefix !== 'string')
      throw invalid("list(prefix, options?) needs a string as its first argument: use '' to list all names");
    const canonicalPrefix = this.#names.wireBeginning(prefix);
    const rows: NameInfo[] = [];
    let after: string | null = options.after === undefined ? null : this.#names.wire(options.after);
    while (rows.length < limit) {
      const pageLimit: number = Math.min(limit - rows.length, LIMITS.maxRowsPerList);
      const page: unknown = await this.#core.calls.call('list', [canonicalPrefix, pageLimit, after], bounds);
      if (!Array.isArray(page)) throw finalError('LOCKD_PROTOCOL', 'the response to `list` is not an array');
      for (const row of page) rows.push(this.#names.info(row));
      if (page.length < pageLimit) break;
      // Continue after the name as the server sent it (escaped, with the prefix), because the server sorts by that
      // form.
      after = (page.at(-1) as NameInfo).name;
    }
    return rows;
  }

  /**
   * Lists the schedules of all clients whose names start with `prefix`: problems first, and otherwise by name. They are
   * read in pages of 200, and `timeout` applies to each page.
   *
   * @example
   * ```ts
   * for (const { name, state } of await locks.listSchedules()) if (state !== 'ok') console.warn(name, state);
   * ```
   */
  async listSchedules(prefix = '', options: CallOptions = {}): Promise<ScheduleInfo[]> {
    if (typeof prefix !== 'string')
      throw invalid(
        "listSchedules(prefix, options?) needs a string as its first argument: use '' to list all schedules",
      );
    checkIsObject(options, "{ timeout: '5s' }");
    const bounds = checkCallOptions(options);
    const wirePrefix = this.#names.wireBeginning(prefix);
    const query = { limit: LIMITS.maxRowsPerReport, order: 'name' } as const;
    const rows: ScheduleInfo[] = [];
    for (let isMore = true; isMore;) {
      const after = rows.at(-1)?.name ?? null;
      const page = schedulePage(await this.#core.calls.call('list', [wirePrefix, 0, after, null, query], bounds));
      rows.push(...page.schedules);
      isMore = page.isMore;
    }
    return rows.sort(byState).map((row) => this.#names.schedule(row));
  }

  /**
   * Removes the reservations of a name, and resolves with how many it removed. A reservation keeps a lock unavailable
   * for a time after its holder has released or lost it, because of the `minHold` or `lockDelay` option. Current
   * holders keep the lock. If a reservation came from `lockDelay`, the former holder may still be running.
   *
   * After an error with the outcome `unknown`, inspect the lock before you repeat the call, because a newer reservation
   * may have begun.
   */
  unreserve(name: string, options: ForceOptions | undefined): Promise<number>;
  unreserve(name: string): Promise<number>;
  async unreserve(name: string, options?: ForceOptions): Promise<number> {
    checkOptions('unreserve', options);
    const canonical = this.#names.wire(name);
    let total = 0;
    await this.#core.calls.call('unreserve', [canonical, auditMetadataOf(options)], {
      ...boundsOf(options),
      names: canonical,
      onResponse: (value) => {
        const { ended, isMore } = value as { readonly ended: number; readonly isMore: boolean };
        total += ended;
        return isMore ? 'more' : undefined;
      },
    });
    return total;
  }

  /** Resolves with the status of the connected node and its view of the cluster. */
  status(options: CallOptions | undefined): Promise<NodeStatus>;
  status(): Promise<NodeStatus>;
  async status(options?: CallOptions): Promise<NodeStatus> {
    return (await this.#core.calls.call('status', [], checkCallOptions(options))) as NodeStatus;
  }

  /**
   * Adds a listener for connection and session events, and returns a function that removes it. The listener runs in the
   * async context in which it was added. Throws LOCKD_INVALID for an unknown event.
   *
   * @example
   * ```ts
   * locks.on('lost', ({ reason }) => console.warn('lockd session lost:', reason));
   * ```
   */
  on<Name extends keyof ClientEvents>(event: Name, listener: (event: ClientEvents[Name]) => void): () => void {
    return this.#core.events.on(event, listener);
  }

  /**
   * Lets the process exit although this client is open, like `unref` of a socket. Three things still keep the process
   * alive: pending calls, callbacks that are running under a lock (as in `withLock`), and held locks whose `signal`
   * property your code has read. Other locks that are held at exit stay held until the session TTL expires. Returns
   * this client.
   *
   * @example
   * ```ts
   * export const locks = (await connect({})).unref();
   * ```
   */
  unref(): this {
    this.#core.unref();
    this.#schedules.unref();
    return this;
  }

  /**
   * Shuts the client down gracefully. It aborts the signals of all locks. A lock that was taken for a callback, as in
   * `withLock`, is released when that callback has returned. The holder of a lock from a plain `acquire` must release
   * it, and without a `drain`, it has half of `releaseTimeout` for that. Then the client ends the session and closes
   * the connection.
   *
   * `close()` resolves within the time in its `drain` option plus the client's `releaseTimeout`, and rejects only for
   * invalid options. Locks that are still in use by then stay held until the session TTL expires, and the warning
   * LOCKD_WORK_UNFINISHED names them. Other warnings name each job, except a tick, that `close()` refuses or
   * interrupts, or that fails meanwhile.
   *
   * Once `close()` has been called, pending waits and new calls reject with LOCKD_CLOSED, except those made by
   * callbacks that are still running under a lock. If such a callback calls `close()` itself, `close()` does not wait
   * for that callback. Calling `close()` again can shorten the shutdown, but never extends it.
   *
   * @example
   * ```ts
   * await locks.close({ drain: '3s' });
   * ```
   */
  close(options: CloseOptions | undefined): Promise<void>;
  close(): Promise<void>;
  async close(options?: CloseOptions): Promise<void> {
    if (this.#sections.hasCrashed()) return this.#parts.shutdown.onClosed();
    await (this.#embed?.close(options, (own) => this.#close(own)) ?? this.#close(options));
  }

  #close(options: CloseOptions | undefined): Promise<void> {
    warnOfCloseOptions(options);
    const drain = options?.drain;
    const drainMs = drain === undefined ? 0 : checkDuration(drain, '`drain`', 0);
    this.#schedules.stop();
    return this.#parts.shutdown.close(drainMs, options?.force === true);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function schedulePage(response: unknown): SchedulePage {
  if (!Array.isArray((response as SchedulePage | null)?.schedules))
    throw finalError('LOCKD_PROTOCOL', 'the response to `listSchedules` has no schedules');
  return response as SchedulePage;
}
