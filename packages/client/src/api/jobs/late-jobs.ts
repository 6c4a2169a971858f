import { type AbortTarget, offAbort, onAbort } from '../../errors/abort-relay.ts';
import { Deferred } from '../../errors/deferred.ts';
import type { Hold } from '../../locks/hold.ts';
import type { HeldLock } from '../held-lock.ts';

/**
 * Lets `close({ drain })` stop a batch between two items. A late job has started during the drain, inside a lock whose
 * signal was read. If that signal aborted while the job runs, the job could not be recorded, and would run again.
 *
 * The overtime lasts for at most the margin: `drain` or half of `releaseTimeout`, whichever is less.
 * 1. When `drain` ends, `close()` checks for running `once` and `cronJob` jobs that started during the drain, inside a
 *    lock whose signal was read. If there are none, the signals abort at once.
 * 2. Otherwise no signal aborts until those jobs have ended, or the margin is over.
 * 3. Meanwhile, the client starts no other job, unless it is nested in one of them. A new job waits, whatever its
 *    `wait`, but its `signal` option ends that wait. Afterwards, it rejects with `LOCKD_LOST` if an enclosing lock's
 *    signal was read. Otherwise it requests its lock.
 * 4. A job that has requested its lock earlier, and gets it meanwhile, releases it and waits in the same way. It loses
 *    its place in the queue, so the order of waiting jobs can change. That grant starts its `minHold`.
 * 5. A tick that throws meanwhile counts as interrupted, so another instance repeats it. So does a tick that reaches
 *    its `maxHold`, which also ends the margin.
 */
export class LateJobs {
  /** The running jobs that started during the drain, with the locks around each. In the overtime, only late ones. */
  readonly #running = new Map<HeldLock, readonly Hold[]>();
  #isDraining = false;
  #overtime: { readonly ended: Deferred<void>; readonly onIdle: () => void } | undefined;

  beginDrain(): void {
    this.#isDraining = true;
  }

  started(lock: HeldLock, outer: readonly Hold[]): void {
    if (this.#isDraining) this.#running.set(lock, outer);
  }

  ended(lock: HeldLock): void {
    if (this.#isDraining && this.#running.delete(lock) && this.#running.size === 0) this.#overtime?.onIdle();
  }

  /** Returns whether late jobs are running. If so, the overtime begins, and the end of the last one calls `onIdle`. */
  beginOvertime(onIdle: () => void): boolean {
    for (const [lock, outer] of this.#running)
      if (!outer.some((hold) => hold.isSignalGiven)) this.#running.delete(lock);
    if (this.#running.size === 0) return false;
    this.#overtime = { ended: new Deferred<void>(), onIdle };
    return true;
  }

  /**
   * Whether a new job must wait for the end of the overtime. It must not reject instead, because a loop that catches
   * each error would skip its items.
   */
  delays(enclosing: readonly HeldLock[]): boolean {
    return this.#overtime !== undefined && !enclosing.some((lock) => this.#running.has(lock));
  }

  /** Resolves when the overtime is over. Rejects with the reason of `signal` as soon as that aborts. */
  async afterOvertime(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted !== true) {
      const aborted = new Deferred<void>();
      const target: AbortTarget = { onAbort: aborted.resolve };
      if (signal !== undefined) onAbort(signal, target);
      await Promise.race([this.#overtime?.ended.promise, aborted.promise]);
      offAbort(signal, target);
    }
    if (signal?.aborted === true) throw signal.reason;
  }

  /** Ends the drain, and its overtime. */
  endDrain(): void {
    this.#overtime?.ended.resolve();
    this.#overtime = undefined;
    this.#isDraining = false;
    this.#running.clear();
  }
}
