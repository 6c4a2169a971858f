import type { RaftStatus } from '@lockd/raft';
import type { TurnSchedule } from '@lockd/raft/node';
import { encodeCommand } from '../lock-table/commands/command.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Counter, MetricsRegistry } from '../metrics/registry.ts';
import type { Clock } from '../support/clock.ts';
import { EarliestTimer } from '../support/earliest-timer.ts';
import { type Proposer, proposeEncoded } from '../support/proposer.ts';
import type { LeaseManager } from './lease-manager.ts';

export interface LeaseDriverDependencies {
  readonly clock: Clock;
  readonly leases: LeaseManager;
  readonly table: LockTable;
  readonly turns: Pick<TurnSchedule, 'wake'>;
  readonly driver: Proposer;
  readonly metrics: MetricsRegistry;
  /**
   * `flushAll` proposes the client commands that this node has read and still holds back (see
   * ../requests/group-commit.ts).
   */
  readonly route: { flushAll(): void };
}

/** Delay before expiries are retried, if Raft refused them. */
const RETRY_MS = 50;

/**
 * Passes the time and the leadership status to the lease manager. Proposes the expiries that it returns, at once and
 * only to this node's own Raft. Expiries must never be queued or forwarded to another leader.
 */
export class LeaseDriver {
  readonly #dependencies: LeaseDriverDependencies;
  readonly #timer: EarliestTimer;
  readonly #delayedMs: Counter;
  #notBeforeMs = 0;
  /** When the deadline timer fired. Undefined once `proposeExpiries` has handled that firing. */
  #firedAtMs: number | undefined;
  #readyTerm: number | undefined;

  constructor(dependencies: LeaseDriverDependencies) {
    this.#dependencies = dependencies;
    const { clock, metrics, turns } = dependencies;
    // Node.js runs timers before it reads sockets. The timer therefore only wakes the main loop, which runs after the
    // reads. A renewal that arrived in time then counts, however long this process was paused.
    this.#timer = new EarliestTimer(clock, () => {
      this.#firedAtMs = clock.nowMs();
      turns.wake();
    });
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

  /** Sets the timer for the next deadline. Call this at the end of each turn. */
  arm(): void {
    const nextMs = this.#dependencies.leases.nextDeadlineMs();
    if (nextMs !== undefined) this.#timer.set(Math.max(nextMs, this.#notBeforeMs));
  }

  stop(): void {
    this.#timer.stop();
    this.#dependencies.leases.lostLeadership();
  }

  /**
   * Proposes the expiries that were due when the timer fired. Later deadlines are left alone, because their renewals
   * may still be unread in a socket. Call this at the start of each turn.
   *
   * It does not wait for unapplied entries, which a saturated leader always has. An extend or attach among them precedes
   * the expiry in the log, and voids it.
   */
  proposeExpiries(): void {
    const firedAtMs = this.#firedAtMs;
    if (firedAtMs === undefined) return;
    this.#firedAtMs = undefined;
    const { leases, clock, driver, route } = this.#dependencies;
    const proposals = leases.due(firedAtMs);
    if (proposals.length > 0) {
      this.#delayedMs.add(clock.nowMs() - firedAtMs);
      // Propose buffered client commands, such as an extend or an attach, before the expiries. They arrived in time, so
      // the lock table then rejects the expiry. If Raft has no room for them, the expiries do not wait.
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
