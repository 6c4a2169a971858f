import { keepAsThrown } from '../../errors/callers.ts';
import { Deferred } from '../../errors/deferred.ts';
import { type LockLost, lossBehind } from '../../errors/errors.ts';
import type { Hold } from '../../locks/hold.ts';
import type { RequestHost } from '../../locks/request-host.ts';
import { ChurnMap } from '../../session/churn-map.ts';
import { HeldLock, type LockBody } from '../held-lock.ts';
import type { HoldingContext } from '../holding.ts';
import { JobResults } from './job-results.ts';
import { JobTracker } from './job-tracker.ts';
import { checkResult, startWork, type WorkCall } from './unawaited-work.ts';

/**
 * Tracks the callbacks that are running under one client's locks, as in `withLock`. Such a callback is called a body,
 * and is identified by its lock.
 */
export class CriticalSections {
  readonly jobs: JobTracker;
  /** Called when a callback that ran under a lock has returned, and its lock is released. */
  readonly #onEnd: () => void;
  readonly #holding: HoldingContext;
  readonly #host: RequestHost;
  readonly #awaitsRelease: boolean;
  readonly #running = new ChurnMap<Hold, HeldLock>();
  readonly #leading = new Set<HeldLock>();
  /**
   * The locks of the running callbacks that have called `close()`, and the promise that those `close()` calls wait for.
   */
  #closers: { readonly locks: Set<HeldLock>; readonly done: Deferred<void> } | undefined;

  constructor(holding: HoldingContext, host: RequestHost, awaitsRelease: boolean, onEnd: () => void) {
    this.jobs = new JobTracker(holding, new JobResults(host.timers.warningClock), this);
    this.#holding = holding;
    this.#host = host;
    this.#awaitsRelease = awaitsRelease;
    this.#onEnd = onEnd;
  }

  /**
   * Whether the test cluster has crashed this client. Its stopped clock and closed connections end all else, but a lock
   * that is already granted would still start its function.
   */
  hasCrashed(): boolean {
    return this.#host.hooks.crashed?.aborted === true;
  }

  get size(): number {
    return this.#running.size;
  }

  /**
   * Whether the current call comes from a callback that is running under a lock. Without async context tracking, true
   * while any such callback runs.
   */
  get isInside(): boolean {
    if (this.#running.size === 0) return false;
    return !this.#holding.isKnown || this.enclosing().length > 0;
  }

  /**
   * Whether the current call may continue during the `drain` time of `close()`: it comes from a callback that runs
   * under a lock, but not from an election leader's callback, which is asked to stop without draining.
   */
  get mayDrain(): boolean {
    if (!this.#holding.isKnown) return this.#running.size > this.#leading.size;
    const enclosing = this.enclosing();
    return enclosing.length > 0 && !enclosing.some((lock) => this.#leading.has(lock));
  }

  /** Returns the locks whose running callbacks enclose the current call. Empty without async context tracking. */
  enclosing(): readonly HeldLock[] {
    return this.#holding.enclosing().filter((lock) => this.isRunning(HeldLock.holdOf(lock)));
  }

  isRunning(hold: Hold): boolean {
    return this.#running.get(hold) !== undefined;
  }

  /**
   * Runs `body` under the lock that `acquired` is or resolves with, and releases it. Settles like `body`, but rejects
   * with a `LockLost` if the lock was lost meanwhile, except for a limiter, which only reports that. After a
   * success, it waits until the release is `awaited`: a process that exits once it is sent leaves nothing behind either.
   *
   * This implements `withLock`. It is a single function, because async context tracking makes every promise expensive.
   */
  async run<Value>(
    call: WorkCall,
    acquired: HeldLock | Promise<HeldLock>,
    body: LockBody<Value>,
    awaited: 'applied' | 'sent' = 'applied',
  ): Promise<Value> {
    const awaitsRelease = this.#awaitsRelease || call === 'election.run';
    const lock = acquired instanceof HeldLock ? acquired : await acquired;
    const rejectsAtLoss = call !== 'limiter.run';
    const hold = HeldLock.holdOf(lock);
    const section = HeldLock.sectionOf(lock);
    let value: Value;
    section.work = 'running';
    try {
      value = await this.#start(lock, body, true, call);
      section.work = 'ended';
      // After a re-entry, the outer lock still protects the result.
      if (hold.root === hold) checkResult(call, hold.spec.name, value);
      // If the lock was lost, part of the callback ran unprotected, so reject instead of returning its result.
      const loss = hold.loss();
      if (loss !== undefined && rejectsAtLoss) throw loss;
      if (loss === undefined && !rejectsAtLoss) this.#reportLoss(hold.overrunLoss);
    } catch (error) {
      if (section.work === 'running') keepAsThrown(error);
      section.work = 'ended';
      if (call !== 'election.run') this.jobs.leftovers.stop(hold);
      if (awaitsRelease || hold.loss() !== undefined) return await this.#fail(lock, error);
      this.#endInBackground(lock);
      throw lossBehind(error, undefined) ?? error;
    }
    if (!awaitsRelease || awaited === 'sent') {
      this.#endInBackground(lock);
      if (awaitsRelease) await this.#host.timers.endOfTurn();
      return value;
    }
    const loss = await HeldLock.dispose(lock);
    this.#end(lock);
    if (!rejectsAtLoss) this.#reportLoss(loss);
    // The server may report only after the release was sent that the lock had been lost while the callback ran.
    else if (hold.lossWhileHeld !== undefined) throw hold.lossWhileHeld;
    return value;
  }

  /**
   * Runs `action` under the lock, then releases it. Acquires inside `action` do not report this lock to the server for
   * deadlock detection.
   */
  async execute<Value>(lock: HeldLock, action: () => Value | PromiseLike<Value>): Promise<Value> {
    const section = HeldLock.sectionOf(lock);
    section.work = 'running';
    try {
      return await this.#start(lock, () => action(), false);
    } catch (error) {
      keepAsThrown(error);
      this.jobs.leftovers.stop(HeldLock.holdOf(lock));
      throw error;
    } finally {
      section.work = 'ended';
      await HeldLock.dispose(lock);
      this.#end(lock);
    }
  }

  /** Runs `action` under the lock, releases the lock, and then resolves or rejects as `action` did. */
  async within<Value>(lock: HeldLock, action: () => Promise<Value>): Promise<Value> {
    let value: Value;
    try {
      value = await this.#start(lock, action, true);
    } catch (error) {
      this.jobs.leftovers.stop(HeldLock.holdOf(lock));
      return await this.#fail(lock, error);
    }
    await HeldLock.dispose(lock);
    this.#end(lock);
    return value;
  }

  /**
   * Calls `body`, or throws a `LockLost` if its lock is already lost. If `isDeclared`, acquires inside `body` report
   * this lock to the server for deadlock detection. `call` is set if `body` is the application's own function.
   */
  #start<Value>(lock: HeldLock, body: LockBody<Value>, isDeclared: boolean, call?: WorkCall): Promise<Value> {
    if (this.hasCrashed()) return new Promise(() => {});
    const hold = HeldLock.holdOf(lock);
    // The lock is already lost if the client was closed just as the lock was granted.
    const loss = hold.loss();
    if (loss !== undefined) throw loss;
    this.jobs.use(hold);
    HeldLock.sectionOf(lock).isOpen = true;
    this.#running.set(hold, lock);
    // SQL query builders are thenables that do their work in `then`. `Promise.resolve` makes that call run in the
    // callback's async context too.
    const start = (): Promise<Value> => Promise.resolve(call === undefined ? body(lock) : startWork(call, body, lock));
    return this.#holding.run(lock, start, isDeclared, HeldLock.isReliedOn);
  }

  /**
   * Releases the lock after its callback has thrown `error`. Rejects with the `LockLost` that caused the error, if any,
   * and otherwise with `error`.
   */
  async #fail(lock: HeldLock, error: unknown): Promise<never> {
    const loss = await HeldLock.dispose(lock);
    this.#end(lock);
    const cause = lossBehind(error, loss);
    // The caller receives the callback's own error, so a lost lock is reported separately, to `onReleaseError`.
    if (cause === undefined) this.#reportLoss(loss);
    throw cause ?? error;
  }

  #endInBackground(lock: HeldLock): void {
    void HeldLock.dispose(lock, true).then(this.#reportLoss);
    this.#end(lock);
  }

  readonly #reportLoss = (loss: LockLost | undefined): void => {
    // Locks that were lost because of `close()` are not reported here: `close()` reports them itself.
    if (loss !== undefined && loss.reason !== 'client-closed') this.#host.reportReleaseError(loss);
  };

  /** Called when the lock's callback has returned, and the lock is released or being released in the background. */
  #end(lock: HeldLock): void {
    if (!this.#running.delete(HeldLock.holdOf(lock))) return;
    HeldLock.sectionOf(lock).isOpen = false;
    this.jobs.results.released(lock);
    if (this.#leading.size > 0) this.#leading.delete(lock);
    this.#closers?.locks.delete(lock);
    this.#notifyClosers();
    this.#onEnd();
  }

  /**
   * Called when the SDK stops waiting for `work`, the callback under `lock`. Until that settles, its calls still count
   * as made under the lock.
   */
  abandon(lock: HeldLock, work: Promise<unknown>): void {
    const section = HeldLock.sectionOf(lock);
    const onEnd = (): void => {
      section.isAbandoned = false;
    };
    section.isAbandoned = true;
    work.then(onEnd, onEnd);
  }

  /** Marks the callback that runs under this lock as the leader of an election. */
  lead(lock: HeldLock): void {
    this.#leading.add(lock);
    this.jobs.lead(lock);
  }

  get leading(): readonly HeldLock[] {
    return [...this.#leading];
  }

  isLeading(name: string): boolean {
    return this.leading.some((lock) => lock.name === name && lock.held);
  }

  get running(): readonly HeldLock[] {
    return [...this.#running.values()];
  }

  /**
   * Resolves when all callbacks under locks have returned, except those that are themselves waiting in `close()`, such
   * as the callbacks of `enclosing`. Waiting for those would deadlock.
   */
  othersReturned(enclosing: readonly HeldLock[]): Promise<void> {
    this.#closers ??= { locks: new Set(), done: new Deferred<void>() };
    const { locks, done } = this.#closers;
    for (const lock of enclosing) if (HeldLock.sectionOf(lock).isOpen) locks.add(lock);
    this.#notifyClosers();
    return done.promise;
  }

  #notifyClosers(): void {
    if (this.#closers?.locks.size !== this.#running.size) return;
    this.#closers.done.resolve();
    this.#closers = undefined;
  }
}
