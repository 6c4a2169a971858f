import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';
import type { LimiterContext } from './context.ts';
import type { CountedCost } from './counted-cost.ts';
import { countExcess } from './excess.ts';
import { FRESH_MS, type RateLimit } from './rate-limit.ts';

/** An approved call's cost for one rate. */
interface ApprovedCost {
  readonly rate: RateLimit;
  /** The amount that the rate counts for the call: first the estimate, and later the real cost. */
  amount: number;
  /**
   * The call's cost in the rate's pool. Undefined after `end`, or if the call's batch needed no permits of the rate.
   */
  counted: CountedCost | undefined;
}

/**
 * The permission to start one call: permits cover the call's estimate for every rate, and the limiter was not paused.
 * Call `begin` and then `end` if the call starts, and `discard` if it does not.
 */
export class RateApproval {
  readonly #context: LimiterContext;
  readonly #costs: readonly ApprovedCost[];
  readonly #approvedAt: Instant;

  constructor(context: LimiterContext, costs: readonly ApprovedCost[]) {
    this.#context = context;
    this.#costs = costs;
    this.#approvedAt = this.#now;
  }

  get #now(): Instant {
    return this.#context.parts.core.timers.now();
  }

  /** Whether the call may start now: its permits are fresh, and the check for a pause is recent. */
  get isFresh(): boolean {
    const now = this.#now;
    return (
      elapsedMs(this.#approvedAt, now) <= FRESH_MS && this.#costs.every(({ counted }) => counted?.isFresh(now) ?? true)
    );
  }

  /** Gives the estimates back to the rates, because the call will not start on this approval. */
  discard(): void {
    for (const { counted } of this.#costs) counted?.discard();
  }

  /** Called as the call's function starts. */
  begin(): void {
    const nowMs = this.#now.monotonicMs;
    for (const { counted } of this.#costs) counted?.begin(nowMs);
  }

  /**
   * Reports the call's real cost for each rate. `end` is called when the function ends, and again for each later
   * `setCost`. Only the first call of `end` refunds a cost below the estimate. Every call of `end` counts a cost above
   * the counted amount as an excess. A real cost is capped at the rate's `count`.
   *
   * If there is an excess, returns a promise that resolves once the excess's acquire is granted or queued, or has
   * failed or timed out. `run` awaits the promise, so that the excess is counted even if the process exits right after
   * `run`.
   */
  end(realCosts: readonly number[]): Promise<unknown> | undefined {
    const nowMs = this.#now.monotonicMs;
    const excesses = this.#costs.flatMap((approved, at) => {
      const { rate, counted } = approved;
      const cost = Math.min(realCosts[at] as number, rate.count);
      const excess = cost - approved.amount;
      counted?.end(nowMs, cost);
      if (excess > 0 || counted !== undefined) approved.amount = cost;
      approved.counted = undefined;
      return excess > 0 ? [countExcess(this.#context, rate, excess)] : [];
    });
    return excesses.length === 0 ? undefined : Promise.all(excesses);
  }
}
