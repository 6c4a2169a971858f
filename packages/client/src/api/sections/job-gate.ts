import { type AbortTarget, offAbort, onAbort } from '../../errors/abort-relay.ts';
import { Deferred } from '../../errors/deferred.ts';
import type { Hold } from '../../locks/hold.ts';
import type { HeldLock } from '../held-lock.ts';

interface Closure {
  readonly opened: Deferred<void>;
  readonly onIdle: () => void;
  /** Those of the running jobs that began before the gate closed. */
  readonly earlier: Set<HeldLock>;
}

/**
 * Lets `close()` abort signals between two jobs. A job cannot be recorded if it runs inside a lock whose signal was read
 * and aborts, so it would run again. The abort therefore waits for such jobs. Meanwhile the gate is closed, and delays
 * new jobs, unless they are nested in a running one.
 *
 * Each term has a gate, which closes when the drain begins, or its item is reassigned. The client has one for the jobs that start
 * during the drain, which closes for the overtime.
 */
export class JobGate {
  /** The running jobs, with the locks around each. */
  readonly #running = new Map<HeldLock, readonly Hold[]>();
  #closure: Closure | undefined;

  get isClosed(): boolean {
    return this.#closure !== undefined;
  }

  started(job: HeldLock, outer: readonly Hold[]): void {
    this.#running.set(job, outer);
  }

  ended(job: HeldLock): void {
    this.#closure?.earlier.delete(job);
    if (this.#running.delete(job) && this.#running.size === 0) this.#closure?.onIdle();
  }

  /** Closes the gate if a running job needs that, and returns whether it has. The last of them then calls `onIdle`. */
  close(onIdle: () => void, isAtRisk: (outer: readonly Hold[]) => boolean = () => true): boolean {
    for (const [job, outer] of this.#running) if (!isAtRisk(outer)) this.#running.delete(job);
    const opened = this.#closure?.opened ?? new Deferred<void>();
    if (this.#running.size > 0) this.#closure = { opened, onIdle, earlier: new Set(this.#running.keys()) };
    return this.isClosed;
  }

  open(): void {
    this.#closure?.opened.resolve();
    this.#closure = undefined;
  }

  /**
   * Whether a new job must wait. It must not reject instead, because a loop that catches errors would skip its items.
   * If its enclosing locks are unknown, it may be nested in any earlier job.
   */
  delays(enclosing: readonly HeldLock[] | undefined): boolean {
    if (this.#closure === undefined) return false;
    if (enclosing === undefined) return this.#closure.earlier.size === 0;
    return !enclosing.some((lock) => this.#running.has(lock));
  }

  /** Resolves when the gate is open. Rejects with the reason of `signal` as soon as that aborts. */
  async opened(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted !== true) {
      const aborted = new Deferred<void>();
      const target: AbortTarget = { onAbort: aborted.resolve };
      if (signal !== undefined) onAbort(signal, target);
      await Promise.race([this.#closure?.opened.promise, aborted.promise]);
      offAbort(signal, target);
    }
    if (signal?.aborted === true) throw signal.reason;
  }
}
