import { FIRST_LEVEL, LATEST_LEVEL, LaterLevel } from '../commands/levels.ts';
import { KIND, type StateRecord } from '../state/records.ts';
import type { TableState } from '../state/state.ts';
import { BLOCK_HEADER_BYTES, decodeBlock, MAX_BLOCK_BYTES, SNAPSHOT_NAME, TRAILER } from './format.ts';
import type { Restoration } from './restoration.ts';

/**
 * Number of restored requests, nonces and similar records that one call of `settle` links. That takes well below 1 ms.
 */
const SETTLED_AT_ONCE = 300;

/**
 * Restores a state from a snapshot. The chunks must come in order, but may be cut anywhere. Throws on anything that is
 * not a whole, undamaged snapshot of a version this program knows. Has the methods of `SnapshotWriter` in @lockd/raft.
 */
export class TableSnapshotWriter {
  readonly #restoration: Restoration;
  readonly #use: (state: TableState) => void;
  #buffered: Uint8Array = new Uint8Array(0);
  #recordCount = 0;
  #hasHeader = false;
  #hasTrailer = false;

  constructor(restoration: Restoration, use: (state: TableState) => void) {
    this.#restoration = restoration;
    this.#use = use;
  }

  write(chunk: Uint8Array): void {
    let bytes = chunk;
    if (this.#buffered.length > 0) {
      bytes = new Uint8Array(this.#buffered.length + chunk.length);
      bytes.set(this.#buffered);
      bytes.set(chunk, this.#buffered.length);
    }
    let position = 0;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    while (bytes.length - position >= BLOCK_HEADER_BYTES) {
      const length = view.getUint32(position);
      if (length > MAX_BLOCK_BYTES)
        throw new Error(`a block of the snapshot claims ${length} bytes, more than the maximum block size`);
      const start = position + BLOCK_HEADER_BYTES;
      if (bytes.length < start + length) break;
      this.#takeBlock(decodeBlock(bytes.subarray(start, start + length), view.getUint32(position + 4)));
      position = start + length;
    }
    this.#buffered = bytes.slice(position);
  }

  /**
   * Links a batch of the restored records, after the whole snapshot was written. Returns true when all are linked, so
   * that `finish` is fast.
   */
  settle(): boolean {
    this.#refuseIncomplete();
    return this.#restoration.settle(SETTLED_AT_ONCE);
  }

  /** Switches to the restored state. Call it after the whole snapshot was written. */
  finish(): void {
    this.#refuseIncomplete();
    this.#use(this.#restoration.finish());
  }

  #refuseIncomplete(): void {
    if (!this.#hasTrailer || this.#buffered.length > 0) throw new Error('the snapshot is incomplete');
  }

  #takeBlock(records: readonly StateRecord[]): void {
    for (const record of records) {
      if (this.#hasTrailer) throw new Error('the snapshot has records after its trailer');
      if (!this.#hasHeader) {
        this.#takeHeader(record);
      } else if (record[KIND] === TRAILER) {
        const [, expected] = record;
        if (expected !== this.#recordCount)
          throw new Error(`the snapshot has ${this.#recordCount} records, not ${String(expected)}`);
        this.#hasTrailer = true;
      } else {
        this.#recordCount++;
        this.#restoration.add(record);
      }
    }
  }

  #takeHeader([name, level]: StateRecord): void {
    if (name !== SNAPSHOT_NAME) throw new Error('this is not a lock table snapshot');
    if (typeof level !== 'number' || level < FIRST_LEVEL) throw new Error('the snapshot header has no cluster level');
    if (level > LATEST_LEVEL) throw new LaterLevel(level, 'a snapshot');
    this.#hasHeader = true;
  }
}
