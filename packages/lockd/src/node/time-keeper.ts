import { OP } from '../lock-table/commands/definitions.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Clock } from '../support/clock.ts';
import { type Proposer, proposeCommand } from '../support/proposer.ts';

/** Precision of the times since when locks are held. A leader notes the time in the log no more often than this. */
const INTERVAL_MS = 5000;

export interface TimeKeeperDependencies {
  readonly clock: Clock;
  readonly table: LockTable;
  readonly driver: Proposer;
}

/** Notes the time in the log after something has happened there, so that people can be told since when a lock is held. */
export class TimeKeeper {
  readonly #dependencies: TimeKeeperDependencies;
  #nextMs = 0;

  constructor(dependencies: TimeKeeperDependencies) {
    this.#dependencies = dependencies;
  }

  /** Notes the time if that is due. To be called at the end of each turn. */
  look(): void {
    const { clock, table, driver } = this.#dependencies;
    if (!table.wantsTimeNote || clock.nowMs() < this.#nextMs) return;
    const { role, isReady } = driver.status();
    if (role !== 'leader' || !isReady) return;
    this.#nextMs = clock.nowMs() + INTERVAL_MS;
    proposeCommand(driver, [OP.noteTime, Math.max(0, clock.wallMs())]);
  }
}
