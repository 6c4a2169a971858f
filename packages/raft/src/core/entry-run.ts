import { type LogIndex, logIndex, type Term } from './ids.ts';
import { invariant } from './invariant.ts';

/**
 * First byte of every entry. It determines the meaning of the other bytes.
 * - `termStart`: the leader's first entry in its term (§8), with `RaftOptions.termStartPayload`.
 * - `command`: the bytes given to `propose`.
 * - `configuration`: an encoded `Configuration` (see configuration.ts).
 * - `registration`: made by the driver. It records which data directory belongs to a member's name (see
 *   ../members/registry.ts).
 * - `format`: later entries need a program that knows this data format (see format-entry.ts).
 */
export const ENTRY_KIND = { termStart: 0, command: 1, configuration: 2, registration: 3, format: 4 } as const;
export type EntryKind = (typeof ENTRY_KIND)[keyof typeof ENTRY_KIND];

/**
 * A run: consecutive log entries of one term, in one buffer. Entries are kept, stored and sent as runs.
 *
 * Entry `i` (0-based) is `bytes[ends[i - 1] ?? start, ends[i])`. A slice shares the buffer. Nobody may change the
 * buffer or the offsets after construction, not even the caller that passed them in.
 */
export class EntryRun {
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly term: Term;
  readonly bytes: Uint8Array;
  /** Offset in `bytes` at which the first entry begins. */
  readonly start: number;
  /** Offset in `bytes` at which each entry ends: ascending, at least one. */
  readonly ends: Uint32Array;

  constructor(firstIndex: LogIndex, term: Term, bytes: Uint8Array, start: number, ends: Uint32Array) {
    invariant(ends.length > 0, 'a run of log entries must have at least one entry');
    this.firstIndex = firstIndex;
    this.lastIndex = (firstIndex + ends.length - 1) as LogIndex;
    this.term = term;
    this.bytes = bytes;
    this.start = start;
    this.ends = ends;
  }

  get count(): number {
    return this.ends.length;
  }

  /** Sum of the entries' sizes in bytes. */
  get byteLength(): number {
    return (this.ends[this.ends.length - 1] as number) - this.start;
  }

  /** The bytes of all entries, without copying. */
  payload(): Uint8Array {
    return this.bytes.subarray(this.start, this.ends[this.ends.length - 1]);
  }

  startOf(index: LogIndex): number {
    const position = index - this.firstIndex;
    return position === 0 ? this.start : (this.ends[position - 1] as number);
  }

  endOf(index: LogIndex): number {
    return this.ends[index - this.firstIndex] as number;
  }

  /** The bytes of one entry, kind byte included, without copying. */
  entry(index: LogIndex): Uint8Array {
    return this.bytes.subarray(this.startOf(index), this.endOf(index));
  }

  kindOf(index: LogIndex): number {
    return this.bytes[this.startOf(index)] as number;
  }

  /** Returns the entries `from` to `to`, inclusive, without copying. Both indexes must be within this `EntryRun`. */
  slice(from: LogIndex, to: LogIndex): EntryRun {
    if (from === this.firstIndex && to === this.lastIndex) return this;
    invariant(
      from >= this.firstIndex && to <= this.lastIndex && from <= to,
      () => `slice ${from}..${to} of ${this.firstIndex}..${this.lastIndex}`,
    );
    const first = from - this.firstIndex;
    return new EntryRun(
      from,
      this.term,
      this.bytes,
      this.startOf(from),
      this.ends.subarray(first, first + (to - from) + 1),
    );
  }
}

/** Merges consecutive batches of entries of one term into one `EntryRun`. Copies the bytes if there are several. */
export function joinRuns(runs: readonly EntryRun[]): EntryRun {
  const first = runs[0];
  invariant(first !== undefined, 'nothing to join');
  if (runs.length === 1) return first;
  let byteLength = 0;
  let count = 0;
  for (const run of runs) {
    invariant(
      run.term === first.term && run.firstIndex === first.firstIndex + count,
      'runs of log entries can be joined only if they are consecutive and have the same term',
    );
    byteLength += run.byteLength;
    count += run.count;
  }
  const bytes = new Uint8Array(byteLength);
  const ends = new Uint32Array(count);
  let offset = 0;
  let position = 0;
  for (const run of runs) {
    bytes.set(run.payload(), offset);
    for (const end of run.ends) ends[position++] = end - run.start + offset;
    offset += run.byteLength;
  }
  return new EntryRun(first.firstIndex, first.term, bytes, 0, ends);
}

/**
 * Merges consecutive batches of entries of one term into batches of up to `maxBytes`. Otherwise a log that grew entry
 * by entry would use far more memory for `EntryRun` objects than for the entries.
 */
export class RunJoiner {
  readonly #maxBytes: number;
  readonly #joined: EntryRun[] = [];
  #group: EntryRun[] = [];
  #groupBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  add(run: EntryRun): void {
    const [first] = this.#group;
    if (first !== undefined && (first.term !== run.term || this.#groupBytes + run.byteLength > this.#maxBytes))
      this.#endGroup();
    this.#group.push(run);
    this.#groupBytes += run.byteLength;
  }

  /** Returns all added entries, as merged batches. */
  finish(): readonly EntryRun[] {
    this.#endGroup();
    return this.#joined;
  }

  #endGroup(): void {
    if (this.#group.length > 0) this.#joined.push(joinRuns(this.#group));
    this.#group = [];
    this.#groupBytes = 0;
  }
}

/** Builds an `EntryRun` from separate log entries, each of which starts with its kind byte. */
export function runOf(firstIndex: number, runTerm: Term, entries: readonly Uint8Array[]): EntryRun {
  let byteLength = 0;
  for (const entry of entries) byteLength += entry.length;
  const bytes = new Uint8Array(byteLength);
  const ends = new Uint32Array(entries.length);
  let offset = 0;
  entries.forEach((entry, position) => {
    bytes.set(entry, offset);
    offset += entry.length;
    ends[position] = offset;
  });
  return new EntryRun(logIndex(firstIndex), runTerm, bytes, 0, ends);
}
