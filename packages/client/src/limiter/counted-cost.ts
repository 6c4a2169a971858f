import type { Instant } from '../time/clock.ts';
import type { LimiterContext } from './context.ts';
import type { PermitSet } from './permit-set.ts';
import type { PoolRef } from './pool-registry.ts';
import type { RateLimit } from './rate-limit.ts';

/**
 * The cost of one call for one rate, while a permit pool counts it. Once the call has started, its real cost, up to the
 * estimate, stays covered for at least a period: in the pool until a timer subtracts it, or by permits that the pool
 * has released.
 *
 * The owner calls either `discard`, or `begin` and then `end`.
 */
export class CountedCost {
  readonly #context: LimiterContext;
  readonly #rate: RateLimit;
  /**
   * The `grantedAfter` of the call's permit set. The pool may cover the cost with other sets, but only with newer ones.
   */
  readonly #grantedAfter: Instant;
  /** The pool that counts the cost. Undefined once the cost is discarded, has expired, or is left to its `minHold`. */
  #ref: PoolRef | undefined;
  #cost: number;
  /** The latest time at which the call's request is assumed to reach the provider, on the monotonic clock. */
  #arrivesByMs = 0;
  #cancelTimer: (() => void) | undefined;

  private constructor(context: LimiterContext, ref: PoolRef, grantedAfter: Instant, cost: number) {
    this.#context = context;
    this.#ref = ref;
    this.#rate = ref.pool.rate;
    this.#grantedAfter = grantedAfter;
    this.#cost = cost;
  }

  /**
   * Adds a granted permit set to its rate's pool, and returns an object for each of the `costs` that the set covers.
   */
  static addAll(context: LimiterContext, set: PermitSet, costs: readonly number[]): CountedCost[] {
    const grantedAfter = set.grantedAfter as Instant;
    const ref = context.pools.add(set, costs);
    return costs.map((cost) => new CountedCost(context, ref, grantedAfter, cost));
  }

  isFresh(now: Instant): boolean {
    return this.#rate.isFresh(this.#grantedAfter, now);
  }

  /** Subtracts the whole cost from the pool, because the call will not start, or because its period is over. */
  discard(): void {
    this.#ref?.pool.subtract(this.#cost);
    this.#unref();
  }

  /** Called as the call's function starts. */
  begin(nowMs: number): void {
    const { marginMs, isTimedByLeader, key } = this.#rate;
    // Freeing permits takes a commit, and that time is part of the margin. So the timer that expires the cost can fire
    // that much earlier.
    this.#arrivesByMs = nowMs + marginMs - Math.min(this.#context.fastestCommitMs, marginMs / 4);
    if (!isTimedByLeader) this.#expireAfter(this.#arrivesByMs - nowMs);
    // The leader times this rate, and the option `rate` has no refunds, so the pool need not wait for the call's end.
    // Once the pool has released the permits, the cluster can report to refused callers when they become free.
    else if (key === undefined) this.#unref();
  }

  /** Called when the call's function has ended. Refunds the part of the estimate that is above `realCost`. */
  end(nowMs: number, realCost: number): void {
    if (realCost < this.#cost) this.#ref?.pool.subtract(this.#cost - realCost);
    this.#cost = Math.min(this.#cost, realCost);
    if (this.#rate.isTimedByLeader) this.#unref();
    // A function that has ended has had its response, so its request has arrived, and the rest of the margin is not
    // needed.
    else if (nowMs < this.#arrivesByMs) this.#expireAfter(0);
  }

  /** Sets the timer that subtracts the cost a period after the request's arrival, which is `travelMs` from now. */
  #expireAfter(travelMs: number): void {
    this.#cancelTimer?.();
    const ms = travelMs + this.#rate.perMs;
    this.#cancelTimer = this.#context.parts.core.timers.lastingAlarmIn(ms, () => this.discard(), false);
  }

  #unref(): void {
    if (this.#ref !== undefined) this.#context.pools.unref(this.#ref);
    this.#ref = undefined;
  }
}
