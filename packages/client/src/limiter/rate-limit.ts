import { LIMITS, type Rate } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';

/**
 * How long permits are fresh if their rate has a short period (see `RateLimit.freshMs`). Also the longest time for
 * which an approval, or a read of the limiter's pause, may be used.
 */
export const FRESH_MS = 1000;
const MAX_FRESH_MS = 5000;
/**
 * Up to this period, a rate's `freshMs` is `FRESH_MS`, and its margin is a tenth of the period. Above this period,
 * `freshMs` is larger, and the margin is `FIXED_MARGIN_MS`.
 */
const MAX_BRIEF_PERIOD_MS = 30_000;
const FIXED_MARGIN_MS = 1000;
/**
 * A named rate with a longer period than this is timed by the leader (see `isTimedByLeader`). The leader frees permits
 * a few seconds later than the client would. Only in a long period does this delay waste little of the rate. For the
 * option `rate`, the threshold is `MAX_BRIEF_PERIOD_MS`.
 */
const MAX_CLIENT_TIMED_PERIOD_MS = 300_000;
/**
 * This constant and the next define `maxRequestedCost`: the cost that the rate allows in 100 ms, but at least 2% of the
 * rate.
 */
const REQUESTED_AHEAD_MS = 100;
const MIN_REQUESTED_FRACTION = 0.02;
/**
 * The size of the smallest chunk, as a fraction of the semaphore's permits, for a named rate that is not timed by the
 * leader. Compared with chunks of one permit, this saves acquires, but makes refunds coarser.
 */
const MIN_CHUNK_FRACTION = 0.001;

interface RateLimitSpec extends Rate {
  /** The rate's name in the option `rates`. Undefined for the option `rate`, for which every call costs 1. */
  readonly key: string | undefined;
  /** The name of the rate's semaphore, with the client's prefix. */
  readonly wireName: string;
  readonly defaultCost: number | undefined;
}

/**
 * One rate of a limiter: the calls that start in any window of `perMs` may cost at most `count` in total. This class
 * has only the rate's arithmetic. The rate's state is in the semaphore `wireName` in the cluster.
 */
export class RateLimit implements RateLimitSpec {
  readonly key: string | undefined;
  readonly wireName: string;
  readonly count: number;
  readonly perMs: number;
  readonly defaultCost: number | undefined;
  /**
   * Two rates have the same ID if they have the same semaphore, count and period. Rates with the same ID share a pool.
   */
  readonly id: string;
  /** The limit of the semaphore: `count`, but at most 10,000. Each permit is worth a cost of `count / permits`. */
  readonly permits: number;
  /** For how long after their grant permits are fresh, which means that a call may start on them. */
  readonly freshMs: number;
  /** The time that a request may need to reach the provider. A cost counts for the period plus this margin. */
  readonly marginMs: number;
  /**
   * True if the period is long. The client then releases the permits once no refund can follow, and the leader frees
   * them at the end of their `minHold`. Otherwise the client holds the permits, and frees them itself when their costs
   * have expired.
   */
  readonly isTimedByLeader: boolean;
  /**
   * The total estimate at which a backlog stops admitting calls. If a client's machine fails, the cluster can still
   * grant the client's queued acquires until its session expires. This bound limits how much of the rate such grants
   * waste.
   */
  readonly maxRequestedCost: number;

  constructor({ key, wireName, count, perMs, defaultCost }: RateLimitSpec) {
    const isBrief = perMs <= MAX_BRIEF_PERIOD_MS;
    this.key = key;
    this.wireName = wireName;
    this.count = count;
    this.perMs = perMs;
    this.defaultCost = defaultCost;
    this.id = `${count} ${perMs} ${wireName}`;
    this.permits = Math.min(count, LIMITS.maxRatePermits);
    this.freshMs = isBrief ? FRESH_MS : Math.min(perMs / 20, MAX_FRESH_MS);
    this.marginMs = isBrief ? perMs / 10 : FIXED_MARGIN_MS;
    this.isTimedByLeader = key === undefined ? !isBrief : perMs > MAX_CLIENT_TIMED_PERIOD_MS;
    this.maxRequestedCost = count * Math.max(REQUESTED_AHEAD_MS / perMs, MIN_REQUESTED_FRACTION);
  }

  /**
   * For how long after their grant the lock table keeps permits taken. A call starts at most `freshMs` after the grant,
   * so the permits outlast the call's start by the period and the margin.
   */
  get minHoldMs(): number {
    return Math.ceil(this.freshMs + this.perMs + this.marginMs);
  }

  /**
   * The most that the calls of one batch may cost together. The value is at most half of `maxRequestedCost`, so that a
   * second batch can be sent while the first batch waits for its commit. A call that alone exceeds the value gets a
   * batch of its own.
   */
  get maxBatchCost(): number {
    return Math.min(this.maxRequestedCost / 2, this.count / 20);
  }

  /**
   * Whether a call may start `now` on permits that were granted after `grantedAfter`. False if `grantedAfter` is
   * undefined, which means that the permits are not granted.
   */
  isFresh(grantedAfter: Instant | undefined, now: Instant): boolean {
    return grantedAfter !== undefined && elapsedMs(grantedAfter, now) <= this.freshMs;
  }

  /** Returns the smallest number of permits that cover `cost`. */
  permitsFor(cost: number): number {
    return Math.min(this.permits, Math.ceil((cost * this.permits) / this.count));
  }

  /** Returns the cost that this number of permits covers. */
  worthOf(permits: number): number {
    return (permits * this.count) / this.permits;
  }

  /**
   * Splits the permits for `cost` into chunks, and returns their sizes, largest first. Each chunk is one acquire, and
   * the lock table can only cancel an acquire as a whole. So the chunks of a named rate halve in size, as in 8, 4, 2,
   * 1, 1. Cancelling some of the chunks can then refund any amount, to within the size of the smallest chunk. A second
   * refund may be coarser, because the first refund may have cancelled the small chunks. The option `rate` has no
   * refunds, so it needs no small chunks.
   */
  chunkSizesFor(cost: number): number[] {
    const permits = this.permitsFor(cost);
    const smallestOfNamed = this.isTimedByLeader ? 1 : Math.ceil(this.permits * MIN_CHUNK_FRACTION);
    const smallest = this.key === undefined ? permits : smallestOfNamed;
    const sizes: number[] = [];
    for (let sum = 0; sum < permits; sum += sizes.at(-1) as number)
      sizes.push(Math.min(Math.max(sum, smallest), permits - sum, LIMITS.maxPermitsPerAcquire));
    return sizes.sort((a, b) => b - a);
  }
}
