import { ENTRY_KIND, type EntryRun, RunJoiner } from './entry-run.ts';
import { type LogIndex, type Term, ZERO_TERM } from './ids.ts';
import { invariant } from './invariant.ts';

/** The index and term of an entry. Two logs that have the same such point are equal up to it (§5.3, Log Matching). */
export interface LogPoint {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Whether a log that ends at `end` is less up to date than one that ends at `other` (§5.4.1). */
export function isOlder(end: LogPoint, other: LogPoint): boolean {
  return end.term < other.term || (end.term === other.term && end.index < other.index);
}

/**
 * After this many appended batches, the log merges them into batches of up to `JOINED_RUN_BYTES`. With one entry per
 * batch, the `EntryRun` objects would use far more memory than the entries.
 */
const LOOSE_RUNS_MAX = 256;
const JOINED_RUN_BYTES = 16 * 1024;

/**
 * The in-memory Raft log: the entries after `baseIndex`, in batches (runs). Earlier entries are compacted.
 *
 * The log also tracks how far its entries were handed to storage, and how far they are durable: `baseIndex <=
 * stableIndex <= lastIndex` and `stableIndex < unwrittenFrom <= lastIndex + 1`.
 */
export class RaftLog {
  #runs: EntryRun[] = [];
  /** Number of batches appended since the last merge of small batches. Some may have been truncated since. */
  #looseRuns = 0;
  #baseIndex: LogIndex;
  #baseTerm: Term;
  #lastIndex: LogIndex;
  #lastTerm: Term;
  #stableIndex: LogIndex;
  #unwrittenFrom: LogIndex;
  /** Indexes of the configuration entries, ascending. With this list, applying entries needs no search for them. */
  #configurationIndexes: LogIndex[] = [];

  /** Builds the log from recovered entries, all of which are durable. Skips entries at or before `base`. */
  constructor(base: LogPoint, runs: readonly EntryRun[]) {
    this.#baseIndex = base.index;
    this.#baseTerm = base.term;
    this.#lastIndex = base.index;
    this.#lastTerm = base.term;
    this.#stableIndex = base.index;
    this.#unwrittenFrom = (base.index + 1) as LogIndex;
    for (const run of runs) {
      if (run.lastIndex <= base.index) continue;
      this.append(run.firstIndex > base.index ? run : run.slice((base.index + 1) as LogIndex, run.lastIndex));
    }
    this.#stableIndex = this.#lastIndex;
    this.#unwrittenFrom = (this.#lastIndex + 1) as LogIndex;
  }

  /** Index of the last compacted entry, directly before the first entry that is kept. */
  get baseIndex(): LogIndex {
    return this.#baseIndex;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#lastTerm;
  }

  /** Everything up to this index is durable on this node. */
  get stableIndex(): LogIndex {
    return this.#stableIndex;
  }

  /** The first entry that was not handed to storage yet. */
  get unwrittenFrom(): LogIndex {
    return this.#unwrittenFrom;
  }

  get hasUnwritten(): boolean {
    return this.#unwrittenFrom <= this.#lastIndex;
  }

  /** Returns the term of the entry at `index`, or undefined if it is compacted or beyond the end of the log. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.#lastIndex) return this.#lastTerm;
    if (index === this.#baseIndex) return this.#baseTerm;
    if (index < this.#baseIndex || index > this.#lastIndex) return undefined;
    return this.#runAt(this.#position(index)).term;
  }

  hasPoint(index: LogIndex, term: Term): boolean {
    return this.termAt(index) === term;
  }

  /** Whether a log that ends at the given point is at least as up to date as this one (§5.4.1). */
  isUpToDate(index: LogIndex, term: Term): boolean {
    return term > this.#lastTerm || (term === this.#lastTerm && index >= this.#lastIndex);
  }

  /** Appends a batch of entries, which must directly follow the last entry. */
  append(run: EntryRun): void {
    invariant(
      run.firstIndex === this.#lastIndex + 1,
      () => `appended entry ${run.firstIndex} does not follow the last log index ${this.#lastIndex}`,
    );
    invariant(run.term >= this.#lastTerm, () => `term ${run.term} after ${this.#lastTerm}`);
    this.#runs.push(run);
    const { bytes, ends } = run;
    let start = run.start;
    for (let position = 0; position < ends.length; position += 1) {
      if (bytes[start] === ENTRY_KIND.configuration)
        this.#configurationIndexes.push((run.firstIndex + position) as LogIndex);
      start = ends[position] as number;
    }
    this.#lastIndex = run.lastIndex;
    this.#lastTerm = run.term;
    this.#looseRuns += 1;
    if (this.#looseRuns >= LOOSE_RUNS_MAX) this.#joinLooseRuns();
  }

  /**
   * Returns the index of the first entry in `runs` that this log lacks or has with another term. Returns undefined if
   * this log has all of them. `runs` must be in order, without gaps, and after `baseIndex`.
   */
  findConflict(runs: readonly EntryRun[]): LogIndex | undefined {
    for (const run of runs) {
      let index = run.firstIndex;
      while (index <= run.lastIndex) {
        if (index > this.#lastIndex) return index;
        const own = this.#runAt(this.#position(index));
        if (own.term !== run.term) return index;
        index = (own.lastIndex + 1) as LogIndex;
      }
    }
    return undefined;
  }

  /**
   * Drops this entry and everything after it. The dropped entries no longer count as durable, even if storage still has
   * them.
   */
  truncateFrom(index: LogIndex): void {
    invariant(index > this.#baseIndex, () => `cannot truncate at ${index}: the log starts after ${this.#baseIndex}`);
    if (index > this.#lastIndex) return;
    const position = this.#position(index);
    const run = this.#runAt(position);
    this.#runs.length = position;
    if (run.firstIndex < index) this.#runs.push(run.slice(run.firstIndex, (index - 1) as LogIndex));
    this.#lastIndex = (index - 1) as LogIndex;
    const last = this.#runs[this.#runs.length - 1];
    this.#lastTerm = last === undefined ? this.#baseTerm : last.term;
    while ((this.#configurationIndexes.at(-1) ?? 0) >= index) this.#configurationIndexes.pop();
    if (this.#stableIndex > this.#lastIndex) this.#stableIndex = this.#lastIndex;
    if (this.#unwrittenFrom > index) this.#unwrittenFrom = index;
  }

  /** Returns entries `from` to `to`, both included, sharing the buffers. Returns an empty list if `from > to`. */
  runsBetween(from: LogIndex, to: LogIndex): EntryRun[] {
    const found: EntryRun[] = [];
    if (from > to) return found;
    invariant(
      from > this.#baseIndex && to <= this.#lastIndex,
      () => `no entries ${from}..${to} in ${this.#baseIndex + 1}..${this.#lastIndex}`,
    );
    let index = from;
    for (let position = this.#position(from); index <= to; position += 1) {
      const run = this.#runAt(position);
      const last = run.lastIndex <= to ? run.lastIndex : to;
      found.push(run.slice(index, last));
      index = (last + 1) as LogIndex;
    }
    return found;
  }

  /** Returns entries from `from` on: at most `maxBytes` together, but at least one entry. The log must have `from`. */
  runsUpToBytes(from: LogIndex, maxBytes: number): EntryRun[] {
    const found: EntryRun[] = [];
    let left = maxBytes;
    let index = from;
    for (let position = this.#position(from); position < this.#runs.length; position += 1) {
      const run = this.#runAt(position);
      const start = run.startOf(index);
      const fitting = lastEndingBy(run, index, start + left);
      if (fitting === run.lastIndex) {
        found.push(run.slice(index, fitting));
        left -= run.endOf(fitting) - start;
        index = (fitting + 1) as LogIndex;
        continue;
      }
      if (fitting >= index) found.push(run.slice(index, fitting));
      else if (found.length === 0) found.push(run.slice(index, index));
      break;
    }
    return found;
  }

  /** Size in bytes of entries `from` to `to`, both included. */
  bytesBetween(from: LogIndex, to: LogIndex): number {
    if (from > to) return 0;
    let bytes = 0;
    let index = from;
    for (let position = this.#position(from); index <= to; position += 1) {
      const run = this.#runAt(position);
      const last = run.lastIndex <= to ? run.lastIndex : to;
      bytes += run.endOf(last) - run.startOf(index);
      index = (last + 1) as LogIndex;
    }
    return bytes;
  }

  /** Returns the bytes of the entry at `index`, including its kind byte. */
  entryAt(index: LogIndex): Uint8Array {
    return this.#runAt(this.#position(index)).entry(index);
  }

  /**
   * Returns the last entry at or before `index` whose term is at most `term`. Another log that has `term` at `index`
   * cannot match any entry in between, so the search skips whole terms (§5.3). The returned term is 0 if the entry is
   * compacted.
   */
  lastPointWithin(index: LogIndex, term: Term): LogPoint {
    const from = index < this.#lastIndex ? index : this.#lastIndex;
    if (from > this.#baseIndex) {
      for (let position = this.#position(from); position >= 0; position -= 1) {
        const run = this.#runAt(position);
        if (run.term <= term) return { index: run.lastIndex < from ? run.lastIndex : from, term: run.term };
      }
    }
    if (from >= this.#baseIndex && this.#baseTerm <= term) return { index: this.#baseIndex, term: this.#baseTerm };
    return { index: Math.max(0, Math.min(from, this.#baseIndex - 1)) as LogIndex, term: ZERO_TERM };
  }

  /** Records that all entries so far were handed to storage. */
  markWritten(): void {
    this.#unwrittenFrom = (this.#lastIndex + 1) as LogIndex;
  }

  /**
   * Records that the log is durable up to the entry with this index and term. Does nothing if that entry has been
   * overwritten since the write began. The write of the new entries is reported separately.
   */
  markStable(index: LogIndex, term: Term): void {
    if (index > this.#stableIndex && index < this.#unwrittenFrom && this.hasPoint(index, term))
      this.#stableIndex = index;
  }

  /** Drops entries up to `index`. They must be durable. */
  compactTo(index: LogIndex): void {
    if (index <= this.#baseIndex) return;
    invariant(index <= this.#stableIndex, () => `compaction to ${index} beyond durable ${this.#stableIndex}`);
    const position = this.#position(index);
    const run = this.#runAt(position);
    this.#baseIndex = index;
    this.#baseTerm = run.term;
    this.#runs.splice(0, run.lastIndex === index ? position + 1 : position);
    if (run.lastIndex > index) this.#runs[0] = run.slice((index + 1) as LogIndex, run.lastIndex);
    const kept = this.#configurationIndexes.findIndex((found) => found > index);
    this.#configurationIndexes.splice(0, kept === -1 ? this.#configurationIndexes.length : kept);
  }

  /**
   * Discards the whole log in favor of a snapshot that ends at `point`. Until the snapshot is installed, `stableIndex`
   * is ahead of the disk.
   */
  reset(point: LogPoint): void {
    this.#runs = [];
    this.#configurationIndexes = [];
    this.#baseIndex = point.index;
    this.#baseTerm = point.term;
    this.#lastIndex = point.index;
    this.#lastTerm = point.term;
    this.#stableIndex = point.index;
    this.#unwrittenFrom = (point.index + 1) as LogIndex;
  }

  /** The last configuration entry in `(after, upTo]`, or undefined. */
  lastConfigurationIndex(after: LogIndex, upTo: LogIndex): LogIndex | undefined {
    for (let position = this.#configurationIndexes.length - 1; position >= 0; position -= 1) {
      const index = this.#configurationIndexes[position] as LogIndex;
      if (index <= after) return undefined;
      if (index <= upTo) return index;
    }
    return undefined;
  }

  /**
   * Index of the second-to-last configuration entry, or `baseIndex` if there are fewer than two. That entry is
   * certainly committed, even if this node has not learned so: a leader appends a configuration only after it has
   * applied the previous one.
   */
  get supersededConfigurationIndex(): LogIndex {
    return this.#configurationIndexes.at(-2) ?? this.#baseIndex;
  }

  #joinLooseRuns(): void {
    const joiner = new RunJoiner(JOINED_RUN_BYTES);
    for (const run of this.#runs.splice(Math.max(0, this.#runs.length - this.#looseRuns))) joiner.add(run);
    this.#runs.push(...joiner.finish());
    this.#looseRuns = 0;
  }

  #runAt(position: number): EntryRun {
    return this.#runs[position] as EntryRun;
  }

  /** Returns the position in `#runs` of the batch that contains the entry at `index`, which must exist. */
  #position(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    // Most lookups are for the last run, or for the entry before it, whose term goes into the next append.
    if (high >= 0 && this.#runAt(high).firstIndex <= index) return high;
    if (high >= 1 && this.#runAt(high - 1).firstIndex <= index) return high - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#runAt(middle).firstIndex <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/**
 * Returns the last entry of `run`, starting at `from`, that ends at or before `offset`. Returns `from - 1` if there is
 * none.
 */
function lastEndingBy(run: EntryRun, from: LogIndex, offset: number): LogIndex {
  if (run.endOf(run.lastIndex) <= offset) return run.lastIndex;
  let low = from - 1;
  let high = run.lastIndex - 1;
  while (low < high) {
    const middle = Math.floor((low + high + 1) / 2);
    if (run.endOf(middle as LogIndex) <= offset) low = middle;
    else high = middle - 1;
  }
  return low as LogIndex;
}
