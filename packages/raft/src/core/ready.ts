import type { EntryRun } from './entry-run.ts';
import type { LogIndex, NodeId, ReadRound, Term } from './ids.ts';
import type { LogPoint } from './log.ts';
import type { Message, SnapshotMetadata } from './message.ts';

/**
 * State that must survive a crash, besides the log (§5, figure 2). `commitIndex` is only a hint that speeds up
 * recovery.
 */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  readonly commitIndex: LogIndex;
  /**
   * The entry at which a leader admitted this data directory. Absent if the directory took part in the bootstrap. If a
   * storage does not keep it, a node that restarts before it has caught up can be taken for a former member of its name.
   */
  readonly admission?: LogPoint;
}

/** One write of hard state and entries to stable storage. Either all of it becomes durable, or the node stops. */
export interface PersistDuty {
  /** Sequence number of the write. The driver passes it back in the `persisted` input. */
  readonly write: number;
  /** Present if the hard state changed. It must be durable before the driver reports `persisted`. */
  readonly hardState: HardState | undefined;
  /** Entries in order. They replace everything that the disk has from the first one's index on. May be empty. */
  readonly runs: readonly EntryRun[];
  /** Term and index of the last entry of the log after this write. The driver repeats them in `persisted`. */
  readonly term: Term;
  readonly lastIndex: LogIndex;
}

/**
 * The work that the driver must do for a node. The items are independent, so several may be in progress at once. The
 * driver reports each completion with an input. `messages` may be sent at once: the node itself holds back every
 * message that depends on a write until that write is `persisted`.
 */
export interface Ready {
  /** Send these now, in order, each to `message.to`. */
  readonly messages: readonly Message[];
  /** The next write to storage. At most one is in flight, and changes made meanwhile go into the following write. */
  readonly persist: PersistDuty | undefined;
  /** Apply these in order, then answer with `applied`. They are committed, but may not be durable on this node yet. */
  readonly committed: readonly EntryRun[];
  /** All ReadIndex rounds up to `round` are confirmed. Serve their reads and lease renewals once `index` is applied. */
  readonly reads: { readonly round: ReadRound; readonly index: LogIndex } | undefined;
  /** Send the newest snapshot to these peers. */
  readonly sendSnapshots: readonly { readonly to: NodeId; readonly atLeast: LogIndex }[];
  /** Replace the whole log and the state machine by this received snapshot. */
  readonly install: SnapshotMetadata | undefined;
  /**
   * This node has lost entries that it acknowledged to its leader, or has a committed entry that differs from the
   * leader's. It no longer votes, campaigns or answers. The process must stop and alert the operator. Reported once.
   */
  readonly forgotten: ForgottenLog | undefined;
}

export interface ForgottenLog {
  readonly leader: NodeId;
  /** The highest log index that this node had acknowledged to the leader. */
  readonly acknowledgedIndex: LogIndex;
  /** Index of the last entry that is actually in this node's log. */
  readonly lastIndex: LogIndex;
  /** Present if no entry is missing, but a committed entry has another term at the leader. */
  readonly conflict?: { readonly index: LogIndex; readonly term: Term; readonly leaderTerm: Term } | undefined;
}
