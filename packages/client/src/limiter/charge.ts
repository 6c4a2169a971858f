import type { Instant } from '../time/clock.ts';
import type { Block } from './block.ts';
import type { Ledger, Page } from './ledger.ts';
import type { Quota } from './quota.ts';

/** What one call has taken of one rate. It counts until a period after the call's request has arrived. */
export class Charge {
  readonly #quota: Quota;
  /** A time before the grant of its block. The pool may replace that block, but only by later ones. */
  readonly #since: Instant;
  readonly #ledger: Ledger;
  /** Undefined once the cost has expired, or is left to the leader. */
  #page: Page | undefined;
  #cost: number;
  /** On the monotonic clock. */
  #arrivesByMs = 0;
  #cancelTimer: (() => void) | undefined;

  private constructor(ledger: Ledger, page: Page, since: Instant, cost: number) {
    this.#ledger = ledger;
    this.#page = page;
    this.#quota = page.pool.quota;
    this.#since = since;
    this.#cost = cost;
  }

  /** Returns a charge for each cost that the block covers. Each is discarded, or it begins and ends. */
  static allOf(ledger: Ledger, block: Block, costs: readonly number[]): Charge[] {
    const since = block.since as Instant;
    const page = ledger.open(block, costs);
    return costs.map((cost) => new Charge(ledger, page, since, cost));
  }

  isFresh(now: Instant): boolean {
    return this.#quota.isFresh(this.#since, now);
  }

  discard(): void {
    this.#page?.pool.free(this.#cost);
    this.#close();
  }

  begin(nowMs: number): void {
    const { marginMs, isLeftToLeader, key } = this.#quota;
    // The cancel of a block and the next grant take a commit, which is a part of the margin.
    this.#arrivesByMs = nowMs + marginMs - Math.min(this.#ledger.commitMs, marginMs / 4);
    if (!isLeftToLeader) this.#expireIn(this.#arrivesByMs - nowMs);
    // The cost is final, and the cluster can tell a refused caller when a released permit ends.
    else if (key === undefined) this.#close();
  }

  /** `cost` is what the call has really taken. */
  end(nowMs: number, cost: number): void {
    if (cost < this.#cost) this.#page?.pool.free(this.#cost - cost);
    this.#cost = Math.min(this.#cost, cost);
    if (this.#quota.isLeftToLeader) this.#close();
    // The request has arrived when the call ends, so the period counts from then, unless the call is slow.
    else if (nowMs < this.#arrivesByMs) this.#expireIn(0);
  }

  #expireIn(travelMs: number): void {
    this.#cancelTimer?.();
    const ms = travelMs + this.#quota.perMs;
    this.#cancelTimer = this.#ledger.timers.lastingAlarmIn(ms, () => this.discard(), false);
  }

  #close(): void {
    if (this.#page !== undefined) this.#ledger.close(this.#page);
    this.#page = undefined;
  }
}
