import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';
import type { LimiterContext } from './context.ts';
import type { CountedCost } from './counted-cost.ts';
import { countExcess } from './excess.ts';
import { FRESH_MS, type RateLimit } from './rate-limit.ts';

/** What an approved call takes of one rate. */
interface ApprovedCost {
  readonly rate: RateLimit;
  /** The amount that the rate counts for the call: first its estimate, and later the cost that it has reported. */
  amount: number;
  /** The call's cost in the rate's pool. Undefined if its batch took no permits of the rate, and after `end`. */
  counted: CountedCost | undefined;
}

/**
 * The permission of all rates to start one call: permits cover its estimates, and the limiter was not paused. The owner
 * calls either `discard`, or `begin` and then `end`.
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
   * Compares the function's real cost for each rate with the amount that is counted. It runs when the function has
   * ended, and again at each later `setCost`. A lower cost is refunded, but only the first time. A higher cost, up to
   * the whole rate, is counted as an excess each time.
   *
   * If there is an excess, the returned promise resolves once the cluster has received it, or that request has failed or
   * timed out. `run` awaits that promise, so that a process which exits right after `run` does not lose the excess.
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
