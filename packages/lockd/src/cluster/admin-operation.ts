import type { AdminAnswer } from '@lockd/client/protocol';
import type { NodeId, RaftStatus } from '@lockd/raft';
import { type OpenDriver, STALL_REPORT_MS } from '@lockd/raft/node';
import type { PeerAddresses } from '../peers/peer-addresses.ts';
import type { SplitBrainGuard } from '../peers/split-brain-guard.ts';
import type { Clock } from '../support/clock.ts';
import type { LevelKeeper } from './level-keeper.ts';

/** What an admin operation, such as `lockd member add`, needs from the leader's node. */
export interface Cluster {
  readonly self: NodeId;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly electionTimeoutMs: number;
  readonly driver: Pick<
    OpenDriver,
    | 'status'
    | 'condition'
    | 'proposeConfiguration'
    | 'proposeAddress'
    | 'addressOf'
    | 'instanceOf'
    | 'isReadmitted'
    | 'progressOf'
    | 'isConfigurationConfirmed'
    | 'isDiskStalled'
    | 'transferLeadership'
    | 'makeSnapshot'
  >;
  /** The addresses at which this node and its clients reach the members. */
  readonly addresses: Pick<PeerAddresses, 'peerAddressOf' | 'advertisedBy' | 'clientAddressOf'>;
  readonly levels: Pick<LevelKeeper, 'current' | 'verdict' | 'raise'>;
  readonly guard?: Pick<SplitBrainGuard, 'bootstrapWarning'>;
  /** Begins a linearizable read. */
  read(pending: { answer(): void; fail(): void }): void;
  /** Whether the members are embedded instances. */
  readonly isInstance?: boolean;
}

/**
 * Result of an operation's step if this node is not, or no longer, the leader. The request is then forwarded to the
 * current leader, which is safe because operations are idempotent. The operator never sees this value.
 */
export const ASK_LEADER = 'ask-leader';
export type Step = AdminAnswer | typeof ASK_LEADER | undefined;

/** One admin request, such as adding a member, while the leader executes it. */
export interface Operation {
  /** Advances the operation. Returns undefined if the operation has not finished, and the caller must call again. */
  step(): Step;
  /** Returns the operator's answer if the operation is not done in time. */
  timeoutAnswer(): AdminAnswer;
}

export interface OperationArguments {
  readonly name: string | undefined;
  readonly peer: string | undefined;
  readonly client: string | undefined;
  readonly force: boolean;
  /**
   * Whether the request is a retry after a leader's answer was lost. If the requested change is already in effect, the
   * first attempt may have made it.
   */
  readonly isRepeated: boolean;
}

export function refused(
  reason: string,
  message: string,
  more: Readonly<Record<string, unknown>> = {},
): Extract<AdminAnswer, { ok: false }> {
  return { ...more, ok: false, reason, message };
}

export function roleOf({ configuration }: RaftStatus, node: NodeId): 'voter' | 'learner' | undefined {
  const { voters, outgoing, learners, learnersNext } = configuration;
  if (voters.includes(node)) return 'voter';
  if (learners.includes(node) || learnersNext.includes(node)) return 'learner';
  return outgoing.includes(node) ? 'voter' : undefined;
}

/** Whether the leader has had a response from the member within two election timeouts. */
export function isReachable(cluster: Cluster, node: NodeId): boolean {
  if (node === cluster.self) return true;
  const progress = cluster.driver.progressOf(node);
  return (
    progress !== undefined &&
    progress.matchIndex > 0 &&
    cluster.clock.nowMs() - progress.lastHeardMs < 2 * cluster.electionTimeoutMs
  );
}

/** Whether the member runs but has stopped storing entries, as when its disk hangs. It may be the leader. */
export function isStalled(cluster: Cluster, node: NodeId): boolean {
  const { electionTimeoutMs, clock, driver } = cluster;
  if (node === cluster.self) return driver.isDiskStalled;
  const progress = driver.progressOf(node);
  return (
    progress !== undefined &&
    progress.stalledMs >= Math.max(STALL_REPORT_MS, electionTimeoutMs) &&
    clock.nowMs() - progress.lastHeardMs < 2 * electionTimeoutMs
  );
}

/**
 * Returns the fraction of the leader's retained log that the member has stored (`progress`, from 0 to 1), and the
 * number of entries that it lacks (`lag`). Both count from the leader's first entry, because log indexes do not start
 * at 0 but at a timestamp in microseconds.
 */
export function replicationOf(cluster: Cluster, node: NodeId): { readonly progress: number; readonly lag: number } {
  const { driver, self } = cluster;
  const { lastIndex, stableIndex } = driver.status();
  const own = { matchIndex: driver.isDiskStalled ? stableIndex : lastIndex, baseIndex: 0 };
  const { matchIndex = 0, baseIndex = 0 } = (node === self ? own : driver.progressOf(node)) ?? {};
  if (matchIndex >= lastIndex) return { progress: 1, lag: 0 };
  const kept = Math.max(1, lastIndex - baseIndex);
  const lag = matchIndex === 0 ? kept : lastIndex - matchIndex;
  return { progress: Math.max(0, 1 - lag / kept), lag };
}

/** Limits and timing of admin requests. */
export const OPERATION_LIMITS = {
  /** Operator requests in progress on one node. */
  maxPending: 64,
  /** After this timeout, the operator gets an answer with the current state. */
  timeoutMs: 15_000,
  /** Time between two steps of an operation. */
  stepMs: 20,
  /** A learner that lacks more entries than this is not promoted, because commits would wait for it. */
  promoteLagEntries: 2000,
  /** The longest address that the log can store. Without this check, an unreachable member would be added. */
  maxAddressLength: 1024,
} as const;
