import type { Configuration } from './configuration.ts';
import type { EntryRun } from './entry-run.ts';
import type { LogIndex, NodeId, Term } from './ids.ts';
import type { NodeFacts } from './node-facts.ts';
import type { HardState } from './ready.ts';
import type { TraceEvent } from './trace.ts';

/**
 * Returns a whole number in [0, bound), uniformly distributed. `bound` is at most 2^32. The only source of randomness
 * in the core, so tests can seed it.
 */
export type Random = (bound: number) => number;

export interface RaftOptions {
  readonly id: NodeId;
  /** T, in milliseconds. The election timeout is drawn from [T, 2T). Default 500. */
  readonly electionTimeoutMs: number;
  /** Time between two heartbeats, in milliseconds. At most T / 5. Default 100. */
  readonly heartbeatMs: number;
  readonly random: Random;
  /**
   * Bounds on what was sent to one follower and is not acknowledged. Defaults: 8 messages, 1 MiB. A follower that only
   * answers heartbeats is exempt from the bound on messages, until its next acknowledgement.
   */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /** Largest total size in bytes of the entries in one message. A larger entry is sent alone. Default 256 KiB. */
  readonly maxAppendBytes: number;
  /**
   * Largest total size in bytes of entries that were proposed and are not committed. Beyond it, `propose` refuses.
   * Default 16 MiB.
   */
  readonly maxUncommittedBytes: number;
  /**
   * Whether learners get their entries in batches, with the heartbeats. No commit waits for a learner, so that only
   * saves the leader messages. It applies beside three or more voters. Default false.
   */
  readonly batchesForLearners?: boolean | undefined;
  /**
   * Returns the payload of the entry that a new leader appends at the start of its term (Raft's no-op entry), without
   * the kind byte. Called once for each term that the node wins.
   */
  readonly termStartPayload: (lastIndex: LogIndex) => Uint8Array;
  /**
   * Whether `node` has reused the name of a member, and so is not the node that the active configuration refers to. Its
   * votes and acknowledgements then do not count. Default: always false.
   */
  readonly isReplaced?: ((node: NodeId) => boolean) | undefined;
  /** Called synchronously with every state transition, for tracing. It may read the node, but must not change it. */
  readonly trace?: ((event: TraceEvent) => void) | undefined;
}

/** State that recovery found on the disk. */
export interface InitialState {
  readonly hardState: HardState;
  /** The entries after the snapshot, in order, without gaps. */
  readonly runs: readonly EntryRun[];
  /** Index and term of the last entry in the snapshot. Both are 0 without a snapshot. */
  readonly snapshotIndex: LogIndex;
  readonly snapshotTerm: Term;
  /**
   * The configuration at `snapshotIndex`, or the bootstrap configuration if that is 0. Later configurations take effect
   * when their entries are applied.
   */
  readonly configuration: Configuration;
  /** Last entry that the state machine already contains. At least `snapshotIndex`. */
  readonly appliedIndex: LogIndex;
}

/** The reason why a request was refused. A refused request has no effect. */
export type Refusal =
  | { readonly type: 'refused'; readonly reason: 'not-leader'; readonly leader: NodeId | undefined }
  | {
      readonly type: 'refused';
      readonly reason: 'transferring' | 'overloaded' | 'change-pending' | 'not-ready' | 'invalid';
      readonly leader: NodeId | undefined;
    };

export type ProposeResult = { readonly type: 'accepted'; readonly firstIndex: LogIndex; readonly term: Term } | Refusal;

/** State of the node, for monitoring and tests. */
export interface RaftStatus extends NodeFacts {
  readonly id: NodeId;
  /**
   * Whether this node leads and has applied the first entry of its own term. Only then may it serve reads and
   * acknowledge renewals.
   */
  readonly isReady: boolean;
  readonly transferringTo: NodeId | undefined;
}

/** How far the leader has replicated its log to one member. */
export interface MemberProgress {
  /** Everything up to this index is known to be durable at the member. */
  readonly matchIndex: LogIndex;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  /** Time of the member's last response, on the clock that is passed to `step` as `nowMs`. */
  readonly lastHeardMs: number;
  /** Bytes of entries that were sent to the member and are not acknowledged yet. */
  readonly inflightBytes: number;
  /**
   * For how long the member has answered heartbeats without storing the entries that it lacks, in milliseconds. It
   * grows while the member's disk hangs or it installs a snapshot, but not while the member does not respond at all.
   */
  readonly stalledMs: number;
  /** Index of the leader's last compacted entry. A member with a lower `matchIndex` needs a snapshot. */
  readonly baseIndex: LogIndex;
}
