/**
 * Lease timing. The client counts a lease from when it sent the message that started it, and subtracts a margin, so
 * that its lease always ends before the server's (PROTOCOL.md, "Lease timing").
 */
import type { Instant } from './clock.ts';

/** The shortest lease that a lock may have. A shorter one would be used up by the client's safety margin. */
export const MIN_LEASE_MS = 250;

/**
 * Returns the elapsed time by the monotonic clock or the wall clock, whichever is larger. The monotonic clock stops
 * while the host is suspended. A forward jump of the wall clock is safe, because it only ends a lease early.
 */
export function elapsedMs(since: Instant, now: Instant): number {
  return Math.max(now.monotonicMs - since.monotonicMs, now.wallMs - since.wallMs);
}

export function laterOf(a: Instant, b: Instant | undefined): Instant {
  return b !== undefined && b.monotonicMs > a.monotonicMs ? b : a;
}
