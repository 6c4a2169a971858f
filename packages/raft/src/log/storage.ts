import type { Configuration } from '../core/configuration.ts';
import type { EntryRun } from '../core/entry-run.ts';
import type { LogIndex, Term } from '../core/ids.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import type { HardState, PersistDuty } from '../core/ready.ts';

/** Why a data directory must not be used: the node neither votes nor acknowledges. */
export interface Damage {
  /** Description of the problem, for the operator. */
  readonly reason: string;
}

/** Why a node with intact data must not serve: its cluster would compete with another one. */
export interface Quarantine {
  /** A machine-readable code, chosen by the caller of `quarantine`. */
  readonly cause: string;
  /** The evidence, for the operator. */
  readonly reason: string;
}

/** What a data directory holds after recovery. */
export interface Recovered {
  readonly hardState: HardState;
  readonly runs: readonly EntryRun[];
  readonly snapshot: SnapshotMetadata | undefined;
  /** Random identity of this directory, made when it was first used. */
  readonly instanceId: string;
  /** Number of this start of this directory: 1, 2, 3, … */
  readonly incarnation: number;
  /** Random ids of this start and of earlier ones, newest first. They distinguish the directory from an older copy of it. */
  readonly starts: readonly string[];
  /** Whether the log and the hard state were empty, so that this directory has never voted or acknowledged anything. */
  readonly isEmpty: boolean;
  /** The cluster id that `rememberClusterId` was last given. */
  readonly clusterId: string | undefined;
  /**
   * The directory was copied or moved since it was last used, or was marked with `setDoubt`. It may lack acknowledged entries, or another node may be running
   * with a copy.
   */
  readonly isInDoubt?: boolean | undefined;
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
  /** Bytes of the log's records, without what the database needs for itself. 0 while the storage is closed. */
  readonly logBytes?: number;
  /** Checks and reads everything. A damaged directory is reported as damaged again at the next start. */
  recover(): Promise<Recovered | { readonly damage: Damage }>;
  /** First use: writes the bootstrap configuration as entry 1 of term 1. Durable when resolved. */
  bootstrap(configuration: Configuration): Promise<void>;
  /**
   * Makes one write durable: one record, one sync. Where `hardState` is present its marker is durable too when
   * resolved; otherwise the marker may lag by up to 10 ms. Called again only after the last call has resolved.
   */
  persist(duty: PersistDuty): Promise<void>;
  /** Drops the blocks that end at or before `index`. Safety does not depend on when this completes. */
  compact(index: LogIndex, term: Term): Promise<void>;
  /** A sink for the state machine's snapshot, or for one received from the leader. */
  createSnapshot(metadata: SnapshotMetadata): Promise<SnapshotSink>;
  /** The content of the newest snapshot. */
  openSnapshot(): Promise<SnapshotSource | undefined>;
  /** Caches the cluster ID for the next start. Durable with the next write at the latest. The log is authoritative. */
  rememberClusterId(clusterId: string): Promise<void>;
  /** Durably marks the directory as damaged, for a cause that its own checks cannot detect. Closes the storage. */
  markDamaged(reason: string): Promise<void>;
  /** Sets `quarantine` for every later `recover`, and changes no data. Durable when resolved. */
  markQuarantined?(quarantine: Quarantine): Promise<void>;
  /** Sets `isInDoubt` for the next `recover`. Durable when resolved. */
  setDoubt?(isInDoubt: boolean): Promise<void>;
  /** Space left on the device, in bytes. Rejects with `STORAGE_DAMAGED` where the data directory was removed or replaced meanwhile. */
  freeBytes(): Promise<number>;
  /** Flushes the marker and closes the storage. `recover` may be called again afterwards. Rejects if a write fails. */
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
