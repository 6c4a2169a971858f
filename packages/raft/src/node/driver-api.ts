import type { ConfigurationChange } from '../core/configuration.ts';
import type { NodeId, ReadRound } from '../core/ids.ts';
import type { MemberProgress, ProposeResult, RaftStatus, Refusal } from '../core/options.ts';
import type { MemberAddress } from '../members/registry.ts';

/**
 * The operational state of a node, independent of its Raft role. The node votes and acknowledges entries only in
 * `serving`, `disk-full` and `removed`. `removed` means that another member has reported this node's removal.
 */
export type NodeCondition = 'serving' | 'joining' | 'damaged' | 'disk-full' | 'removed' | 'quarantined' | 'stopped';

/** A log write must be pending for this long before the disk is reported as stalled. Busy disks pause for less. */
export const STALL_REPORT_MS = 2000;

/**
 * Callbacks that the driver makes in each turn, after it has processed the turn's inputs. They must not throw, or call
 * back into `step`.
 */
export interface DriverEvents {
  /**
   * A quorum has confirmed leadership for all reads and lease renewals up to `round`, and their read index is applied.
   * Only called on a leader that is ready to serve.
   */
  onReadsConfirmed(round: ReadRound): void;
  /**
   * The role, term, leader, readiness or active configuration changed. Read rounds of an earlier term that are still
   * unconfirmed will never be confirmed.
   */
  onStatusChanged(status: RaftStatus): void;
  onConditionChanged(condition: NodeCondition, reason: string | undefined): void;
  /** The member registry changed, so `instanceOf` and `addressOf` may return different results. */
  onRegistryChanged?(): void;
  /**
   * Called at the start of every turn. Commands proposed in this callback are stored and sent in the same turn.
   * `onTurnEnd` always follows, so outgoing messages can be flushed there.
   */
  onTurnBegin?(): void;
  /**
   * Called at the end of every turn: flush frames to clients here. Also called once if the storage fails between turns.
   */
  onTurnEnd(): void;
}

/** What the driver has made durable since it was opened. */
export interface WriteCounters {
  /** Number of log writes. Each write stores one or a few database records, and costs one fsync. */
  writes: number;
  entries: number;
  /** Total size of the written entries, including each entry's kind byte but no storage overhead. */
  entryBytes: number;
}

/** Counters for the snapshots of this process, for metrics. */
export interface SnapshotCounters {
  made: number;
  /** Number of snapshots restored, both at the start and after receiving one from a leader. */
  restored: number;
  /** Longest time for which making a snapshot, or restoring one, has blocked the event loop. In milliseconds. */
  longestSliceMs: number;
  longestRestoreSliceMs: number;
  /** Duration in milliseconds, and size in bytes, of the last snapshot made. */
  lastMs: number;
  lastBytes: number;
}

/**
 * A running Raft node. All proposals of one event loop iteration are stored and sent together at the end of that
 * iteration (group commit), so an idle node adds no delay.
 */
export interface RaftDriver {
  /**
   * Proposes entries for the log, each starting with its kind byte. The caller must not use the buffer afterwards.
   * Returns at once; accepted entries are committed later or never. `awaitedBy` names a member that is notified of the
   * commit immediately.
   */
  propose(bytes: Uint8Array, start: number, ends: Uint32Array, awaitedBy?: NodeId): ProposeResult;
  /**
   * Requests a ReadIndex round (a leadership check by heartbeats) that starts after this call. A read may proceed once
   * `onReadsConfirmed` reports the returned round or a later one. `awaitedBy` is another member that serves the read.
   */
  requestRead(awaitedBy?: NodeId): { readonly type: 'round'; readonly round: ReadRound } | Refusal;
  proposeConfiguration(changes: readonly ConfigurationChange[]): ProposeResult;
  transferLeadership(to: NodeId | undefined): void;
  /** Proposes an entry that records a member's address. The address is forgotten when the member leaves. */
  proposeAddress(node: NodeId, address: MemberAddress): ProposeResult;
  addressOf(node: NodeId): MemberAddress | undefined;
  /** Returns the id of the data directory that is registered under the member's name. */
  instanceOf(node: NodeId): string | undefined;
  /**
   * Whether the member's data directory had been removed from the cluster, and was then registered again. False if this
   * node has restored a snapshot since.
   */
  isReadmitted(node: NodeId): boolean;
  /** Whether the data directory with this id belonged to a member that has left the cluster. */
  hasRemoved(instanceId: string): boolean;
  /** Returns the member's replication progress, or undefined if this node is not the leader. */
  progressOf(node: NodeId): MemberProgress | undefined;
  /** Whether the active configuration can no longer be rolled back. Only then may removed members be shut down. */
  isConfigurationConfirmed(): boolean;
  /** Schedules a turn. Call it after changing state that `onTurnEnd` must process. */
  wake(): void;
  /** Age of the log write in flight, in milliseconds. 0 if there is none. */
  readonly pendingWriteMs: number;
  /**
   * Whether the log write in flight is older than both `STALL_REPORT_MS` and `diskStallMs`. On a leader, `progressOf`
   * reports stalled disks of the other members.
   */
  readonly isDiskStalled: boolean;
  /**
   * Whether the condition is `disk-full`, or the free space is below `minFreeBytes` in another condition, such as
   * `joining`.
   */
  readonly isDiskFull: boolean;
  /** Free space on the device at the last measurement, in bytes. Undefined if it was never measured. */
  readonly freeBytes: number | undefined;
  readonly writeCounters: Readonly<WriteCounters>;
  readonly snapshotCounters: Readonly<SnapshotCounters>;
  /** Size of the log's records on disk in bytes, excluding the database's own overhead. */
  logBytes(): number;
  /** Makes a snapshot of this node's state now, whether or not one is due. */
  makeSnapshot(): void;
  status(): RaftStatus;
  condition(): NodeCondition;
  /**
   * Length of the last stall of the event loop in milliseconds, and when it ended. An idle node may miss a stall that
   * is shorter than the election timeout, and the only member of a cluster one that delays no timer.
   */
  lastStall(): { readonly lengthMs: number; readonly endedAtMs: number } | undefined;
  /**
   * Transfers leadership if this node leads (with a timeout), finishes the write in flight, and closes the storage. If
   * the disk hangs for `stopTimeoutMs`, the storage is left open, and the next start recovers as after a crash.
   */
  stop(): Promise<void>;
}
