import type { TableState } from '../state/state.ts';
import { FrozenState } from './frozen-state.ts';
import { hashOf } from './state-hash.ts';

/** One call of `advance` ends after about this many characters. A full latch alone can have more. */
const SLICE_LENGTH = 262_144;

/**
 * Computes a hash of the state as it was when this object was made, in slices, while the table goes on. Equal replicas get equal hashes: the hashes of the
 * records are added up, because each replica reads the records in its own order.
 */
export class StateSum {
  /** The hash describes the state after this entry. */
  readonly index: number;
  readonly #frozen: FrozenState;
  #high = 0;
  #low = 0;

  constructor(state: TableState) {
    this.index = state.index;
    this.#frozen = new FrozenState(state);
  }

  /** Looks at up to `count` records. Returns the hash once all are added up. */
  advance(count: number): string | undefined {
    let length = 0;
    for (let looked = 0; looked < count && length < SLICE_LENGTH; looked++) {
      if (this.#frozen.isDone) {
        this.cancel();
        return hex(this.#high) + hex(this.#low);
      }
      const record = this.#frozen.next();
      if (record === undefined) continue;
      const line = JSON.stringify(record);
      length += line.length;
      const hash = hashOf([line]);
      this.#high = (this.#high + Number.parseInt(hash.slice(0, 8), 16)) >>> 0;
      this.#low = (this.#low + Number.parseInt(hash.slice(8), 16)) >>> 0;
    }
    return undefined;
  }

  cancel(): void {
    this.#frozen.close();
  }
}

function hex(value: number): string {
  return value.toString(16).padStart(8, '0');
}
