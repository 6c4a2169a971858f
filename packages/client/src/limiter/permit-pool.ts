import type { PermitSet } from './permit-set.ts';
import type { RateLimit } from './rate-limit.ts';

/**
 * Permit sets of one rate on one client, and the sum of the costs that they cover. The pool frees the permits that
 * those costs do not need. That is how a refund goes back to the rate, and how small costs come to share one permit.
 *
 * Invariant: each cost is covered by permits of its own set or of a newer one, which stays taken for longer. It holds
 * because a set covers its own costs when it is added, and the pool frees only permits of its oldest set, and only
 * while the remaining permits cover all costs.
 */
export class PermitPool {
  readonly rate: RateLimit;
  /** The permit sets, ordered by their grants, oldest first. */
  readonly #sets: PermitSet[] = [];
  #permits = 0;
  #cost = 0;

  constructor(rate: RateLimit) {
    this.rate = rate;
  }

  get isEmpty(): boolean {
    return this.#sets.length === 0;
  }

  /** When the `minHold` of the oldest set ends at the earliest, on the monotonic clock. The pool must not be empty. */
  get oldestEndsMs(): number {
    return grantedAfterMs(this.#sets[0] as PermitSet) + this.rate.minHoldMs;
  }

  /** Adds a granted permit set, and the cost of the calls that start on it. The set must cover that cost by itself. */
  add(set: PermitSet, cost: number): void {
    this.#sets.splice(this.#sets.findLastIndex((other) => grantedAfterMs(other) <= grantedAfterMs(set)) + 1, 0, set);
    this.#permits += set.permits;
    this.#cost += cost;
    this.subtract(0);
  }

  /** Subtracts a cost that no longer counts, and frees the oldest permits that the remaining costs do not need. */
  subtract(cost: number): void {
    this.#cost -= cost;
    for (let oldest = this.#sets[0]; oldest !== undefined; oldest = this.#sets[0]) {
      const freed = oldest.trim((permits) => this.rate.worthOf(this.#permits - permits) >= this.#cost);
      this.#permits -= freed;
      if (oldest.permits > 0) return;
      this.#sets.shift();
    }
  }

  /**
   * Releases the permit sets, which then stay taken until their `minHold` ends, and forgets the costs that they cover.
   * The caller must not subtract any of the pool's present costs afterwards.
   *
   * If the permits are worth more than the costs, the oldest set is not released, because a released set can no longer
   * be trimmed. It stays in the pool, with the cost that the other sets do not cover. When a later set has spare
   * permits, they cover that cost, and the oldest set is trimmed.
   */
  releaseUsed(): void {
    this.#releaseFrom(this.rate.worthOf(this.#permits) <= this.#cost ? 0 : 1);
  }

  /** Releases all permit sets, including the one that `releaseUsed` would keep, and forgets all costs. */
  releaseAll(): void {
    this.#releaseFrom(0);
  }

  /**
   * Moves the set that `releaseUsed` has kept, if any, and its cost to another pool. This pool must not be used again.
   */
  moveTo(other: PermitPool): void {
    for (const set of this.#sets.splice(0)) other.add(set, this.#cost);
  }

  #releaseFrom(index: number): void {
    for (const set of this.#sets.splice(index)) {
      this.#permits -= set.permits;
      this.#cost -= this.rate.worthOf(set.permits);
      set.release();
    }
    if (this.isEmpty) this.#cost = 0;
  }
}

function grantedAfterMs({ grantedAfter }: PermitSet): number {
  return grantedAfter?.monotonicMs ?? 0;
}
