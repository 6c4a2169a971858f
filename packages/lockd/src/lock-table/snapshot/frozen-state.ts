import type { StateRecord } from '../state/records.ts';
import type { CopyOnWrite, TableState } from '../state/state.ts';
import { walk } from './walk.ts';

/**
 * Reads the records of the state as it was when this object was created, while the table keeps changing. Before an
 * unread record changes, the table saves a copy here, and `next` returns that copy. A table can have only one
 * FrozenState at a time. The records come in no particular order.
 */
export class FrozenState {
  readonly #state: TableState;
  readonly #copyOnWrite: SavedRecords;
  readonly #walk: Generator<StateRecord | undefined, void, void>;
  #pending: IteratorResult<StateRecord | undefined, void>;

  constructor(state: TableState) {
    if (state.copyOnWrite !== undefined) throw new Error('another snapshot of this table is being read already');
    this.#state = state;
    this.#copyOnWrite = new SavedRecords(++state.snapshotCount, state.index);
    this.#walk = walk(state, this.#copyOnWrite);
    state.copyOnWrite = this.#copyOnWrite;
    // Read the counters and the deferred work immediately, because copy-on-write does not cover them.
    this.#pending = this.#walk.next();
  }

  get isDone(): boolean {
    return this.#pending.done === true && !this.#copyOnWrite.hasSaved;
  }

  /**
   * Returns the next snapshot record. Returns undefined at the end, and if this call only skipped a record (see
   * `isDone`).
   */
  next(): StateRecord | undefined {
    const saved = this.#copyOnWrite.takeSaved();
    if (saved !== undefined) return saved;
    const { value } = this.#pending;
    if (this.#pending.done !== true) this.#pending = this.#walk.next();
    return value ?? undefined;
  }

  /** Ends copy-on-write and drops the saved copies. Must be called, even after the last record. */
  close(): void {
    this.#walk.return();
    if (this.#state.copyOnWrite === this.#copyOnWrite) this.#state.copyOnWrite = undefined;
  }
}

class SavedRecords implements CopyOnWrite {
  readonly id: number;
  readonly #index: number;
  #saved: StateRecord[] = [];
  #lastNonceAt = 0;

  constructor(id: number, index: number) {
    this.id = id;
    this.#index = index;
  }

  get hasSaved(): boolean {
    return this.#saved.length > 0;
  }

  save(record: StateRecord): void {
    this.#saved.push(record);
  }

  takeSaved(): StateRecord | undefined {
    return this.#saved.pop();
  }

  take(record: { stamp: number }): boolean {
    if (record.stamp === this.id) return false;
    record.stamp = this.id;
    return true;
  }

  wantsNonce(endedAt: number): boolean {
    return endedAt <= this.#index && endedAt > this.#lastNonceAt;
  }

  takeNonce(endedAt: number): boolean {
    if (!this.wantsNonce(endedAt)) return false;
    this.#lastNonceAt = endedAt;
    return true;
  }
}
