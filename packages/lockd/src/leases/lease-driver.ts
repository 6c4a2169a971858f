import type { RaftStatus } from '@lockd/raft';
import type { TurnSchedule } from '@lockd/raft/node';
import { encodeCommand } from '../lock-table/commands/command.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { Clock } from '../support/clock.ts';
import { type Proposer, proposeEncoded } from '../support/proposer.ts';
import type { LeaseManager } from './lease-manager.ts';

export interface LeaseDriverDependencies {
  readonly clock: Clock;
  readonly leases: LeaseManager;
  readonly table: LockTable;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Proposer;
  readonly metrics: MetricsRegistry;
  /** `flushAll` proposes the client commands that this node has read and still holds back (see ../requests/group-commit.ts). */
  readonly route: { flushAll(): void };
}

/** Pause after a refused proposal, or if this node is behind the log. */
const RETRY_MS = 50;

/** Node cannot time more than 2^31 - 1 ms: it turns longer times into 1 ms. Records of `once` may last up to a year. */
const LONGEST_TIMER_MS = 24 * 3600 * 1000;

/**
 * Passes the time and the leadership status to the lease manager. Proposes the expiries that it returns, at once and
 * only to this node's own Raft. They must not be kept or forwarded.
 */
export class LeaseDriver {
  readonly #dependencies: LeaseDriverDependencies;
  #timer: { readonly dueMs: number; readonly cancel: () => void } | undefined;
  readonly #delayedMs: Counter;
  #notBeforeMs = 0;
  /** When the timer fired whose deadlines `proposeExpiries` has not checked yet. */
  #firedAtMs: number | undefined;
  #readyTerm: number | undefined;

  constructor(dependencies: LeaseDriverDependencies) {
    this.#dependencies = dependencies;
    const { metrics } = dependencies;
    metrics.collectedCounter(
      'lockd_lease_extension_seconds_total',
      'Total time by which this leader delayed lease expiry to read pending messages.',
      () => this.#delayedMs.value / 1000,
    );
    this.#delayedMs = metrics.counter(
      'lockd_lease_extension_milliseconds_total',
      'Older form of lockd_lease_extension_seconds_total.',
    );
  }

  onStatus(status: RaftStatus): void {
    const { leases, table, clock } = this.#dependencies;
    const readyTerm = status.role === 'leader' && status.isReady ? status.term : undefined;
    if (readyTerm !== this.#readyTerm) {
      this.#readyTerm = readyTerm;
      if (readyTerm === undefined) leases.lostLeadership();
      else leases.becameReady(readyTerm, clock.nowMs(), table);
    }
    leases.setTransferring(status.transferringTo !== undefined);
    this.arm();
  }

  /** Sets the timer for the next deadline. To be called at the end of each turn. */
  arm(): void {
    const { leases, clock, turns } = this.#dependencies;
    const nextMs = leases.nextDeadlineMs();
    if (nextMs === undefined) return;
    const earliestMs = Math.max(nextMs, this.#notBeforeMs);
    if (this.#timer !== undefined && this.#timer.dueMs <= earliestMs) return;
    const dueMs = Math.min(earliestMs, clock.nowMs() + LONGEST_TIMER_MS);
    this.#timer?.cancel();
    // Timers run before the event loop has read the sockets. So the sockets are read once before anything ends. Then
    // renewals that arrived in time count, however long this process stood still. A dead client gains nothing from it.
    const cancel = clock.after(Math.max(0, dueMs - clock.nowMs()), () => {
      this.#timer = undefined;
      this.#firedAtMs = clock.nowMs();
      turns.wake();
    });
    this.#timer = { dueMs, cancel };
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#dependencies.leases.lostLeadership();
  }

  /**
   * Called at the beginning of each turn. Proposes the expiries that were due when the timer fired. Renewals that
   * arrived later may still wait in a socket, however long this turn has taken.
   */
  proposeExpiries(): void {
    const firedAtMs = this.#firedAtMs;
    if (firedAtMs === undefined) return;
    this.#firedAtMs = undefined;
    const { leases, clock, driver, route } = this.#dependencies;
    const { appliedIndex, commitIndex } = driver.status();
    if (appliedIndex !== commitIndex) {
      // The client may have opened its session again, and another node that is ahead may have confirmed that.
      this.#notBeforeMs = clock.nowMs() + RETRY_MS;
      this.arm();
      return;
    }
    const proposals = leases.due(firedAtMs);
    if (proposals.length > 0) {
      this.#delayedMs.add(clock.nowMs() - firedAtMs);
      // Commands that arrived in time and were read only now go first, such as an extension or an attach. The table
      // then refuses the expiry.
      route.flushAll();
      const entries = proposals.map((proposal) => encodeCommand(proposal.command));
      if (proposeEncoded(driver, entries).type !== 'accepted') {
        this.#notBeforeMs = clock.nowMs() + RETRY_MS;
        for (const proposal of proposals) leases.withdraw(proposal);
      }
    }
    this.arm();
  }
}
