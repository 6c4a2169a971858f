/**
 * Lease timing. The client counts a lease from when it sent the message that started it, and subtracts a margin, so
 * that its lease always ends before the server's (docs/protocol.md, "Counting leases").
 */
import type { Instant } from './clock.ts';

/** Share of a lease that the client's event loop may take to notice the end. */
const MARGIN = 0.02;
const MARGIN_MS = 100;
/** A leader without grace (see `withGrace`) ends leases earlier, by this factor. */
const WITHOUT_GRACE = 6 / 7;

/** Shorter leases would leave nothing after the margin. */
export const MIN_LEASE_MS = 250;

/**
 * Returns how long a lease of `leaseMs` may be relied on, counted from the sending of the message that started it.
 * `hasGrace` says whether every member that may lead ends leases only after one sixth more than their length.
 */
export function usableMs(leaseMs: number, hasGrace: boolean): number {
  return (hasGrace ? leaseMs : leaseMs * WITHOUT_GRACE) * (1 - MARGIN) - MARGIN_MS;
}

/**
 * The larger of the times that the two clocks show. The monotonic clock stands still while the host is suspended. If
 * the wall clock is set forward, a lease only ends early.
 */
export function elapsedMs(since: Instant, now: Instant): number {
  return Math.max(now.monotonicMs - since.monotonicMs, now.wallMs - since.wallMs);
}

export function laterOf(a: Instant, b: Instant | undefined): Instant {
  return b !== undefined && b.monotonicMs > a.monotonicMs ? b : a;
}
