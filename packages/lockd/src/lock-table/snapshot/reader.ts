import type { StateRecord } from '../state/records.ts';
import type { TableState } from '../state/state.ts';
import { encodeBlock, SNAPSHOT_NAME, TRAILER, weightOf } from './format.ts';
import { FrozenState } from './frozen-state.ts';

/** A snapshot block ends after about this many bytes, or this many visited records. Encoding it takes about 2 ms. */
const SLICE_BYTES = 64 * 1024;
const SLICE_RECORDS = 2000;

/**
 * Encodes the state as it was when the reader was created, block by block, while the table keeps changing. Has the
 * methods of `SnapshotReader` in @lockd/raft.
 */
export class TableSnapshotReader {
  readonly #frozen: FrozenState;
  readonly #sliceRecords: number;
  readonly #level: number;
  #recordCount = 0;
  #phase: 'header' | 'records' | 'done' = 'header';

  /** Tests pass a small `sliceRecords` to get smaller blocks. */
  constructor(state: TableState, sliceRecords: number = SLICE_RECORDS) {
    this.#sliceRecords = sliceRecords;
    this.#level = state.level;
    this.#frozen = new FrozenState(state);
  }

  /** The next block, or undefined at the end. */
  next(): Uint8Array | undefined {
    switch (this.#phase) {
      case 'header':
        this.#phase = 'records';
        return encodeBlock([[SNAPSHOT_NAME, this.#level]]);
      case 'records':
        return this.#nextBlock();
      default:
        return undefined;
    }
  }

  /** Ends the snapshot, so that the table saves no more copies for it. May also be called at the end. */
  cancel(): void {
    this.#phase = 'done';
    this.#frozen.close();
  }

  #nextBlock(): Uint8Array {
    const block: StateRecord[] = [];
    let weight = 0;
    for (let visited = 0; visited < this.#sliceRecords && weight < SLICE_BYTES; visited++) {
      if (this.#frozen.isDone) {
        this.#recordCount += block.length;
        this.cancel();
        return encodeBlock([...block, [TRAILER, this.#recordCount]]);
      }
      const record = this.#frozen.next();
      if (record === undefined) continue;
      block.push(record);
      weight += weightOf(record);
    }
    this.#recordCount += block.length;
    return encodeBlock(block);
  }
}
