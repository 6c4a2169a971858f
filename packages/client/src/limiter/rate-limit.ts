import { LIMITS, type Rate } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';

/**
 * How old a grant of permits may be when a call starts. An older one must be renewed first. Rates with a longer period
 * allow older grants: see `RateLimit.freshMs`. A read of the pause, and an approval, are each used for this long too.
 */
export const FRESH_MS = 1000;
const MAX_FRESH_MS = 5000;
/**
 * The longest period whose `freshMs` is `FRESH_MS`, and whose margin is a tenth of the period. A longer period can
 * afford a larger `freshMs`, and has `FIXED_MARGIN_MS`.
 */
const MAX_BRIEF_PERIOD_MS = 30_000;
const FIXED_MARGIN_MS = 1000;
/**
 * A named rate with a longer period than this is timed by the leader (see `isTimedByLeader`). The leader frees permits
 * a few seconds later than the client would, and that loss is small only in a long period. For the option `rate`, the
 * threshold is `MAX_BRIEF_PERIOD_MS`.
 */
const MAX_CLIENT_TIMED_PERIOD_MS = 300_000;
/** These two set `maxRequestedCost`: what the rate allows in 100 ms, but at least 2% of the rate. */
const REQUESTED_AHEAD_MS = 100;
const MIN_REQUESTED_FRACTION = 0.02;
/**
 * For a named rate that is not timed by the leader, chunk sizes begin at this fraction of the semaphore's permits,
 * instead of at one permit. That saves acquires, but makes refunds coarser.
 */
const MIN_CHUNK_FRACTION = 0.001;

interface RateLimitSpec extends Rate {
  /** The rate's name in the option `rates`. Undefined for the option `rate`, of which each call takes 1. */
  readonly key: string | undefined;
  /** The name of the rate's semaphore, with the client's prefix. */
  readonly wireName: string;
  readonly defaultCost: number | undefined;
}

/**
 * One rate of a limiter: the calls that start in any `perMs` may cost `count` together. This class has only the rate's
 * arithmetic. Its state is the semaphore `wireName` in the cluster.
 */
export class RateLimit implements RateLimitSpec {
  readonly key: string | undefined;
  readonly wireName: string;
  readonly count: number;
  readonly perMs: number;
  readonly defaultCost: number | undefined;
  /** Two rates have the same ID if they have the same semaphore, count and period, so that they can share permits. */
  readonly id: string;
  /** The limit of the semaphore: `count`, but at most 10,000. Each permit is worth a cost of `count / permits`. */
  readonly permits: number;
  /** For how long after their grant permits are fresh, which means that a call may start on them. */
  readonly freshMs: number;
  /** The time that a request may need to reach the provider. A cost counts for that much longer than the period. */
  readonly marginMs: number;
  /**
   * True for a long period: the client releases the permits once no refund can follow, and the leader frees them at the
   * end of their `minHold`. Otherwise the client holds the permits, and frees them itself when their costs have expired.
   */
  readonly isTimedByLeader: boolean;
  /**
   * The total cost for which one client requests permits at once. Further calls wait in its backlog. If the client's
   * machine vanishes, these requests can still be granted until its session expires, which wastes that much of the
   * rate.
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
   * so the permits outlast its start by the period and the margin.
   */
  get minHoldMs(): number {
    return Math.ceil(this.freshMs + this.perMs + this.marginMs);
  }

  /**
   * The most that the calls of one batch may cost together. It is at most half of `maxRequestedCost`, so that a second
   * batch can be sent while the first waits for its commit. A call that costs more gets a batch of its own.
   */
  get maxBatchCost(): number {
    return Math.min(this.maxRequestedCost / 2, this.count / 20);
  }

  /**
   * Whether a call may start `now` on permits that were granted after `grantedAfter`. False if they are not granted.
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
   * 1, 1. Cancelling some of them can then refund any amount, to within the size of the smallest chunk. A later refund
   * may be coarser, because those chunks are gone. The option `rate` has no refunds, so it needs no small chunks.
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
