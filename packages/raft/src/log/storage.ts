import type { Configuration } from '../core/configuration.ts';
import type { EntryRun } from '../core/entry-run.ts';
import type { LogIndex, Term } from '../core/ids.ts';
import type { LogPoint } from '../core/log.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { HardState, PersistDuty } from '../core/ready.ts';
import type { SnapshotOptions } from '../node/state-machine.ts';

/** Why a data directory must not be used. A node with such a directory neither votes nor acknowledges entries. */
export interface Damage {
  /** Description of the problem, for the operator. */
  readonly reason: string;
}

/** Why a node with intact data must not serve: its cluster would compete with another one. */
export interface Quarantine {
  /** A machine-readable code, chosen by the caller of `quarantine`. */
  readonly cause: string;
  /** A description of the conflict with the other cluster, for the operator. */
  readonly reason: string;
}

/** What a data directory holds after recovery. */
export interface Recovered {
  readonly hardState: HardState;
  readonly runs: readonly EntryRun[];
  readonly snapshot: SnapshotMetadata | undefined;
  /** Random identity of this directory, made when it was first used. */
  readonly instanceId: string;
  /** How often a node has been started on this directory, including this start. */
  readonly incarnation: number;
  /**
   * Random ids of this start and of earlier ones, newest first. They distinguish the directory from an older copy of
   * it.
   */
  readonly starts: readonly string[];
  /** Whether the log and the hard state were empty, so that this directory has never voted or acknowledged anything. */
  readonly isEmpty: boolean;
  /** The cluster id that `rememberClusterId` was last given. */
  readonly clusterId: string | undefined;
  /**
   * The directory was copied or moved since it was last used, or was marked with `setDoubt`. It may lack acknowledged
   * entries, or another node may be running with a copy.
   */
  readonly isInDoubt?: boolean | undefined;
  /** The member that has committed entries beyond this log, as given to `setDoubt`. */
  readonly outdatedBy?: string | undefined;
  /** Set if `markQuarantined` was called on this directory. */
  readonly quarantine?: Quarantine | undefined;
}

/**
 * Where a node keeps log, hard state and snapshots. Implementations: LevelDB (log-store.ts) and the simulated
 * disk (../testing). Both pass the same conformance suite. Every rejection means "unknown whether written": the
 * driver stops the node.
 */
export interface LogStorage {
  /** The newest data format that this storage can keep. */
  readonly latestFormat: number;
  /** The newest data format that any log entry introduces, committed or not. 1 if none does. */
  readonly formatInUse: number;
  /** Size of the log's records in bytes, excluding the database's own overhead. 0 while the storage is closed. */
  readonly logBytes?: number;
  /** Opens the storage, and verifies and reads all its data. Damage is reported again at every later start. */
  recover(): Promise<Recovered | { readonly damage: Damage }>;
  /** First use: writes the bootstrap configuration as entry 1 of term 1. Durable when resolved. */
  bootstrap(configuration: Configuration): Promise<void>;
  /**
   * Makes one write durable, with one fsync. The marker file, which records the last synced write, is updated before
   * this resolves if `hardState` is present, and otherwise within 10 ms. Calls must not overlap.
   */
  persist(duty: PersistDuty): Promise<void>;
  /**
   * Of the records that end at or before `index`, skips the last `records`, and returns the end of the one before them.
   * Undefined if there is none. Without this method, only bytes limit the log.
   */
  pointBefore?(index: LogIndex, records: number): LogPoint | undefined;
  /** Deletes the records whose entries are all at or before `index`. Safety does not depend on when this completes. */
  compact(index: LogIndex, term: Term): Promise<void>;
  /**
   * Starts writing a snapshot: either one of this node's state machine, or one received from the leader. With
   * `isInPlace`, it overwrites the snapshot before the newest one, and keeps the newest one for the next such call.
   */
  createSnapshot(metadata: SnapshotMetadata, options?: SnapshotOptions): Promise<SnapshotSink>;
  /** Opens the newest snapshot for reading. Resolves to undefined if there is none. */
  openSnapshot(): Promise<SnapshotSource | undefined>;
  /** Caches the cluster ID for the next start. Durable with the next write at the latest. The log is authoritative. */
  rememberClusterId(clusterId: string): Promise<void>;
  /** Durably marks the directory as damaged, for a cause that its own checks cannot detect. Closes the storage. */
  markDamaged(reason: string): Promise<void>;
  /** Sets `quarantine` for every later `recover`, and changes no data. Durable when resolved. */
  markQuarantined?(quarantine: Quarantine): Promise<void>;
  /** Durably sets or clears the flag that this directory may be a copy. `recover` returns it as `isInDoubt`. */
  setDoubt?(isInDoubt: boolean, outdatedBy?: string): Promise<void>;
  /**
   * Returns the free disk space in bytes. Rejects with `STORAGE_DAMAGED` if the data directory was removed or replaced.
   */
  freeBytes(): Promise<number>;
  /** Rejects like `freeBytes`, but measures nothing. Without it, `freeBytes` is called instead. */
  readonly checkDirectory?: (() => Promise<void>) | undefined;
  /**
   * Finishes pending writes and closes the storage. `recover` may be called again afterwards. Rejects if a write fails.
   */
  close(): Promise<void>;
}

export interface SnapshotSink {
  write(chunk: Uint8Array): Promise<void>;
  /**
   * Syncs the file, then records it in the database as the newest snapshot. With `replaceLog`, the same batch drops the
   * whole log.
   */
  commit(options: { readonly replaceLog: boolean }): Promise<void>;
  abort(): Promise<void>;
  /** Hash of everything written so far, as in `SnapshotSource.contentHash`. */
  contentHash(): string;
}

export interface SnapshotSource {
  readonly metadata: SnapshotMetadata;
  /** Hash of the whole content, hexadecimal. */
  readonly contentHash: string;
  readonly byteLength: number;
  /** Bytes from `offset`, at most `length`; empty at the end. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}
