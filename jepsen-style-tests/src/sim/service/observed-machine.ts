import type { EntryRun, LogIndex } from '@lockd/raft';
import type { SnapshotOptions, SnapshotReader, SnapshotWriter, StateMachine } from '@lockd/raft/node';
import type { LockTable } from 'lockd/service';
import { fingerprint } from '../raft/list-machine.ts';

/** The state hashes of the replicas are compared at each log index that is a multiple of this number. */
const COMPARE_EVERY = 16;

export interface MachineEvents {
  /** Called before an entry is applied. `chain` is a hash of that entry and all entries before it. */
  applies(index: number, term: number, entry: Uint8Array, chain: number): void;
  /** Called with the replica's state hash at `index`, which must be the same on all replicas. */
  compare(index: number, stateHash: number): void;
  /**
   * Called when a snapshot has replaced the state. Returns the hash of all entries up to `index`, or `undefined` if it
   * is unknown.
   */
  restored(index: number): number | undefined;
  /** Called if the table has changed just before this block of a snapshot is read. Block 0 is the header. */
  readChanged?(block: number): void;
}

/** Wraps the lock table, and reports every entry and snapshot that Raft passes to it. */
export class ObservedMachine implements StateMachine {
  readonly #inner: StateMachine;
  readonly #table: LockTable;
  readonly #events: MachineEvents;
  readonly #blockRecords: number | undefined;
  #chain = 0;

  /** A small `blockRecords` makes the snapshot of a small table take as many turns as that of a large one. */
  constructor(inner: StateMachine, table: LockTable, events: MachineEvents, blockRecords?: number) {
    this.#blockRecords = blockRecords;
    this.#inner = inner;
    this.#table = table;
    this.#events = events;
  }

  apply(run: EntryRun): void {
    // Apply the entries in batches that end at the indexes where the replicas' state hashes are compared.
    for (let from: number = run.firstIndex; from <= run.lastIndex;) {
      const to = Math.min(run.lastIndex, Math.ceil(from / COMPARE_EVERY) * COMPARE_EVERY);
      for (let index = from; index <= to; index += 1) {
        const entry = run.entry(index as LogIndex);
        this.#chain = (Math.imul(this.#chain ^ fingerprint(entry), 0x85ebca6b) ^ run.term) >>> 0;
        this.#events.applies(index, run.term, entry, this.#chain);
      }
      this.#inner.apply(run.slice(from as LogIndex, to as LogIndex));
      if (this.unreadable !== undefined) return;
      if (to % COMPARE_EVERY === 0) this.#events.compare(to, this.#table.quickHash());
      from = to + 1;
    }
  }

  get unreadable(): string | undefined {
    return this.#inner.unreadable;
  }

  beginSnapshot(options?: SnapshotOptions): SnapshotReader {
    const table = this.#table;
    let { index } = table;
    this.#events.compare(index, table.quickHash());
    const reader =
      this.#blockRecords === undefined || options?.isInPlace === true
        ? this.#inner.beginSnapshot(options)
        : table.beginSnapshot(this.#blockRecords);
    let blocks = 0;
    return {
      next: () => {
        const block = reader.next();
        if (block !== undefined && table.index !== index) this.#events.readChanged?.(blocks);
        blocks += 1;
        index = table.index;
        return block;
      },
      cancel: () => reader.cancel(),
    };
  }

  beginRestore(): SnapshotWriter {
    const writer = this.#inner.beginRestore();
    return {
      write: (chunk) => writer.write(chunk),
      ...(writer.settle === undefined ? {} : { settle: () => writer.settle?.() ?? true }),
      finish: () => {
        writer.finish();
        this.#chain = this.#events.restored(this.#table.index) ?? 0;
        this.#events.compare(this.#table.index, this.#table.quickHash());
      },
    };
  }

  reset(): void {
    this.#inner.reset?.();
    this.#chain = this.#events.restored(0) ?? 0;
  }
}
