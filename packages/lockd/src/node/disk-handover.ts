import type { MemberProgress, NodeId, RaftStatus } from '@lockd/raft';
import type { NodeCondition } from '@lockd/raft/node';
import type { Clock } from '../support/clock.ts';

export interface DiskHandoverDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  readonly driver: {
    status(): RaftStatus;
    condition(): NodeCondition;
    progressOf(node: NodeId): MemberProgress | undefined;
    transferLeadership(to: NodeId): void;
  };
}

/**
 * A voter is not offered leadership again before this time. If no node has room, leadership would otherwise move around
 * without end.
 */
const PAUSE_MS = 60_000;
/**
 * If nobody can be offered leadership, look again after this time. Another node may return or get more room, and does
 * not tell this one.
 */
const LOOK_AGAIN_MS = 1000;

/**
 * Hands leadership over if the leader's disk is almost full. Such a leader refuses all new locks, even if the other
 * nodes have room. It does not know how full their disks are, so it tries one after the other. A new leader without
 * room does the same.
 */
export class DiskHandover {
  readonly #dependencies: DiskHandoverDependencies;
  readonly #offeredMs = new Map<NodeId, number>();
  #willLookAgain = false;

  constructor(dependencies: DiskHandoverDependencies) {
    this.#dependencies = dependencies;
  }

  /** To be called after every change of status or condition, which includes a failed transfer. */
  look(): void {
    const { self, clock, electionTimeoutMs, driver } = this.#dependencies;
    const { role, isReady, transferringTo, configuration } = driver.status();
    if (driver.condition() !== 'disk-full' || role !== 'leader' || !isReady || transferringTo !== undefined) return;
    const nowMs = clock.nowMs();
    const next = configuration.voters.find((voter) => {
      const progress = voter === self ? undefined : driver.progressOf(voter);
      if (progress === undefined || progress.stalledMs >= electionTimeoutMs) return false;
      const offeredMs = this.#offeredMs.get(voter) ?? Number.NEGATIVE_INFINITY;
      return nowMs - progress.lastHeardMs < electionTimeoutMs && nowMs - offeredMs >= PAUSE_MS;
    });
    if (next === undefined) {
      this.#lookAgain();
      return;
    }
    this.#offeredMs.set(next, nowMs);
    driver.transferLeadership(next);
  }

  #lookAgain(): void {
    if (this.#willLookAgain) return;
    this.#willLookAgain = true;
    this.#dependencies.clock.after(LOOK_AGAIN_MS, () => {
      this.#willLookAgain = false;
      this.look();
    });
  }
}
