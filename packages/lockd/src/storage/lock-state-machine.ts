import { ENTRY_KIND, type EntryRun } from '@lockd/raft';
import {
  type SnapshotOptions,
  type SnapshotReader,
  type SnapshotWriter,
  type StateMachine,
  StorageError,
} from '@lockd/raft/node';
import { LATEST_LEVEL, LaterLevel } from '../lock-table/commands/levels.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { TableSink } from '../lock-table/state/sink.ts';
import { inPlaceSnapshot, SnapshotLayout } from './in-place-snapshot.ts';

export interface StateMachineEvents {
  /** Called before each batch of log entries is applied. */
  onApply(firstIndex: number, lastIndex: number): void;
  /** Called when a snapshot or reset has replaced the lock table. No events are emitted for the skipped entries. */
  onReplaced(): void;
}

/**
 * Records per snapshot chunk. Before the JIT has optimized the code, a record takes about 10 µs, so a chunk takes 3 ms.
 * The driver reads more chunks if it has time.
 */
const SNAPSHOT_SLICE_RECORDS = 300;

/** The lock table as Raft's state machine. Decodes each entry once, and applies them in order. */
export class LockStateMachine implements StateMachine {
  readonly #table: LockTable;
  readonly #sink: TableSink;
  readonly #events: StateMachineEvents;
  #unreadable: string | undefined;
  /** That of the snapshot that was restored last. */
  #layout = new SnapshotLayout();

  constructor(table: LockTable, sink: TableSink, events: StateMachineEvents) {
    this.#table = table;
    this.#sink = sink;
    this.#events = events;
  }

  get unreadable(): string | undefined {
    return this.#unreadable;
  }

  apply(run: EntryRun): void {
    const { bytes, term, firstIndex, lastIndex, ends } = run;
    this.#events.onApply(firstIndex, lastIndex);
    let start = run.start;
    for (let index: number = firstIndex; index <= lastIndex; index++) {
      const end = ends[index - firstIndex] as number;
      const kind = bytes[start] as number;
      // An entry's second byte is the cluster level that a command requires, or that a format entry switches to.
      const level = kind === ENTRY_KIND.command || kind === ENTRY_KIND.format ? (bytes[start + 1] ?? 0) : 0;
      if (kind > ENTRY_KIND.format || level > LATEST_LEVEL) {
        this.#unreadable = new LaterLevel(level, `entry ${index} of the log`).message;
        return;
      }
      if (kind === ENTRY_KIND.command) this.#table.applyEntry(bytes, index, term, this.#sink, start + 1, end);
      else if (kind === ENTRY_KIND.format) this.#table.raiseLevel(level, index, term);
      else this.#table.skip(index, term);
      start = end;
    }
  }

  beginSnapshot({ isInPlace = false }: SnapshotOptions = {}): SnapshotReader {
    if (isInPlace) return inPlaceSnapshot(this.#table, this.#layout);
    return this.#table.beginSnapshot(SNAPSHOT_SLICE_RECORDS);
  }

  beginRestore(): SnapshotWriter {
    const writer = this.#table.beginRestore();
    const layout = new SnapshotLayout();
    this.#layout = layout;
    return {
      write: (chunk) => {
        layout.scan(chunk);
        try {
          writer.write(chunk);
        } catch (error) {
          throw error instanceof LaterLevel ? new StorageError('STORAGE_FORMAT_NEWER', error.message, error) : error;
        }
      },
      settle: () => writer.settle(),
      finish: () => {
        writer.finish();
        this.#events.onReplaced();
      },
    };
  }

  reset(): void {
    this.#unreadable = undefined;
    this.#table.reset();
    this.#events.onReplaced();
  }
}
