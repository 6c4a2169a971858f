import type { ManualDriver } from '@lockd/raft/node';

/** Under load the log is worth trimming many times a second, and each compaction makes LevelDB flush. */
const INTERVAL_MS = 5000;

type Driver = Pick<ManualDriver, 'makeEarlySnapshot' | 'condition' | 'isDiskStalled'>;

/**
 * Keeps the log of a single node short, because the process that takes over after a crash must read all of it. An idle
 * node's turns are frequent enough, so this needs no timer.
 */
export class LogTrimmer {
  readonly #driver: Driver;
  #dueMs: number;

  constructor(driver: Driver, nowMs: number) {
    this.#driver = driver;
    // Not at once: after a takeover, the sessions come first.
    this.#dueMs = nowMs + INTERVAL_MS;
  }

  /** Call this at the end of each turn. */
  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + INTERVAL_MS;
    if (this.#driver.condition() === 'serving' && !this.#driver.isDiskStalled) this.#driver.makeEarlySnapshot();
  }
}
