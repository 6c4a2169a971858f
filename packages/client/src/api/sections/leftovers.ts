import { markExpected } from '../../errors/deferred.ts';
import { finalError, type LockdError, ofLock } from '../../errors/errors.ts';
import { uncertain } from '../../errors/outcome.ts';
import type { Hold } from '../../locks/hold.ts';
import { HeldLock } from '../held-lock.ts';
import type { HoldingContext } from '../holding.ts';
import { startedJobs } from '../section.ts';

/** The pending jobs that were called under one lock. */
interface InnerJobs {
  count: number;
  readonly hold: Hold;
  /** Set once the lock's function has thrown. */
  failedIn?: Leftovers;
}

// These are shared by all clients, because a job may run under a lock of another client.
const innerJobs = new WeakMap<Hold, InnerJobs>();
/** The jobs that have found a signal aborted, with its reason. */
const stoppedJobs = new WeakMap<HeldLock, LockdError>();

/**
 * Stops the work that a function leaves running when it throws, such as the other branches of `Promise.all`: the
 * signal of its lock then reads as aborted.
 *
 * That waits for the jobs that the function has left pending, because a job that stops halfway is repeated. A later job
 * that finds the signal aborted is not recorded, because it may have returned early.
 */
export class Leftovers {
  readonly #holding: HoldingContext;
  #pendingCount = 0;

  constructor(holding: HoldingContext) {
    this.#holding = holding;
  }

  /** Called when the function under this lock has thrown, before the release. */
  stop(hold: Hold): void {
    const inner = innerJobs.get(hold);
    if (inner === undefined || inner.count === 0) this.#abort(hold);
    else inner.failedIn = this;
  }

  #abort(hold: Hold): void {
    const earlierCount = startedJobs();
    let reason: LockdError | undefined;
    hold.abortQuietly(() => {
      // Without async context tracking, any job of the client may be the reader.
      if (!this.#holding.isKnown && this.#pendingCount > 0) return undefined;
      reason ??= thrownError(hold.spec.name);
      for (const lock of this.#holding.enclosing())
        if (HeldLock.sectionOf(lock).jobNumber > earlierCount) stoppedJobs.set(lock, reason);
      return reason;
    });
  }

  /** Calls `call`, which makes one call of `once`, of `cronJob`, or for an item of `each`. */
  whilePending<Value>(call: () => Promise<Value>): Promise<Value> {
    return this.#holding.isKnown && this.#holding.isEmpty ? call() : this.#counted(call);
  }

  async #counted<Value>(call: () => Promise<Value>): Promise<Value> {
    const around = this.#holding.enclosing().map((lock) => {
      const hold = HeldLock.holdOf(lock);
      const inner = innerJobs.get(hold) ?? { count: 0, hold };
      innerJobs.set(hold, inner);
      inner.count += 1;
      return inner;
    });
    this.#pendingCount += 1;
    try {
      return await call();
    } finally {
      this.#pendingCount -= 1;
      for (const inner of around) if (--inner.count === 0) inner.failedIn?.stop(inner.hold);
    }
  }

  /** Called after the function of such a job has returned, before the job is recorded. */
  throwIfStopped(lock: HeldLock): void {
    const reason = stoppedJobs.get(lock);
    if (reason !== undefined) throw uncertain(reason);
  }
}

function thrownError(name: string): LockdError {
  const message = `lock ${JSON.stringify(name)} was released because its function has thrown, so the work that the function has left running must stop`;
  return markExpected(ofLock(name, finalError('LOCKD_NOT_HELD', message)));
}
