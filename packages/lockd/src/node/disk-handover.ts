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
 * Minimum time between two transfers to the same voter. If all disks are full, leadership would otherwise circulate
 * forever.
 */
const PAUSE_MS = 60_000;
/** Retry interval if no voter qualifies. This node is not notified when another node comes back or frees disk space. */
const RETRY_MS = 1000;

/**
 * Transfers leadership if the leader's disk is almost full, because such a leader refuses all new locks. The free space
 * of the other nodes is unknown, so the leader tries the voters one after another. A new leader with a full disk does
 * the same.
 */
export class DiskHandover {
  readonly #dependencies: DiskHandoverDependencies;
  readonly #offeredMs = new Map<NodeId, number>();
  #isRetryScheduled = false;

  constructor(dependencies: DiskHandoverDependencies) {
    this.#dependencies = dependencies;
  }

  /** To be called after every change of status or condition, which includes a failed transfer. */
  check(): void {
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
      this.#scheduleRetry();
      return;
    }
    this.#offeredMs.set(next, nowMs);
    driver.transferLeadership(next);
  }

  #scheduleRetry(): void {
    if (this.#isRetryScheduled) return;
    this.#isRetryScheduled = true;
    this.#dependencies.clock.after(RETRY_MS, () => {
      this.#isRetryScheduled = false;
      this.check();
    });
  }
}
