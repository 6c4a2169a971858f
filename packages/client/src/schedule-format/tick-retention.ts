const WEEK_MS = 7 * 86_400_000;
const SHORTEST_MS = 120_000;

/** Returns how long a tick's records should last, given the time to the next tick. `LIMITS.maxKeepMs` also applies. */
export function tickRetentionMs(intervalMs: number): number {
  return Math.max(20 * intervalMs, Math.min(100 * intervalMs, WEEK_MS), SHORTEST_MS);
}
