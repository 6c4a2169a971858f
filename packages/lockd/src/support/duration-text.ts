/** Formats a duration for people, like `40 s`, `12 min`, `30 h` or `5 days`. */
export function durationText(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

/**
 * Formats the time from `sinceMs` to `nowMs`. The two may come from different machines, so a negative time counts as 0.
 */
export function elapsedText(sinceMs: number, nowMs: number): string {
  return durationText(Math.max(0, nowMs - sinceMs));
}

/** Like {@link durationText}, but precise below ten seconds: `40 ms`, `1.5 s`. */
export function preciseDurationText(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  return ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : durationText(ms);
}

/** Formats the duration of a disk write or a round trip, or `-` if it is unknown. */
export function latencyText(ms: number | null | undefined): string {
  if (typeof ms !== 'number') return '-';
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms < 0.1 ? '<0.1' : ms.toFixed(ms < 10 ? 1 : 0)} ms`;
}
