import type { LockLost } from '../errors/errors.ts';
import type { Hold } from '../requests/hold.ts';
import type { SignalSource } from '../requests/request-host.ts';

const MIN_PRUNE_SIZE = 64;

/**
 * The locks whose `signal` the body of a `once` may be following. If `close()` aborts one of them, the body may return
 * with its work half done while its own lock is still held, and the job must not be recorded.
 */
export class JobSignals {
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
