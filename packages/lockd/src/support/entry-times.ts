/** A lock that is held or awaited for longer than this counts as long in the history and statistics. */
export const LONG_MS = 1000;

/** Number of samples (pairs of log index and time) that are added before old samples are thinned out again. */
const MARKS_PER_THINNING = 2048;
/** Maximum number of index ranges with exact times. Entries in older ranges count as inexact. */
const MAX_EXACT_RANGES = 32;

/**
 * Records when this node applied each log entry, on its monotonic clock. Holders and waiters store a log index, so
 * their ages can be computed without a timestamp of their own. An age is too high by at most 2 %, and from a minute on
 * by at most a second or 0.1 %. Memory use grows with the logarithm of the uptime.
 */
export class EntryTimes {
  /** Whether entries are applied as they commit. False while the node replays its log or catches up. */
  isLive = false;
  /** Whether `isLive` has been true since the node started. Until then, entries may be of any age. */
  hasCaughtUp = false;
  /** Time at which the latest entries were applied. */
  nowMs = 0;
  /**
   * The highest log index that counts as old: entries up to it were applied, or may have been committed, more than
   * `LONG_MS` before the latest entries.
   */
  longIndex = 0;
  /** The last index of the latest snapshot that replaced the lock table, or 0. */
  snapshotIndex = 0;
  /** The recorded samples, as parallel arrays: `#indexes[i]` is the first log index that was applied at `#times[i]`. */
  #indexes: number[] = [];
  #times: number[] = [];
  #thinAt = MARKS_PER_THINNING;
  #lastIndex = 0;
  /** Index ranges of the entries that were applied as they committed, newest first. */
  #exact: { readonly first: number; last: number }[] = [];

  /** Call this before a batch of log entries is applied. */
  onApply(firstIndex: number, lastIndex: number, nowMs: number): void {
    // An index that was already applied means that the log is being replayed, so forget all recorded times.
    if (firstIndex <= this.#lastIndex) [this.#indexes, this.#times, this.#exact, this.longIndex] = [[], [], [], 0];
    this.#lastIndex = lastIndex;
    this.nowMs = nowMs;
    if (this.isLive) this.#addExact(firstIndex, lastIndex);
    else this.longIndex = lastIndex;
    if (nowMs === this.#times.at(-1)) return;
    if (this.#times.length >= this.#thinAt) this.#thin(nowMs);
    this.#indexes.push(firstIndex);
    this.#times.push(nowMs);
    const firstRecent = lastAtMost(this.#times, nowMs - LONG_MS - 1) + 1;
    this.longIndex = Math.max(this.longIndex, (this.#indexes[firstRecent] as number) - 1);
  }

  /**
   * Call this when a snapshot has replaced the lock table. Otherwise the log entries that the snapshot covers would
   * appear as old as the last entry applied before it.
   */
  onReplaced(index: number, nowMs: number): void {
    this.isLive = false;
    this.snapshotIndex = index;
    this.onApply(Math.min(this.#lastIndex + 1, index), index, nowMs);
  }

  /**
   * Milliseconds since the log entry was applied. If `isExact` is false for the entry, it may have been committed much
   * earlier.
   */
  ageOf(index: number, nowMs: number = this.nowMs): number {
    return nowMs - (this.#times[Math.max(0, lastAtMost(this.#indexes, index))] ?? nowMs);
  }

  /**
   * Whether the entry's recorded time is close to its commit time. False if it was applied during log replay or
   * catch-up.
   */
  isExact(index: number): boolean {
    for (const range of this.#exact) if (index >= range.first) return index <= range.last;
    return false;
  }

  #addExact(first: number, last: number): void {
    const newest = this.#exact[0];
    if (newest?.last === first - 1) newest.last = last;
    else this.#exact = [{ first, last }, ...this.#exact.slice(0, MAX_EXACT_RANGES - 1)];
  }

  /**
   * Bounds memory use by dropping (log index, time) samples that are close to the previous sample. The older the
   * samples are, the larger the allowed gap.
   */
  #thin(nowMs: number): void {
    const [indexes, times] = [this.#indexes, this.#times];
    let kept = 1;
    for (let place = 1; place < times.length; place++) {
      // If this sample is dropped, all entries up to the next sample get the previous sample's time. That span is the
      // largest error, so compare it with the tolerance.
      const [timeMs, nextMs] = [times[place] as number, times[place + 1] ?? nowMs];
      const ageMs = nowMs - nextMs;
      if (nextMs - (times[kept - 1] as number) <= Math.max(Math.min(ageMs / 50, 1000), ageMs / 1000)) continue;
      indexes[kept] = indexes[place] as number;
      times[kept++] = timeMs;
    }
    indexes.length = kept;
    times.length = kept;
    this.#thinAt = kept + MARKS_PER_THINNING;
  }
}

/**
 * Returns the position of the last value that is at most `bound`, or -1. Fastest near the end, where most searches
 * stop.
 */
function lastAtMost(ascending: readonly number[], bound: number): number {
  let high = ascending.length;
  let low = high - 1;
  for (let step = 2; low >= 0 && (ascending[low] as number) > bound; step *= 2) {
    high = low;
    low = Math.max(-1, low - step);
  }
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] as number) > bound) high = middle;
    else low = middle;
  }
  return low;
}
