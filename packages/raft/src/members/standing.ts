import type { RaftNode } from '../core/raft-node.ts';
import type { StallMonitor } from '../node/stall-monitor.ts';
import type { Members } from './members.ts';

/** The facts that decide which of two conflicting clusters stops when they detect each other. */
export interface Standing {
  /** Number of voters, including those in configurations that are not applied yet. */
  readonly voters: number;
  /** Whether this node leads, or has heard from a leader within its election timeout. */
  readonly hasLeader: boolean;
  readonly commitIndex: number;
  /**
   * Describes the recovery from a backup or data directory that created this cluster. Undefined if it was bootstrapped.
   */
  readonly recovery: RecoveryStanding | undefined;
}

export interface RecoveryStanding {
  /** ID of the cluster whose data was recovered. Empty if it is unknown. */
  readonly source: string;
  readonly firstIndex: number;
  /** Whether clients of the lost cluster switch to this recovered cluster automatically. */
  readonly isSuccessor: boolean;
  /**
   * `pending`: this node is the only voter and has never served. `alone`: it is the only voter, and serves. `member`:
   * any other case.
   */
  readonly state: 'pending' | 'alone' | 'member';
}

/**
 * After a long process pause, a node reads old heartbeats from its sockets, and may follow a leader that is long gone.
 * So it reports having no leader for this many election timeouts after the pause.
 */
const STALE_LEADER_TIMEOUTS = 3;

export function standingOf(
  node: RaftNode,
  { members, stallMonitor }: { readonly members: Members; readonly stallMonitor: StallMonitor },
  electionTimeoutMs: number,
  nowMs: number,
): Standing {
  const { id, leader, commitIndex } = node.status();
  const voters = node.possibleVoters;
  const stall = stallMonitor.lastStall;
  const mayBeStale =
    stall !== undefined &&
    stall.lengthMs >= electionTimeoutMs &&
    nowMs - stall.endedAtMs < STALE_LEADER_TIMEOUTS * electionTimeoutMs;
  const { origin, succession } = members.registry;
  // Format 2 does not record a recovered cluster's `origin`, so fall back to the first index in `succession`.
  const firstIndex = origin?.firstIndex ?? succession?.firstIndex;
  const state = members.isPending ? 'pending' : voters.size === 1 && voters.has(id) ? 'alone' : 'member';
  return {
    voters: voters.size,
    hasLeader: leader !== undefined && !mayBeStale,
    commitIndex,
    recovery:
      firstIndex === undefined
        ? undefined
        : { source: origin?.source ?? '', firstIndex, isSuccessor: succession !== undefined, state },
  };
}
