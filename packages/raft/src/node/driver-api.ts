import type { ConfigurationChange } from '../core/configuration.ts';
import type { NodeId, ReadRound } from '../core/ids.ts';
import type { MemberProgress, ProposeResult, RaftStatus, Refusal } from '../core/options.ts';
import type { MemberAddress } from '../members/registry.ts';

/**
 * The condition of a node, besides its role in Raft. Only in `serving`, `disk-full` and `removed` does it vote and
 * acknowledge entries. `removed` means that another member has reported the removal.
 */
export type NodeCondition = 'serving' | 'joining' | 'damaged' | 'disk-full' | 'removed' | 'quarantined' | 'stopped';

/** A disk is reported as stalled after this many milliseconds at the earliest. Busy disks pause for less. */
export const STALL_REPORT_MS = 2000;

/**
 * Callbacks from the driver's turn, after the turn's inputs were processed. They must not throw, or call back into
 * `step`.
 */
export interface DriverEvents {
  /** Reads and renewals up to `round` are confirmed, and the state machine has applied `index`. Only on a ready leader. */
  onReadsConfirmed(round: ReadRound): void;
  /** Role, term, leader, readiness or the configuration in force changed. Unconfirmed rounds of an earlier term will never be confirmed. */
  onStatusChanged(status: RaftStatus): void;
  onConditionChanged(condition: NodeCondition, reason: string | undefined): void;
  /** What `instanceOf` and `addressOf` answer may have changed. */
  onRegistryChanged?(): void;
  /**
   * The first call of every turn. Commands that are proposed here are stored and sent in this turn. `onTurnEnd`
   * follows, so messages that can wait for it need no flush of their own.
   */
  onTurnBegin?(): void;
  /**
   * The last call of every turn: flush frames to clients here. Also called once if the storage fails outside a turn.
   */
  onTurnEnd(): void;
}

/** What the driver has made durable since it was opened. */
export interface WriteCounters {
  /** Number of writes. Each one is one record or a few, and one sync. */
  writes: number;
  entries: number;
  /** Size of the entries alone, kind bytes included. */
  entryBytes: number;
}

/** Counters for the snapshots of this process, for metrics. */
export interface SnapshotCounters {
  made: number;
  /** Number of snapshots restored, both at the start and after receiving one from a leader. */
  restored: number;
  /** Longest piece of work at a time, in milliseconds, while making a snapshot and while restoring one. */
  longestSliceMs: number;
  longestRestoreSliceMs: number;
  /** Duration in milliseconds, and size in bytes, of the last snapshot made. */
  lastMs: number;
  lastBytes: number;
}

/**
 * A running node. Everything that is called in one turn of the event loop is proposed, stored and sent together at
 * its end (group commit); an idle node adds no delay.
 */
export interface RaftDriver {
  /**
   * Proposes entries for the log, each with its kind byte. The caller must not use the buffer afterwards. The answer
   * comes at once, the commit later or never. `awaitedBy` names a member that is notified of the commit at once.
   */
  propose(bytes: Uint8Array, start: number, ends: Uint32Array, awaitedBy?: NodeId): ProposeResult;
  /** Requests a round that starts after this call. A read may proceed once `onReadsConfirmed` reports this round or a later one. */
  requestRead(): { readonly type: 'round'; readonly round: ReadRound } | Refusal;
  proposeConfiguration(changes: readonly ConfigurationChange[]): ProposeResult;
  transferLeadership(to: NodeId | undefined): void;
  /** Proposes an entry that records a member's address. The address is forgotten when the member leaves. */
  proposeAddress(node: NodeId, address: MemberAddress): ProposeResult;
  addressOf(node: NodeId): MemberAddress | undefined;
  /** Returns the id of the data directory that is registered under the member's name. */
  instanceOf(node: NodeId): string | undefined;
  /** Whether this data directory belonged to a member that has left the cluster. */
  hasRemoved(instanceId: string): boolean;
  /** Returns the member's replication progress, or undefined if this node is not the leader. */
  progressOf(node: NodeId): MemberProgress | undefined;
  /**
   * Whether the configuration in force can no longer be taken back. Then members that it leaves out are not needed any
   * more.
   */
  isConfigurationConfirmed(): boolean;
  /** Schedules the work of this turn, for callers that changed something that `onTurnEnd` should see. */
  wake(): void;
  /** Age of the log write in flight, in milliseconds. 0 if there is none. */
  readonly pendingWriteMs: number;
  /**
   * Whether the log write in flight is older than `STALL_REPORT_MS` and than `diskStallMs`. A leader sees the same of
   * other members in `progressOf`.
   */
  readonly isDiskStalled: boolean;
  /** Whether the condition is `disk-full`, or the free space is below `minFreeBytes` in another condition, such as `joining`. */
  readonly isDiskFull: boolean;
  /** Free space on the device at the last measurement, in bytes. Undefined if it was never measured. */
  readonly freeBytes: number | undefined;
  readonly writeCounters: Readonly<WriteCounters>;
  readonly snapshotCounters: Readonly<SnapshotCounters>;
  /** Bytes of the log's records on the disk, without what the database needs for itself. */
  logBytes(): number;
  /** Makes a snapshot of this node's state now, whether or not one is due. */
  makeSnapshot(): void;
  status(): RaftStatus;
  condition(): NodeCondition;
  /** Length of the last stall of the event loop in milliseconds, and when it ended. */
  lastStall(): { readonly lengthMs: number; readonly endedAtMs: number } | undefined;
  /**
   * Transfers leadership if this node leads (with a timeout), finishes the write in flight, and closes the storage. If
   * the disk hangs for `stopTimeoutMs`, the storage is left open, and the next start recovers as after a crash.
   */
  stop(): Promise<void>;
}
