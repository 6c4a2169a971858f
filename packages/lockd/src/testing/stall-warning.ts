import type { Clock } from '../support/clock.ts';
import { onFailedExit } from './failed-exit.ts';

/**
 * The warning that a test is stuck is emitted after this much real time without activity in the test cluster. A test
 * that is merely busy seldom takes longer.
 */
const TIMEOUT_MS = 1000;

/**
 * Warns once if a test is stuck because it does not advance the cluster's time. The test runner would only report a
 * timeout.
 */
export class StallWarning {
  readonly #clock: Pick<Clock, 'after'>;
  /** Describes what the test may be waiting for, and the remedy. Undefined if nothing is waiting. */
  readonly #findCause: () => Promise<string | undefined>;
  readonly #warn: (message: string) => void;
  #moves = 0;
  #isArmed = false;
  #isChecking = false;
  #isOver = false;

  constructor(
    clock: Pick<Clock, 'after'>,
    findCause: () => Promise<string | undefined>,
    warn: (message: string) => void,
  ) {
    this.#clock = clock;
    this.#findCause = findCause;
    this.#warn = warn;
  }

  /** Call this when something happens in the cluster or a wait begins. It postpones the warning. */
  moved(): void {
    if (this.#isChecking) return;
    this.#moves += 1;
    this.#arm();
  }

  stop(): void {
    this.#isOver = true;
  }

  /**
   * Starts the timer. It is never cancelled, because the test may install fake timers later, which cannot clear a real
   * one.
   */
  #arm(): void {
    if (this.#isArmed || this.#isOver) return;
    this.#isArmed = true;
    const moves = this.#moves;
    // A test runner can fail a stuck test and exit before this timer fires.
    const forgetExit = onFailedExit(() => void this.#check());
    this.#clock.after(TIMEOUT_MS, () => {
      forgetExit();
      this.#isArmed = false;
      if (this.#moves === moves) void this.#check();
      else this.#arm();
    });
  }

  async #check(): Promise<void> {
    if (this.#isOver) return;
    this.#isChecking = true;
    // The query fails if the test closes the cluster meanwhile.
    const cause = await this.#findCause().catch(() => undefined);
    this.#isChecking = false;
    if (cause === undefined || this.#isOver) return;
    this.#isOver = true;
    this.#warn(`the virtual clock of the test cluster is not advancing, and ${cause}`);
  }
}
