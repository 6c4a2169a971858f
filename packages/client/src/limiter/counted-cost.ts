import type { Instant } from '../time/clock.ts';
import type { LimiterContext } from './context.ts';
import type { PermitSet } from './permit-set.ts';
import type { PoolRef } from './pool-registry.ts';
import type { RateLimit } from './rate-limit.ts';

/**
 * The cost of one call for one rate, as the rate's pool counts it. After the call's start, permits cover the real cost,
 * up to the estimate, for at least a period. Either the pool holds the permits until a timer subtracts the cost, or the
 * pool releases them and their `minHold` keeps them taken.
 *
 * Call `begin` and then `end` if the call starts, and `discard` if it does not.
 */
export class CountedCost {
  readonly #context: LimiterContext;
  readonly #rate: RateLimit;
  /**
   * A time just before the call's permits were granted, from which their freshness counts. It stays a safe bound,
   * because the pool moves a cost only to newer permits.
   */
  readonly #grantedAfter: Instant;
  /**
   * The pool that counts the cost. Undefined once the cost is discarded or has expired. For a rate that is timed by the
   * leader, undefined once no refund can follow.
   */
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
   * Adds a granted permit set to its rate's pool. The set covers the `costs`. Returns a `CountedCost` for each cost.
   */
  static addAll(context: LimiterContext, set: PermitSet, costs: readonly number[]): CountedCost[] {
    const grantedAfter = set.grantedAfter as Instant;
    const ref = context.pools.add(set, costs);
    return costs.map((cost) => new CountedCost(context, ref, grantedAfter, cost));
  }

  isFresh(now: Instant): boolean {
    return this.#rate.isFresh(this.#grantedAfter, now);
  }

  /** Subtracts the whole cost from the pool, because the call will not start, or because the cost has expired. */
  discard(): void {
    this.#ref?.pool.subtract(this.#cost);
    this.#unref();
  }

  /** Called as the call's function starts. */
  begin(nowMs: number): void {
    const { marginMs, isTimedByLeader, key } = this.#rate;
    // A cancel frees permits only after its commit. So the timer that expires the cost can fire early by the duration
    // of a commit, and the permits still stay taken for the whole margin.
    this.#arrivesByMs = nowMs + marginMs - Math.min(this.#context.fastestCommitMs, marginMs / 4);
    if (!isTimedByLeader) this.#expireAfter(this.#arrivesByMs - nowMs);
    // The option `rate` has no refunds, so if it is timed by the leader, the pool can release the permits before the
    // call ends. They then become a reservation, whose end the cluster can report to refused calls.
    else if (key === undefined) this.#unref();
  }

  /** Called when the call's function has ended. Refunds the part of the estimate that is above `realCost`. */
  end(nowMs: number, realCost: number): void {
    if (realCost < this.#cost) this.#ref?.pool.subtract(this.#cost - realCost);
    this.#cost = Math.min(this.#cost, realCost);
    if (this.#rate.isTimedByLeader) this.#unref();
    // The function has ended, so its request has already reached the provider. The period therefore begins now, without
    // the rest of the margin.
    else if (nowMs < this.#arrivesByMs) this.#expireAfter(0);
  }

  /**
   * Sets the timer that subtracts the cost one period after the request reaches the provider. The request is assumed to
   * arrive `travelMs` from now.
   */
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
