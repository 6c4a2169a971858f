import type { EntryRun } from '../core/entry-run.ts';

/**
 * The state machine that the log is applied to. All calls are synchronous, in log order, in the driver's turn. `apply`
 * receives every committed entry of any kind (see ENTRY_KIND), and must not throw on any input.
 */
export interface StateMachine {
  apply(run: EntryRun): void;
  /**
   * Describes why the last `apply` stopped at an entry that only a later version can read. The node then stops, and its
   * data stays as it is. Undefined where everything was applied.
   */
  readonly unreadable?: string | undefined;
  /** Starts a snapshot of the current state. `next` yields slices of bounded work while `apply` continues. */
  beginSnapshot(): SnapshotReader;
  /** Starts a replacement of the whole state by a snapshot's content, fed in order. */
  beginRestore(): SnapshotWriter;
  /**
   * Resets the state to that before the first entry. Called when a node whose disk was full recovers in the same
   * process and reads its log again. Without this method, such a node waits for a restart of the process.
   */
  reset?(): void;
}

export interface SnapshotReader {
  /** The next chunk (at most about 256 KiB, at most a few milliseconds of work; better less), or undefined at the end. */
  next(): Uint8Array | undefined;
  /** Ends the snapshot early. `next` is not called any more, so discard any saved copies. */
  cancel(): void;
}

export interface SnapshotWriter {
  write(chunk: Uint8Array): void;
  /**
   * Called after all chunks are written. Does a part of the remaining work, for at most a few milliseconds. Returns
   * true if none is left. If this method is missing or was not called until then, `finish` does all of the work at
   * once.
   */
  settle?(): boolean;
  /** Switches to the restored state at once. Throws on content that is not a whole, valid snapshot. */
  finish(): void;
}
