import type { PermitSet } from './permit-set.ts';
import type { RateLimit } from './rate-limit.ts';

/**
 * Permit sets of one rate on one client, and the sum of the costs that they cover. The pool cancels the permits that
 * the costs do not need. This gives refunds back to the rate, and lets several small costs share one permit.
 *
 * Invariant: each cost is covered by its own set, or by a newer set, which stays taken for longer. A set covers its own
 * costs when it is added. After that, the pool cancels only permits of its oldest set, and only while the remaining
 * permits cover all costs.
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

  /**
   * The earliest time at which the oldest set's `minHold` can end, on the monotonic clock. The pool must not be empty.
   */
  get oldestEndsMs(): number {
    return grantedAfterMs(this.#sets[0] as PermitSet) + this.rate.minHoldMs;
  }

  /**
   * Adds a granted permit set, and the total `cost` of the calls that start on the set. The set alone must cover
   * `cost`.
   */
  add(set: PermitSet, cost: number): void {
    this.#sets.splice(this.#sets.findLastIndex((other) => grantedAfterMs(other) <= grantedAfterMs(set)) + 1, 0, set);
    this.#permits += set.permits;
    this.#cost += cost;
    this.subtract(0);
  }

  /** Subtracts a cost that no longer counts, and cancels the oldest permits that the remaining costs do not need. */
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
   * Releases the permit sets, and forgets the costs that they cover. The permits stay taken until their `minHold` ends.
   * The caller must not subtract any of the pool's present costs afterwards.
   *
   * If the permits are worth more than the costs, the pool keeps its oldest set, because released chunks can no longer
   * be cancelled. The pool also keeps the cost that the released sets do not cover. Spare permits of a later set can
   * then cover the kept cost, so that the kept set's chunks can be cancelled.
   */
  releaseUsed(): void {
    this.#releaseFrom(this.rate.worthOf(this.#permits) <= this.#cost ? 0 : 1);
  }

  /** Releases all permit sets, including the set that `releaseUsed` would keep, and forgets all costs. */
  releaseAll(): void {
    this.#releaseFrom(0);
  }

  /**
   * If `releaseUsed` has kept a set, moves the set and the remaining cost to the `other` pool. This pool must not be
   * used again.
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
