/**
 * Lease timing. The client counts a lease from when it sent the message that started it, and subtracts a margin, so
 * that its lease always ends before the server's (docs/protocol.md, "Lease timing").
 */
import type { Instant } from './clock.ts';

/** Shorter leases would leave nothing after the margin. */
export const MIN_LEASE_MS = 250;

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
