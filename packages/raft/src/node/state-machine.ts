import type { EntryRun } from '../core/entry-run.ts';

/**
 * The state machine that the log is applied to. All calls are synchronous and in log order. `apply` receives every
 * committed entry of any kind (see ENTRY_KIND), and must not throw on any input.
 *
 * In lockd, `LockStateMachine` implements it, and calls `LockTable`.
 */
export interface StateMachine {
  apply(run: EntryRun): void;
  /**
   * Describes why the last `apply` stopped at an entry that only a later version can read. The node then stops, and its
   * data stays as it is. Undefined if everything was applied.
   */
  readonly unreadable?: string | undefined;
  /** Starts a snapshot of the current state. The caller reads it chunk by chunk, and may call `apply` in between. */
  beginSnapshot(options?: SnapshotOptions): SnapshotReader;
  /** Starts replacing the whole state with a snapshot. The caller writes the snapshot's chunks in order. */
  beginRestore(): SnapshotWriter;
  /**
   * Resets the state to that before the first entry. Called when a node whose disk was full recovers in the same
   * process and reads its log again. Without this method, such a node waits for a restart of the process.
   */
  reset?(): void;
}

export interface SnapshotOptions {
  /**
   * Whether the snapshot overwrites an earlier one, of which only the pages that differ are written. A state machine
   * can save writes if it keeps unchanged content at its offset in the snapshot that it has restored. Default false.
   */
  readonly isInPlace?: boolean;
}

export interface SnapshotReader {
  /**
   * Returns the next chunk, or undefined at the end. Keep a chunk below about 256 KiB and a few milliseconds of work.
   * In an in-place snapshot, an empty chunk yields to the event loop.
   */
  next(): Uint8Array | undefined;
  /** Abandons the snapshot. `next` is not called again, so any state that was copied for it can be freed. */
  cancel(): void;
}

export interface SnapshotWriter {
  write(chunk: Uint8Array): void;
  /**
   * Called repeatedly after the last chunk is written. Does a few milliseconds of the remaining restore work, and
   * returns true if none is left. `finish` does whatever work is still left, all at once.
   */
  settle?(): boolean;
  /** Switches to the restored state at once. Throws on content that is not a whole, valid snapshot. */
  finish(): void;
}
