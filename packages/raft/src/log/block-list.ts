import { type EntryRun, RunJoiner } from '../core/entry-run.ts';
import type { LogIndex, Term } from '../core/ids.ts';
import { invariant } from '../core/invariant.ts';
import type { LogPoint } from '../core/log.ts';
import { type Block, cutIntoBlocks, decodeBlock, encodeBlock } from './block-codec.ts';
import { DIGEST_BYTES, equalBytes, NO_DIGEST } from './digest.ts';
import type { DatabaseOperation } from './disk.ts';
import { blockKey, firstIndexOfKey } from './log-records.ts';

/**
 * Converts between a digest and two integers. Buffer's own methods would validate their arguments in each log write.
 */
const digestBytes = new Uint8Array(DIGEST_BYTES);
const digestView = new DataView(digestBytes.buffer);

/** Recovery merges consecutive batches of entries up to this size, to save memory. */
const JOINED_RUN_BYTES = 256 * 1024;

/**
 * An in-memory index of the log's blocks (database records of consecutive entries), in order. A block ends where the
 * next one begins. A write at index `i` deletes every block above `i` in the same batch. Stored as parallel arrays,
 * about 40 bytes per block.
 */
export class BlockList {
  #firsts: number[] = [];
  #terms: number[] = [];
  #digestsHigh: number[] = [];
  #digestsLow: number[] = [];
  /** Size of each block's database record, in bytes. */
  #sizes: number[] = [];
  #byteLength = 0;
  /**
   * Number of compacted blocks that are still at the front of the arrays. They are removed lazily, because shifting
   * very large arrays each time would take seconds.
   */
  #dropped = 0;
  /** Index of the last entry, or of the snapshot if no entry follows it. */
  #lastIndex: LogIndex;
  #lastTerm: Term;

  constructor(lastIndex: LogIndex, lastTerm: Term) {
    this.#lastIndex = lastIndex;
    this.#lastTerm = lastTerm;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#lastTerm;
  }

  get count(): number {
    return this.#firsts.length - this.#dropped;
  }

  /** Total size of the log's database records, in bytes. */
  get byteLength(): number {
    return this.#byteLength;
  }

  /** Returns the term of the entry at `index`, or undefined if that entry is not stored. */
  termAt(index: LogIndex): Term | undefined {
    if (index > this.#lastIndex) return undefined;
    const position = this.#positionOf(index);
    return position < 0 ? undefined : (this.#terms[position] as Term);
  }

  /** See `LogStorage.pointBefore`. */
  pointBefore(index: LogIndex, blocks: number): LogPoint | undefined {
    const firstUnfinished = index >= this.#lastIndex ? this.#firsts.length : this.#positionOf(index + 1);
    const position = firstUnfinished - blocks - 1;
    if (position < this.#dropped) return undefined;
    return { index: this.#lastOf(position) as LogIndex, term: this.#terms[position] as Term };
  }

  /**
   * Returns the database operations that append `runs`, replacing all entries from the first run's index on. The list
   * is updated at once. `termBefore` is the term of the entry before the first.
   */
  write(runs: readonly EntryRun[], termBefore: Term, maxBlockBytes: number): DatabaseOperation[] {
    const first = runs[0];
    invariant(first !== undefined, 'a write of entries has some');
    const operations: DatabaseOperation[] = [];
    while (this.count > 0 && (this.#firsts[this.#firsts.length - 1] as number) >= first.firstIndex) {
      const dropped = this.#firsts[this.#firsts.length - 1] as number;
      // A block that begins exactly at the first new index needs no delete, because the put below overwrites it.
      if (dropped > first.firstIndex) operations.push({ type: 'del', key: blockKey(dropped) });
      this.#pop();
    }
    let previousTerm = termBefore;
    let previousDigest = this.#lastDigest();
    for (const block of cutIntoBlocks(runs, maxBlockBytes)) {
      const head = block[0] as EntryRun;
      const { record, digest } = encodeBlock(block, previousTerm, previousDigest);
      const key = blockKey(head.firstIndex);
      // This put may reuse a key that was deleted above. That is safe, because the later operation in a batch wins.
      operations.push({ type: 'put', key, value: record });
      this.#push(head.firstIndex, head.term, digest, record.byteLength);
      previousTerm = head.term;
      previousDigest = digest;
    }
    const last = runs[runs.length - 1] as EntryRun;
    this.#lastIndex = last.lastIndex;
    this.#lastTerm = last.term;
    return operations;
  }

  /**
   * Removes up to `limit` blocks that end at or before `index`, oldest first. Returns the database operations that
   * delete them.
   */
  dropBefore(index: LogIndex, limit: number): DatabaseOperation[] {
    const from = this.#dropped;
    let to = from;
    while (to - from < limit && this.#lastOf(to) <= index) to += 1;
    const firsts = this.#firsts.slice(from, to);
    for (let position = from; position < to; position++) this.#byteLength -= this.#sizes[position] as number;
    const isMostly = 2 * to > this.#firsts.length;
    if (isMostly) for (const array of this.#arrays()) array.splice(0, to);
    this.#dropped = isMostly ? 0 : to;
    return [...deletions(firsts)];
  }

  /**
   * Removes all blocks, because a snapshot that ends at `lastIndex` replaces the log. Returns the database operations
   * that delete them, which may be many.
   */
  clear(lastIndex: LogIndex, lastTerm: Term): Iterable<DatabaseOperation> {
    const firsts = this.#firsts.slice(this.#dropped);
    this.#firsts = [];
    this.#terms = [];
    this.#digestsHigh = [];
    this.#digestsLow = [];
    this.#sizes = [];
    this.#byteLength = 0;
    this.#dropped = 0;
    this.#lastIndex = lastIndex;
    this.#lastTerm = lastTerm;
    return deletions(firsts);
  }

  /** Adds a block that recovery has read from a record of `byteLength` bytes. */
  recovered(block: Block, byteLength: number): void {
    this.#push(block.run.firstIndex, block.run.term, block.digest, byteLength);
    this.#lastIndex = block.run.lastIndex;
    this.#lastTerm = block.run.term;
  }

  #lastOf(position: number): number {
    if (position >= this.#firsts.length) return Number.POSITIVE_INFINITY;
    const next = this.#firsts[position + 1];
    return next === undefined ? this.#lastIndex : next - 1;
  }

  /** Returns the array position of the block that contains the entry at `index`, or -1. */
  #positionOf(index: number): number {
    let low = this.#dropped;
    let high = this.#firsts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firsts[middle] as number) <= index) low = middle + 1;
      else high = middle;
    }
    return low > this.#dropped ? low - 1 : -1;
  }

  #push(first: number, term: Term, digest: Buffer, byteLength: number): void {
    this.#firsts.push(first);
    this.#terms.push(term);
    digestBytes.set(digest);
    this.#digestsHigh.push(digestView.getUint32(0));
    this.#digestsLow.push(digestView.getUint32(4));
    this.#sizes.push(byteLength);
    this.#byteLength += byteLength;
  }

  #pop(): void {
    this.#byteLength -= this.#sizes[this.#sizes.length - 1] as number;
    for (const array of this.#arrays()) array.pop();
  }

  #arrays(): readonly number[][] {
    return [this.#firsts, this.#terms, this.#digestsHigh, this.#digestsLow, this.#sizes];
  }

  #lastDigest(): Uint8Array {
    const position = this.#firsts.length - 1;
    if (position < this.#dropped) return NO_DIGEST;
    digestView.setUint32(0, this.#digestsHigh[position] as number);
    digestView.setUint32(4, this.#digestsLow[position] as number);
    return digestBytes.slice();
  }
}

function* deletions(firsts: readonly number[]): Generator<DatabaseOperation, void, void> {
  for (const first of firsts) yield { type: 'del', key: blockKey(first) };
}

/** The log that recovery has read from the blocks of a database. */
export interface RecoveredBlocks {
  readonly list: BlockList;
  /** The entries after the snapshot. */
  readonly runs: readonly EntryRun[];
  /** Database operations that delete the blocks that are still stored, but no longer part of the log. */
  readonly leftovers: readonly DatabaseOperation[];
}

/**
 * Reads the log's blocks in key order, and verifies each block's checksum and its link to the previous block. Keeps
 * only the entries, because a log may have very many small blocks.
 */
export class BlockReader {
  readonly #snapshotIndex: LogIndex;
  readonly #snapshotTerm: Term;
  readonly #list: BlockList;
  /**
   * The recovered entries after the snapshot. Those of the last block are added later, because the next block may
   * overwrite its tail.
   */
  readonly #runs = new RunJoiner(JOINED_RUN_BYTES);
  #last: Block | undefined;
  #leftovers: readonly DatabaseOperation[] = [];

  constructor(snapshotIndex: LogIndex, snapshotTerm: Term) {
    this.#snapshotIndex = snapshotIndex;
    this.#snapshotTerm = snapshotTerm;
    this.#list = new BlockList(snapshotIndex, snapshotTerm);
  }

  /** Reads the next record. Returns a description of what is wrong with it, or undefined. */
  read(key: string, record: Uint8Array): string | undefined {
    const first = firstIndexOfKey(key);
    if (first === undefined) return `the log holds an unknown record ${JSON.stringify(key)}`;
    const block = decodeBlock(record, first);
    if (typeof block === 'string') return `the block at index ${first} ${block}`;
    if (first <= this.#snapshotIndex + 1 && this.#last !== undefined && !follows(block, this.#last)) {
      // Tolerate a gap among blocks that the snapshot covers. Compaction's deletions are not synced, so a power failure
      // can lose those in one LevelDB file but keep those in the next. Some deleted blocks then reappear, followed by a
      // gap.
      this.#forget();
    }
    const previous = this.#last;
    if (previous === undefined) {
      if (first > this.#snapshotIndex + 1) {
        return `the log begins at index ${first}, but the snapshot (if any) ends at index ${this.#snapshotIndex}`;
      }
      if (first === this.#snapshotIndex + 1 && block.previousTerm !== this.#snapshotTerm) {
        return `the log does not follow the snapshot at index ${this.#snapshotIndex}`;
      }
    } else {
      if (first > previous.run.lastIndex + 1)
        return `the log has a gap: indexes ${previous.run.lastIndex + 1} to ${first - 1} are missing`;
      if (block.previousTerm !== previous.run.term || !equalBytes(block.previousDigest, previous.digest)) {
        return `the block at index ${first} does not follow the one before it`;
      }
      this.#keep(previous.run, first - 1);
    }
    this.#last = block;
    this.#list.recovered(block, record.byteLength);
    return undefined;
  }

  /** Returns the whole log, or a string that describes what is wrong with it. Call this after the last record. */
  finish(): RecoveredBlocks | string {
    const list = this.#list;
    const last = this.#last?.run;
    if (last !== undefined && list.lastIndex < this.#snapshotIndex) {
      // The snapshot covers all stored entries, so they are only leftovers of a compaction. If newer entries were lost,
      // a later comparison with the marker file, which records the last synced write, detects that.
      this.#forget();
    } else if (last !== undefined) {
      this.#keep(last, last.lastIndex);
      const termAtSnapshot = list.termAt(this.#snapshotIndex);
      if (termAtSnapshot !== undefined && termAtSnapshot !== this.#snapshotTerm) {
        return `the log and the snapshot disagree about index ${this.#snapshotIndex}`;
      }
    }
    return { list, runs: this.#runs.finish(), leftovers: this.#leftovers };
  }

  /** Discards the blocks of entries read so far, and queues them for deletion, because the snapshot covers them. */
  #forget(): void {
    this.#leftovers = this.#leftovers.concat([...this.#list.clear(this.#snapshotIndex, this.#snapshotTerm)]);
    this.#last = undefined;
  }

  /** Keeps the entries of a block up to `last`, except those that the snapshot covers. */
  #keep(run: EntryRun, last: number): void {
    const from = Math.max(run.firstIndex, this.#snapshotIndex + 1);
    if (from <= last) this.#runs.add(run.slice(from as LogIndex, last as LogIndex));
  }
}

function follows({ run, previousTerm, previousDigest }: Block, previous: Block): boolean {
  const isNext = run.firstIndex <= previous.run.lastIndex + 1;
  return isNext && previousTerm === previous.run.term && equalBytes(previousDigest, previous.digest);
}
