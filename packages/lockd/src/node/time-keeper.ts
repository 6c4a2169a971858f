import { OP } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Clock } from '../support/clock.ts';
import { type Proposer, proposeCommand } from '../support/proposer.ts';

/** Minimum interval between timestamps in the log, and therefore the precision of a lock's age. */
const INTERVAL_MS = 5000;

export interface TimeKeeperDependencies {
  readonly clock: Clock;
  readonly table: LockTable;
  readonly driver: Proposer;
}

/** Appends a timestamp to the log after activity, so that `inspect` can report how long a lock has been held. */
export class TimeKeeper {
  readonly #dependencies: TimeKeeperDependencies;
  #nextMs = 0;
  /**
   * If a session or grant has no timestamp in the log yet: the time by which the leader must propose one. A later
   * operation may cause it to be proposed sooner.
   */
  #overdueMs: number | undefined;

  constructor(dependencies: TimeKeeperDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * False if `tick` would do nothing. A follower also has work when `#overdueMs` must be set or cleared, because it
   * needs that deadline if it becomes leader.
   */
  hasWork(nowMs: number, isReadyLeader: boolean): boolean {
    if (isReadyLeader && nowMs >= this.#nextMs) return true;
    return this.#dependencies.table.lacksTimeNote !== (this.#overdueMs !== undefined);
  }

  /** When a leader must propose the next timestamp. Infinite if it needs none. */
  get dueMs(): number {
    const wantedMs = this.#dependencies.table.wantsTimeNote ? 0 : this.#overdueMs;
    return Math.max(wantedMs ?? Number.POSITIVE_INFINITY, this.#nextMs);
  }

  /** Proposes a timestamp if one is due. Call this at the end of each turn. */
  tick(): void {
    const { clock, table, driver } = this.#dependencies;
    this.#overdueMs = table.lacksTimeNote ? (this.#overdueMs ?? clock.nowMs() + INTERVAL_MS) : undefined;
    if (clock.nowMs() < this.dueMs) return;
    const { role, isReady } = driver.status();
    if (role !== 'leader' || !isReady) return;
    this.#nextMs = clock.nowMs() + INTERVAL_MS;
    this.#overdueMs = undefined;
    proposeCommand(driver, [OP.noteTime, Math.max(0, clock.wallMs())]);
  }
}
