import type { Configuration } from './configuration.ts';
import type { EntryRun } from './entry-run.ts';
import type { LogIndex, NodeId, ReadRound, Term } from './ids.ts';

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The sender's term. In a pre-vote request, the term in which the sender would campaign. */
  readonly term: Term;
}

/** RequestVote (§5.2) and PreVote, which only asks whether an election could be won (thesis §9.6). */
export interface VoteRequest extends Envelope {
  readonly type: 'vote-request';
  readonly preVote: boolean;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /**
   * Whether the campaign is part of a leadership transfer (thesis §3.10). Voters then answer although they are still in
   * contact with the leader.
   */
  readonly transfer: boolean;
}

export interface VoteResponse extends Envelope {
  readonly type: 'vote-response';
  readonly preVote: boolean;
  readonly granted: boolean;
}

/** AppendEntries with or without entries (§5.3). `runs` follow `previousIndex` without a gap. */
export interface AppendRequest extends Envelope {
  readonly type: 'append-request';
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly runs: readonly EntryRun[];
  readonly commitIndex: LogIndex;
}

export interface AppendResponse extends Envelope {
  readonly type: 'append-response';
  readonly success: boolean;
  /**
   * If `success`: the index up to which the sender's log is durable and equals the leader's. Otherwise the
   * `previousIndex` of the rejected append.
   */
  readonly matchIndex: LogIndex;
  /**
   * If refused: the largest index, and its term, at which the two logs may match. The leader tries there next (§5.3).
   */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
}

/**
 * Shows followers that the leader is alive, and carries the number of the current ReadIndex round. The transport never
 * queues it behind entries.
 */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  /** The leader's commit index, capped at this follower's match index. */
  readonly commitIndex: LogIndex;
  readonly round: ReadRound;
}

export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeat-response';
  readonly round: ReadRound;
}

/** Makes the receiver campaign at once (thesis §3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeout-now';
}

/** The index, term and configuration at which a snapshot was taken. The content is sent separately, as a file. */
export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** InstallSnapshot (§7). The driver delivers it after it has received and checked the whole content. */
export interface SnapshotRequest extends Envelope {
  readonly type: 'snapshot-request';
  readonly metadata: SnapshotMetadata;
}

export type Message =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | TimeoutNow
  | SnapshotRequest;

export function isResponse(message: Message): message is VoteResponse | AppendResponse | HeartbeatResponse {
  return (
    message.type === 'append-response' || message.type === 'heartbeat-response' || message.type === 'vote-response'
  );
}

/** Whether only a leader sends this type of message. */
export function isFromLeader(message: Message): message is AppendRequest | Heartbeat | SnapshotRequest {
  return message.type === 'append-request' || message.type === 'heartbeat' || message.type === 'snapshot-request';
}
