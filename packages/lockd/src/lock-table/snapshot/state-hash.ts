import type { TableState } from '../state/state.ts';
import { FrozenState } from './frozen-state.ts';
import { walk } from './walk.ts';

const EVERYTHING = { take: (): boolean => true, takeNonce: (): boolean => true };

/**
 * All of the replicated state as sorted lines, one for each record. Two tables are equal exactly if their lines are.
 * For comparing replicas and for debugging. Takes time in proportion to the state.
 */
export function stateLines(state: TableState): string[] {
  const lines = new Set<string>();
  for (const record of walk(state, EVERYTHING)) if (record !== undefined) lines.add(JSON.stringify(record));
  return [...lines].sort();
}

/** Returns a 64-bit hash of the lines, as 16 hex digits. */
export function hashOf(lines: readonly string[]): string {
  // Two FNV-1a hashes with different offsets.
  let low = 0x811c9dc5;
  let high = 0x01234567;
  for (const line of lines) {
    for (let position = 0; position <= line.length; position++) {
      const unit = position === line.length ? 10 : line.charCodeAt(position);
      low = Math.imul(low ^ unit, 0x01000193);
      high = Math.imul(high ^ (unit + position), 0x01000193);
    }
  }
  return hex(high) + hex(low);
}

/**
 * Returns a hash for comparing replicas within one process. It is several times as fast as `hashOf(stateLines(state))`,
 * but may differ between versions. It sums the hashes of the records, because replicas iterate in different orders.
 */
export function quickHashOf(state: TableState): number {
  let sum = 0;
  for (const record of walk(state, EVERYTHING)) {
    if (record === undefined) continue;
    const hash = mixed(0x811c9dc5, record);
    sum = (sum + Math.imul(hash ^ (hash >>> 15), 0x85ebca6b)) >>> 0;
  }
  return sum;
}

function mixed(hash: number, value: unknown): number {
  if (typeof value === 'number') return mixedInteger(mixedInteger(hash, value | 0), (value / 0x1_0000_0000) | 0);
  if (typeof value === 'string') {
    let result = mixedInteger(hash, value.length);
    for (let at = 0; at < value.length; at += 1) result = mixedInteger(result, value.charCodeAt(at));
    return result;
  }
  if (Array.isArray(value)) return value.reduce<number>(mixed, mixedInteger(hash, -value.length));
  // A snapshot does not distinguish null from undefined.
  return value === null || value === undefined ? mixedInteger(hash, -1) : mixed(hash, JSON.stringify(value));
}

function mixedInteger(hash: number, value: number): number {
  const result = Math.imul(hash ^ value, 0x01000193);
  return result ^ (result >>> 13);
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, '0');
}

/**
 * Maximum number of characters, roughly, that one call of `advance` hashes. The record of a full latch alone can be
 * longer.
 */
const SLICE_LENGTH = 262_144;

/**
 * Computes a hash of the state as it was when this object was created, incrementally, while the table keeps changing.
 * Equal replicas get equal hashes: the hashes of the records are added up, because each replica reads the records in
 * its own order.
 */
export class StateSum {
  /** The log index of the state that is hashed. */
  readonly index: number;
  readonly #frozen: FrozenState;
  #high = 0;
  #low = 0;

  constructor(state: TableState) {
    this.index = state.index;
    this.#frozen = new FrozenState(state);
  }

  /** Hashes up to `count` more records. Returns the state hash once all records are included, and undefined before. */
  advance(count: number): string | undefined {
    let length = 0;
    for (let visited = 0; visited < count && length < SLICE_LENGTH; visited++) {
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
