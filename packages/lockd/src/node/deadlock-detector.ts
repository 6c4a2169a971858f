import { OP } from '../lock-table/commands/definitions.ts';
import type { Deadlock } from '../lock-table/deadlocks/search.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { Clock } from '../support/clock.ts';
import type { Logger } from '../support/log.ts';
import { type Proposer, proposeCommand } from '../support/proposer.ts';

/**
 * The leader aborts a wait once its deadlock has lasted this long. Many deadlocks resolve sooner, because one of the
 * waits has a short timeout.
 */
const MIN_AGE_MS = 3000;
/** Pause between two searches. */
const INTERVAL_MS = 1000;

export interface DeadlockDetectorDependencies {
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: Pick<LockTable, 'mayDeadlock' | 'index' | 'searchDeadlocks'>;
  readonly driver: Proposer;
  readonly turns: { wake(): void };
}

/**
 * Searches, on the leader, for callers that have waited for each other for some time, and proposes to break each
 * deadlock.
 */
export class DeadlockDetector {
  readonly #dependencies: DeadlockDetectorDependencies;
  #nextMs = 0;
  /** The start time of each recent deadlock search and the log index at that time, oldest first. */
  #marks: readonly { readonly atMs: number; readonly index: number }[] = [];
  #search: Iterator<Deadlock | undefined, void> | undefined;
  #hasFailed = false;

  constructor(dependencies: DeadlockDetectorDependencies) {
    this.#dependencies = dependencies;
  }

  /** False if `tick` would do nothing. */
  hasWork(nowMs: number): boolean {
    return this.#search !== undefined || nowMs >= this.dueMs;
  }

  /** When the next search begins. Infinite while no wait can be part of a deadlock. */
  get dueMs(): number {
    return this.#dependencies.table.mayDeadlock ? this.#nextMs : Number.POSITIVE_INFINITY;
  }

  /** Begins a search if one is due, and runs one slice of it. Call this at the end of each turn. */
  tick(): void {
    const { clock, driver, log, turns } = this.#dependencies;
    this.#search ??= this.#beginSearch();
    if (this.#search === undefined) return;
    const { role, isReady, term } = driver.status();
    let step: IteratorResult<Deadlock | undefined, void> | undefined;
    try {
      if (role === 'leader' && isReady) step = this.#search.next();
    } catch (error) {
      // A failed search is not fatal: it changes no state, and deadlocked waits still end when they time out.
      if (!this.#hasFailed) log.error('the deadlock search failed', { error: String(error) });
      this.#hasFailed = true;
    }
    if (step === undefined || step.done === true) {
      this.#search = undefined;
      this.#nextMs = clock.nowMs() + INTERVAL_MS;
      return;
    }
    if (step.value !== undefined) proposeCommand(driver, [OP.breakDeadlock, term, step.value]);
    turns.wake();
  }

  #beginSearch(): Iterator<Deadlock | undefined, void> | undefined {
    const { clock, table } = this.#dependencies;
    if (!table.mayDeadlock || clock.nowMs() < this.#nextMs) return undefined;
    const nowMs = clock.nowMs();
    this.#nextMs = nowMs + INTERVAL_MS;
    const old = this.#marks.filter(({ atMs }) => nowMs - atMs >= MIN_AGE_MS);
    this.#marks = [...this.#marks.slice(Math.max(0, old.length - 1)), { atMs: nowMs, index: table.index }];
    const newestOld = old.at(-1);
    return newestOld === undefined ? undefined : table.searchDeadlocks(newestOld.index);
  }
}
