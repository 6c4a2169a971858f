/** Holds and waits count as long after this time. */
export const LONG_MS = 1000;

/** Marks that are added between two thinnings. */
const MARKS_PER_THINNING = 2048;
/** Older ranges of exact entries are forgotten, so their times count as inexact. */
const MAX_EXACT_RANGES = 32;

/**
 * When this node applied each log entry, on its monotonic clock. Grants and waits know their entry's index, so their
 * ages need no clock reading and no memory of their own. An age is too high by at most 2 %. From a minute on, it is too
 * high by at most a second or 0.1 %. The number of marks grows with the logarithm of the uptime.
 */
export class EntryTimes {
  /** Whether entries are applied as they commit. False while the node replays its log or catches up. */
  isLive = false;
  /** Time at which the latest entries were applied. */
  nowMs = 0;
  /** Entries up to this index were applied more than `LONG_MS` before the latest ones, or may have committed that early. */
  longIndex = 0;
  /** The last entry of the latest snapshot that replaced the table, or 0. */
  snapshotIndex = 0;
  /** Each mark has the first index that was applied at its time. */
  #indexes: number[] = [];
  #times: number[] = [];
  #thinAt = MARKS_PER_THINNING;
  #lastIndex = 0;
  /** Ranges of entries that were applied while live, newest first. */
  #exact: { readonly first: number; last: number }[] = [];

  /** Call this before a run of entries is applied. */
  onApply(firstIndex: number, lastIndex: number, nowMs: number): void {
    // The log is applied again from its beginning.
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

  /** Call this when a snapshot has replaced the table. Otherwise its entries would get the time of the last entry before them. */
  onReplaced(index: number, nowMs: number): void {
    this.isLive = false;
    this.snapshotIndex = index;
    this.onApply(Math.min(this.#lastIndex + 1, index), index, nowMs);
  }

  /** Milliseconds since the entry was applied. Unless it `isExact`, the entry may have committed much earlier. */
  ageOf(index: number, nowMs: number = this.nowMs): number {
    return nowMs - (this.#times[Math.max(0, lastAtMost(this.#indexes, index))] ?? nowMs);
  }

  /** Whether the entry was applied while this node was live. */
  isExact(index: number): boolean {
    for (const range of this.#exact) if (index >= range.first) return index <= range.last;
    return false;
  }

  #addExact(first: number, last: number): void {
    const newest = this.#exact[0];
    if (newest?.last === first - 1) newest.last = last;
    else this.#exact = [{ first, last }, ...this.#exact.slice(0, MAX_EXACT_RANGES - 1)];
  }

  /** Removes marks that are close to the one before, compared with their age. */
  #thin(nowMs: number): void {
    const [indexes, times] = [this.#indexes, this.#times];
    let kept = 1;
    for (let place = 1; place < times.length; place++) {
      // The entries of a removed mark, and of those that it has absorbed, are all earlier than the next mark.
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

/** Returns the position of the last value that is at most `bound`, or -1. Fastest near the end, where most searches stop. */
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
