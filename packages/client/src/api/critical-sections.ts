import { Deferred } from '../errors/deferred.ts';
import { LockLost } from '../errors/errors.ts';
import type { RequestHost } from '../locks/request-host.ts';
import { ChurnMap } from '../session/churn-map.ts';
import { HeldLock, type LockBody } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';
import { Jobs } from './jobs.ts';

/** Names of the errors that the platform and common libraries throw for an aborted signal. */
const ABORTED: ReadonlySet<string> = new Set(['AbortError', 'CanceledError']);

/** Tracks the bodies that run under one client's locks. Each is identified by its lock. */
export class CriticalSections {
  /** Called when a body has returned and its lock is released. */
  onEnd: () => void = () => {};
  readonly jobs: Jobs;
  readonly #holding: HoldingContext;
  readonly #host: RequestHost;
  readonly #awaitsRelease: boolean;
  readonly #running = new ChurnMap<HeldLock, HeldLock>();
  readonly #leading = new Set<HeldLock>();
  /** The running bodies from which `close()` was called, and the promise that those calls wait for. */
  #closers: { readonly locks: Set<HeldLock>; readonly done: Deferred<void> } | undefined;

  constructor(holding: HoldingContext, host: RequestHost, awaitsRelease: boolean) {
    this.jobs = new Jobs(holding);
    this.#holding = holding;
    this.#host = host;
    this.#awaitsRelease = awaitsRelease;
  }

  get size(): number {
    return this.#running.size;
  }

  /** Whether the current call comes from a running body. Without async context tracking, true while any body runs. */
  get isInside(): boolean {
    if (this.#running.size === 0) return false;
    return !this.#holding.isKnown || this.enclosing().length > 0;
  }

  /** Like `isInside`, but false in the body of an elected leader, which `close()` asks to stop without draining. */
  get mayDrain(): boolean {
    if (!this.#holding.isKnown) return this.#running.size > this.#leading.size;
    const enclosing = this.enclosing();
    return enclosing.length > 0 && !enclosing.some((lock) => this.#leading.has(lock));
  }

  /** The running bodies that enclose the current call, if the runtime tracks async context. */
  enclosing(): readonly HeldLock[] {
    return this.#holding.enclosing().filter((lock) => this.#running.get(lock) !== undefined);
  }

  /**
   * Runs `body` under the lock that `acquired` resolves with, and releases it. Settles like `body`, but rejects with a
   * `LockLost` if the lock was lost meanwhile. Unless `awaitsRelease`, it settles before the release is sent.
   *
   * This is the path of `withLock`. It is one function, because async context tracking makes every promise expensive.
   */
  async run<Value>(
    acquired: Promise<HeldLock>,
    body: LockBody<Value>,
    awaitsRelease: boolean = this.#awaitsRelease,
  ): Promise<Value> {
    const lock = await acquired;
    const hold = HeldLock.holdOf(lock);
    let value: Value;
    try {
      value = await this.#start(lock, body, true);
      // Part of the body ran without the lock.
      const loss = hold.loss();
      if (loss !== undefined) throw loss;
    } catch (error) {
      if (awaitsRelease || hold.loss() !== undefined) return await this.#fail(lock, error);
      this.#endInBackground(lock);
      throw lossBehind(error, undefined) ?? error;
    }
    if (!awaitsRelease) {
      this.#endInBackground(lock);
      return value;
    }
    await HeldLock.dispose(lock);
    this.#end(lock);
    // The loss may have been reported only after the release was sent.
    if (hold.lossWhileHeld !== undefined) throw hold.lossWhileHeld;
    return value;
  }

  /** Runs `action` under the lock, then releases it. Nested requests do not declare the lock to the server. */
  async execute<Value>(lock: HeldLock, action: () => Value | PromiseLike<Value>): Promise<Value> {
    try {
      return await this.#start(lock, () => action(), false);
    } finally {
      await HeldLock.dispose(lock);
      this.#end(lock);
    }
  }

  /** Settles like `action`, after the release. */
  async within<Value>(lock: HeldLock, action: () => Promise<Value>): Promise<Value> {
    let value: Value;
    try {
      value = await this.#start(lock, action, true);
    } catch (error) {
      return await this.#fail(lock, error);
    }
    await HeldLock.dispose(lock);
    this.#end(lock);
    return value;
  }

  /** Calls `body`, or throws the loss of its lock. If `isDeclared`, nested requests declare the lock to the server. */
  #start<Value>(lock: HeldLock, body: LockBody<Value>, isDeclared: boolean): Promise<Value> {
    const hold = HeldLock.holdOf(lock);
    // The client may have been closed just as the lock was granted.
    const loss = hold.loss();
    if (loss !== undefined) throw loss;
    this.jobs.use(hold);
    hold.hasBody = true;
    this.#running.set(lock, lock);
    // Query builders do their work in `then`, which must run in the body's async context too.
    return this.#holding.run(lock, () => Promise.resolve(body(lock)), isDeclared, HeldLock.hasBody);
  }

  /** Releases the lock of a body that has thrown `error`. Rejects with the error for its caller. */
  async #fail(lock: HeldLock, error: unknown): Promise<never> {
    const loss = await HeldLock.dispose(lock);
    this.#end(lock);
    const cause = lossBehind(error, loss);
    // The caller gets the body's error, so report the loss separately.
    if (cause === undefined) this.#reportLoss(loss);
    throw cause ?? error;
  }

  #endInBackground(lock: HeldLock): void {
    void HeldLock.dispose(lock, true).then(this.#reportLoss);
    this.#end(lock);
  }

  readonly #reportLoss = (loss: LockLost | undefined): void => {
    // `close()` reports its own losses.
    if (loss !== undefined && loss.reason !== 'client-closed') this.#host.reportReleaseError(loss);
  };

  /** Called when the body has returned, and its lock is released or being released in the background. */
  #end(lock: HeldLock): void {
    if (!this.#running.delete(lock)) return;
    HeldLock.holdOf(lock).hasBody = false;
    if (this.#leading.size > 0) this.#leading.delete(lock);
    this.#closers?.locks.delete(lock);
    this.#notifyClosers();
    this.onEnd();
  }

  /** Marks the body under this lock as the leader of an election. */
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
   * Resolves when all bodies have returned, except `enclosing` and others that wait here. Waiting for those would
   * deadlock.
   */
  othersReturned(enclosing: readonly HeldLock[]): Promise<void> {
    this.#closers ??= { locks: new Set(), done: new Deferred<void>() };
    const { locks, done } = this.#closers;
    for (const lock of enclosing) if (HeldLock.hasBody(lock)) locks.add(lock);
    this.#notifyClosers();
    return done.promise;
  }

  #notifyClosers(): void {
    if (this.#closers?.locks.size !== this.#running.size) return;
    this.#closers.done.resolve();
    this.#closers = undefined;
  }
}

/**
 * Returns the loss that caused an error, if any. APIs that were given `lock.signal` throw an abort error, which may
 * have the loss as its cause. `loss` is the loss of the lock under which the error was thrown.
 */
function lossBehind(error: unknown, loss: LockLost | undefined): LockLost | undefined {
  if (error instanceof LockLost) return error;
  if (!(error instanceof Error) || !ABORTED.has(error.name)) return undefined;
  return error.cause instanceof LockLost ? error.cause : loss;
}
