import type { Member, MemberView, NodeStatus } from '@lockd/client/protocol';
import type { NodeId } from '@lockd/raft';
import { type OpenDriver, STALL_REPORT_MS } from '@lockd/raft/node';
import type { RaftTimings } from '../metrics/raft-timings.ts';
import type { MetricsRegistry } from '../metrics/registry.ts';
import type { PeerTransport } from '../peers/peer-transport.ts';
import type { Clock } from '../support/clock.ts';

export interface VitalsDependencies {
  readonly self: NodeId;
  readonly version: string;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly metrics: MetricsRegistry;
  readonly driver: OpenDriver;
  readonly transport: PeerTransport;
  readonly timings: RaftTimings;
  readonly refusedCount: () => number;
}

/**
 * Health measurements of this node and of the other members, such as replication lag, for `lockd status` and
 * `/metrics`.
 */
export class Vitals {
  readonly #dependencies: VitalsDependencies;

  constructor(dependencies: VitalsDependencies) {
    this.#dependencies = dependencies;
    const { metrics, driver } = dependencies;
    metrics.gauge(
      'lockd_failure_tolerance',
      'Voters that can still fail without a loss of quorum. Only the leader exports it.',
      () => this.#failureTolerance(),
    );
    metrics.gauge(
      'lockd_member_lag_entries',
      'Committed entries that the member in the label `member` has not stored yet. Only the leader exports it.',
      () => {
        const { voters, learners } = driver.status().configuration;
        return [...voters, ...learners].flatMap((member) => {
          const value = this.#lagOf(member);
          return value === null ? [] : [{ labels: { member }, value }];
        });
      },
    );
  }

  status(
    members: readonly Member[],
  ): Pick<NodeStatus, 'syncMs' | 'eventLoopDelayMs' | 'freeBytes' | 'wallMs' | 'memberViews'> {
    return {
      ...this.latencies(),
      freeBytes: this.#dependencies.driver.freeBytes ?? null,
      wallMs: this.#dependencies.clock.wallMs(),
      memberViews: members.map(({ name }) => this.#viewOf(name as NodeId)),
    };
  }

  latencies(): { readonly syncMs: number | null; readonly eventLoopDelayMs: number | null } {
    const { driver, timings } = this.#dependencies;
    const { recentMs } = timings.sync;
    // A hung write has no measured duration yet, so report how long it has been pending.
    const { pendingWriteMs } = driver;
    return {
      syncMs: pendingWriteMs > (recentMs ?? 0) + 1 ? pendingWriteMs : recentMs,
      eventLoopDelayMs: timings.eventLoop.recentMs,
    };
  }

  #viewOf(name: NodeId): MemberView {
    const { self, version, transport, refusedCount } = this.#dependencies;
    const report = transport.healthOf(name);
    return {
      name,
      isConnected: name === self || transport.isConnected(name),
      version: name === self ? version : (transport.lastVersionOf(name)?.software ?? null),
      lag: this.#lagOf(name),
      roundTripMs: transport.roundTripMs(name),
      ...(name === self && { refusedCount: refusedCount() }),
      ...(report && { conditions: report.conditions, refusedCount: report.refusedCount }),
      ...(report?.syncMs !== undefined && { syncMs: report.syncMs, eventLoopDelayMs: report.eventLoopDelayMs }),
    };
  }

  #lagOf(name: NodeId): number | null {
    const { self, driver } = this.#dependencies;
    const { role, commitIndex, stableIndex } = driver.status();
    if (role !== 'leader') return null;
    const storedIndex = name === self ? stableIndex : (driver.progressOf(name)?.matchIndex ?? 0);
    // The lag is unknown for a member that has not responded to this leader yet.
    return storedIndex === 0 ? null : Math.max(0, commitIndex - storedIndex);
  }

  #failureTolerance(): number | undefined {
    const { role, configuration } = this.#dependencies.driver.status();
    if (role !== 'leader') return undefined;
    const spare = (voters: readonly NodeId[]): number =>
      voters.filter((voter) => this.#isStoring(voter)).length - (Math.floor(voters.length / 2) + 1);
    const { voters, outgoing } = configuration;
    return Math.max(0, outgoing.length === 0 ? spare(voters) : Math.min(spare(voters), spare(outgoing)));
  }

  /** Whether the member would store a new entry promptly. */
  #isStoring(name: NodeId): boolean {
    const { self, clock, electionTimeoutMs, driver, transport } = this.#dependencies;
    if (name === self) return !driver.isDiskStalled;
    const progress = driver.progressOf(name);
    return (
      transport.isConnected(name) &&
      progress?.state === 'replicate' &&
      clock.nowMs() - progress.lastHeardMs < electionTimeoutMs &&
      progress.stalledMs < STALL_REPORT_MS
    );
  }
}
