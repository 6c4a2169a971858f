import { Deferred } from '../errors/deferred.ts';
import { LockLost } from '../errors/errors.ts';
import type { Hold } from '../requests/hold.ts';
import type { ReleaseTimeout } from '../requests/release-timeout.ts';
import type { SignalSource } from '../requests/request-host.ts';
import { HeldLock, type LockBody } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';

/** Names of the errors with which the platform, and widely used libraries, answer an aborted signal. */
const ABORTED: ReadonlySet<string> = new Set(['AbortError', 'CanceledError']);

/** Bodies that wait for `close()`, each inside the next one. */
interface CloseWaiter {
  readonly enclosing: readonly HeldLock[];
  readonly deferred: Deferred<void>;
}

/** The running bodies of `once`, by their locks. Shared by all clients, because a job may use locks of several. */
const jobs = new WeakMap<HeldLock, JobSignals>();

/** The bodies that run under locks of one client, each known by its lock. */
export class CriticalSections {
  /** Called when a body has returned and its lock is released. */
  onEnd: () => void = () => {};
  readonly #holding: HoldingContext;
  readonly #releaseTimeout: ReleaseTimeout;
  readonly #running = new Set<HeldLock>();
  readonly #jobs = new Set<HeldLock>();
  readonly #leading = new Set<HeldLock>();
  #closeWaiters: readonly CloseWaiter[] = [];

  constructor(holding: HoldingContext, releaseTimeout: ReleaseTimeout) {
    this.#holding = holding;
    this.#releaseTimeout = releaseTimeout;
  }

  get size(): number {
    return this.#running.size;
  }

  /**
   * Whether the present call is made from inside a running body. If the runtime cannot tell, true while any body runs.
   */
  get isInside(): boolean {
    if (this.#running.size === 0) return false;
    return !this.#holding.isKnown || this.enclosing().length > 0;
  }

  /** Running bodies that the present call is made from, as far as the runtime can tell. */
  enclosing(): readonly HeldLock[] {
    return this.#holding.enclosing().filter((lock) => this.#running.has(lock));
  }

  /**
   * Runs `body` and releases the lock. Settles as `body` does, unless the lock ended while it ran: then it rejects with the
   * loss.
   */
  async run<Value>(lock: HeldLock, body: LockBody<Value>): Promise<Value> {
    const hold = HeldLock.holdOf(lock);
    const value = await this.within(lock, async () => {
      const result = await body(lock);
      // Whatever was done, it was not all done under the lock.
      const loss = hold.loss();
      if (loss !== undefined) throw loss;
      return result;
    });
    // It may have been over before, and the news of that later than the release.
    if (hold.lossWhileHeld !== undefined) throw hold.lossWhileHeld;
    return value;
  }

  /**
   * Runs `action` as work under the lock, which is released after it. `isDeclared` says whether the cluster is told of the
   * lock.
   */
  async execute<Value>(lock: HeldLock, action: () => Value | PromiseLike<Value>, isDeclared: boolean): Promise<Value> {
    // It may be over already: the client was closed in the moment of the grant.
    const loss = HeldLock.holdOf(lock).loss();
    if (loss !== undefined) throw loss;
    this.addSignalToJobs(HeldLock.holdOf(lock));
    this.#running.add(lock);
    try {
      return await this.#holding.run(lock, action, isDeclared);
    } finally {
      await HeldLock.dispose(lock);
      this.#end(lock);
    }
  }

  /** Settles as `action` does, after the release. */
  async within<Value>(lock: HeldLock, action: () => Promise<Value>): Promise<Value> {
    let value: Value;
    try {
      value = await this.execute(lock, action, true);
    } catch (error) {
      const loss = await HeldLock.dispose(lock);
      const cause = lossBehind(error, loss);
      // The error of the body is its caller's, who hears of the loss in another way. `close()` has reported what it left behind.
      if (cause === undefined && loss !== undefined && loss.reason !== 'client-closed')
        this.#releaseTimeout.report(loss);
      throw cause ?? error;
    }
    await HeldLock.dispose(lock);
    return value;
  }

  /**
   * Runs the body of a `once`, as work under `lock`. Rejects with a `LockLost` if the lock was lost, or if the body may
   * have returned early because `close()` aborted a signal.
   */
  async job<Value>(lock: HeldLock, body: LockBody<Value>): Promise<Value> {
    const signals = new JobSignals(HeldLock.holdOf(lock));
    // The body may use a signal that an enclosing body has read for it.
    for (const outer of this.#holding.isKnown ? this.#holding.enclosing() : this.#running)
      signals.add(HeldLock.holdOf(outer));
    jobs.set(lock, signals);
    this.#jobs.add(lock);
    try {
      const value = await body(lock);
      lock.assertHeld();
      const { interruption } = signals;
      if (interruption !== undefined) throw interruption;
      return value;
    } finally {
      jobs.delete(lock);
      this.#jobs.delete(lock);
    }
  }

  /** Notes that the jobs which make the present call use `hold`. If the runtime cannot tell, all running jobs do. */
  addSignalToJobs(hold: SignalSource): void {
    if (this.#holding.isKnown && this.#holding.isEmpty) return;
    for (const lock of this.#holding.isKnown ? this.#holding.enclosing() : this.#jobs) jobs.get(lock)?.add(hold);
  }

  /** Called when the body has returned, and its lock is released. */
  #end(lock: HeldLock): void {
    this.#running.delete(lock);
    this.#leading.delete(lock);
    this.#notifyCloseWaiters();
    this.onEnd();
  }

  /** Marks the body that runs under this lock as a term of office. */
  lead(lock: HeldLock): void {
    this.#leading.add(lock);
  }

  get leading(): readonly HeldLock[] {
    return [...this.#leading];
  }

  isLeading(name: string): boolean {
    return this.leading.some((lock) => lock.name === name && lock.held);
  }

  get running(): readonly HeldLock[] {
    return [...this.#running];
  }

  /** Resolves when all bodies have returned but these, and others that wait here: they would wait for one another. */
  othersReturned(enclosing: readonly HeldLock[]): Promise<void> {
    const deferred = new Deferred<void>();
    this.#closeWaiters = [...this.#closeWaiters, { enclosing, deferred }];
    this.#notifyCloseWaiters();
    return deferred.promise;
  }

  #notifyCloseWaiters(): void {
    if (this.#closeWaiters.length === 0) return;
    const waiting = new Set(this.#closeWaiters.flatMap(({ enclosing }) => enclosing));
    if (!this.running.every((lock) => waiting.has(lock))) return;
    for (const { deferred } of this.#closeWaiters) deferred.resolve();
    this.#closeWaiters = [];
  }
}

/**
 * Returns the loss behind an error. Timers, requests and processes that were given `lock.signal` fail with an error
 * that says "aborted", and at best has the loss as its cause. `loss` is that of the lock under which the error was
 * thrown.
 */
function lossBehind(error: unknown, loss: LockLost | undefined): LockLost | undefined {
  if (error instanceof LockLost) return error;
  if (!(error instanceof Error) || !ABORTED.has(error.name)) return undefined;
  return error.cause instanceof LockLost ? error.cause : loss;
}

const MIN_PRUNE_SIZE = 64;

/**
 * The locks whose `signal` the body of a `once` may be following. If `close()` aborts one of them, the body may return
 * with its work half done while its own lock is still held, and the job must not be recorded.
 */
class JobSignals {
  readonly #own: Hold;
  readonly #holds = new Set<SignalSource>();
  #pruneSize = MIN_PRUNE_SIZE;

  constructor(own: Hold) {
    this.#own = own;
    this.add(own);
  }

  add(hold: SignalSource): void {
    this.#holds.add(hold);
    if (this.#holds.size < this.#pruneSize) return;
    // A long job may take any number of locks, one after another.
    for (const each of this.#holds) if (each.isOver && !each.isInterrupted) this.#holds.delete(each);
    this.#pruneSize = Math.max(MIN_PRUNE_SIZE, 2 * this.#holds.size);
  }

  /** The error for a job that `close()` has interrupted; otherwise undefined. */
  get interruption(): LockLost | undefined {
    for (const hold of this.#holds) if (hold.isInterrupted) return this.#own.closedLoss();
    return undefined;
  }
}
