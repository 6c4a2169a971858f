/**
 * A snapshot whose bytes mostly equal those of the snapshot that the table was restored from, so that an only member
 * can raise its index at every start without writing the whole table. It is an ordinary snapshot to every reader,
 * because records may come in any order, and a block may be empty.
 *
 * The records are grouped by age, so that new and expired ones lie together. A group ends at each age with a certain
 * hash, so a changed record changes only the block of its own group. Unchanged blocks keep their offsets, the others
 * fill the holes between them or go to the end, and empty blocks pad what is left.
 */
import { crc32 } from 'node:zlib';
import type { SnapshotReader } from '@lockd/raft/node';
import type { LockTable } from '../lock-table/lock-table.ts';
import { BLOCK_HEADER_BYTES, encodeBlock, SNAPSHOT_NAME, TRAILER, weightOf } from '../lock-table/snapshot/format.ts';
import type { FrozenState } from '../lock-table/snapshot/frozen-state.ts';
import { FIELD, KIND, RECORD, type StateRecord } from '../lock-table/state/records.ts';

const AVERAGE_GROUP_RECORDS = 32;
/** 2^32 divided by the golden ratio, as the factor of a multiplicative hash. */
const SPREAD = 0x9e3779b1;
/** A group of more than about this many bytes becomes several blocks. */
const BLOCK_BYTES = 64 * 1024;
const CHUNK_BYTES = 256 * 1024;
/** A step handles about one block's worth of records. */
const STEPS_PER_PAUSE = 100;
/** If a larger share of the snapshot would be holes, all blocks move. */
const HOLES_SHARE_MAX = 0.25;

/** Where a record has a number that grows with time. Most other kinds begin with the ID of their session. */
const AGE_FIELDS: ReadonlyMap<unknown, number> = new Map([
  [RECORD.completion, FIELD.completion.generation],
  [RECORD.nonce, FIELD.nonce.endedAt],
  [RECORD.endedKey, FIELD.endedKey.number],
]);

const PAUSE = new Uint8Array(0);
/** Every block is padded to a multiple of this one's length, so that copies of it fill any hole. */
const EMPTY_BLOCK = encodeBlock([]);
/** An empty block that is two bytes longer, because its array has a length of 16 bits. */
const LONG_EMPTY_BLOCK = blockOf(Buffer.of(0xdc, 0, 0));

/** The offsets and checksums of a snapshot's blocks. They only save writes: any layout gives a correct snapshot. */
export class SnapshotLayout {
  /** Ascending, without the empty blocks. */
  readonly blocks: { readonly offset: number; readonly checksum: number }[] = [];
  readonly #header = Buffer.alloc(BLOCK_HEADER_BYTES);
  #headerBytes = 0;
  #blockOffset = 0;
  #scannedBytes = 0;

  /** Takes the snapshot's chunks in order. They may be cut anywhere. */
  scan(chunk: Uint8Array): void {
    const header = this.#header;
    for (;;) {
      const byte = chunk[this.#blockOffset + this.#headerBytes - this.#scannedBytes];
      if (byte === undefined) break;
      header[this.#headerBytes++] = byte;
      if (this.#headerBytes < BLOCK_HEADER_BYTES) continue;
      const length = BLOCK_HEADER_BYTES + header.readUInt32BE(0);
      if (length > LONG_EMPTY_BLOCK.length)
        this.blocks.push({ offset: this.#blockOffset, checksum: checksumOf(header) });
      this.#blockOffset += length;
      this.#headerBytes = 0;
    }
    this.#scannedBytes += chunk.length;
  }
}

/** Begins the snapshot. It has all its bytes in memory before it returns the first. */
export function inPlaceSnapshot(table: LockTable, earlier: SnapshotLayout): SnapshotReader {
  const frozen = table.freeze();
  const chunks = chunksOf(frozen, table.level, earlier);
  return { next: () => chunks.next().value, cancel: () => frozen.close() };
}

/** The blocks and holes of a snapshot, in order. A number is the length of a hole. */
type Pieces = (Buffer | number)[];

function* chunksOf(frozen: FrozenState, level: number, earlier: SnapshotLayout): Generator<Uint8Array, undefined> {
  const header = padded([[SNAPSHOT_NAME, level]]);
  const contents = yield* withPauses(contentsOf(frozen));
  const blocks = yield* withPauses(encode(contents));
  const pieces = yield* withPauses(arrange(blocks, earlier, header.length));
  let chunk: Buffer[] = [];
  let chunkBytes = 0;
  for (const piece of [header, ...pieces]) {
    const bytes = typeof piece === 'number' ? Buffer.alloc(piece, EMPTY_BLOCK) : piece;
    chunk.push(bytes);
    chunkBytes += bytes.length;
    if (chunkBytes < CHUNK_BYTES) continue;
    yield Buffer.concat(chunk);
    [chunk, chunkBytes] = [[], 0];
  }
  yield Buffer.concat([...chunk, encodeBlock([[TRAILER, contents.records.length]])]);
}

function* withPauses<Result>(steps: Generator<void, Result, void>): Generator<Uint8Array, Result, void> {
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (count % STEPS_PER_PAUSE === 0) yield PAUSE;
  }
}

/** The records of a table, and the age of each. */
interface Contents {
  readonly records: readonly StateRecord[];
  readonly ages: readonly number[];
}

function* contentsOf(frozen: FrozenState): Generator<void, Contents, void> {
  const records: StateRecord[] = [];
  const ages: number[] = [];
  for (let step = 1; !frozen.isDone; step++) {
    if (step % AVERAGE_GROUP_RECORDS === 0) yield;
    const record = frozen.next();
    if (record === undefined) continue;
    const age = record[AGE_FIELDS.get(record[KIND]) ?? 1];
    records.push(record);
    ages.push(typeof age === 'number' ? age : 0);
  }
  frozen.close();
  return { records, ages };
}

/** Returns the positions of each group's records, oldest group first. Sorting all records takes several times longer. */
function* groupsOf(ages: readonly number[]): Generator<void, number[][], void> {
  const ends = Float64Array.from(ages.filter(endsGroup)).sort();
  const groups = Array.from({ length: ends.length + 1 }, (): number[] => []);
  for (let position = 0; position < ages.length; position++) {
    if (position % AVERAGE_GROUP_RECORDS === 0) yield;
    let low = 0;
    for (let high = ends.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((ends[middle] as number) < (ages[position] as number)) low = middle + 1;
      else high = middle;
    }
    groups[low]?.push(position);
  }
  return groups;
}

function endsGroup(age: number): boolean {
  return Math.imul(age, SPREAD) >>> 0 < 2 ** 32 / AVERAGE_GROUP_RECORDS;
}

function* encode({ records, ages }: Contents): Generator<void, Buffer[], void> {
  const blocks: Buffer[] = [];
  for (const group of yield* groupsOf(ages)) {
    let [block, weight]: [StateRecord[], number] = [[], 0];
    for (const position of group.sort((a, b) => (ages[a] as number) - (ages[b] as number))) {
      const record = records[position] as StateRecord;
      block.push(record);
      weight += weightOf(record);
      if (weight < BLOCK_BYTES && position !== group.at(-1)) continue;
      yield void blocks.push(padded(block));
      [block, weight] = [[], 0];
    }
  }
  return blocks;
}

/** Returns what follows the header, which ends at `offset`. */
function* arrange(blocks: readonly Buffer[], earlier: SnapshotLayout, offset: number): Generator<void, Pieces, void> {
  const { kept, unplaced } = keepOffsets(blocks, earlier, offset);
  // Ascending, because the longest block that fits leaves the smallest hole.
  const waiting = unplaced.toSorted((a, b) => a.length - b.length);
  const pieces: Pieces = [];
  let holeBytes = 0;
  for (const piece of kept) {
    yield;
    const rest = typeof piece === 'number' ? fill(piece, waiting, pieces) : piece;
    if (typeof rest === 'number') holeBytes += rest;
    pieces.push(rest);
  }
  const blockBytes = blocks.reduce((sum, { length }) => sum + length, 0);
  if (holeBytes > HOLES_SHARE_MAX * (blockBytes + holeBytes)) return [...blocks];
  // The others stay in their order, so that the holes which they leave when they expire are adjacent.
  const left = new Set(waiting);
  return [...pieces, ...unplaced.filter((block) => left.has(block))];
}

function keepOffsets(
  blocks: readonly Buffer[],
  earlier: SnapshotLayout,
  start: number,
): { kept: Pieces; unplaced: Buffer[] } {
  const byChecksum = new Map(blocks.map((block) => [checksumOf(block), block]));
  const unplaced = new Set(blocks);
  const kept: Pieces = [];
  let end = start;
  for (const { offset, checksum } of earlier.blocks) {
    const block = byChecksum.get(checksum);
    if (block === undefined || offset < end || offset % EMPTY_BLOCK.length !== 0 || !unplaced.delete(block)) continue;
    if (offset > end) kept.push(offset - end);
    kept.push(block);
    end = offset + block.length;
  }
  return { kept, unplaced: [...unplaced] };
}

/** Moves blocks from `waiting` to `pieces` while they fit into the hole. Returns the length that is left. */
function fill(holeBytes: number, waiting: Buffer[], pieces: Pieces): number {
  let rest = holeBytes;
  for (let position = waiting.length - 1; position >= 0 && rest > 0; position--) {
    const block = waiting[position] as Buffer;
    if (block.length > rest) continue;
    pieces.push(...waiting.splice(position, 1));
    rest -= block.length;
  }
  return rest;
}

function padded(records: readonly StateRecord[]): Buffer {
  const block = encodeBlock(records);
  let { length } = block;
  while (length % EMPTY_BLOCK.length !== 0) length += LONG_EMPTY_BLOCK.length;
  const bytes = Buffer.allocUnsafe(length);
  bytes.set(block);
  return bytes.fill(LONG_EMPTY_BLOCK, block.length);
}

function blockOf(payload: Buffer): Buffer {
  const block = Buffer.concat([Buffer.alloc(BLOCK_HEADER_BYTES), payload]);
  block.writeUInt32BE(payload.length, 0);
  block.writeUInt32BE(crc32(payload), 4);
  return block;
}

function checksumOf(block: Buffer): number {
  return block.readUInt32BE(4);
}
