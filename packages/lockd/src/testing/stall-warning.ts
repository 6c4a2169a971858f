import type { Clock } from '../support/clock.ts';

/** The warning is emitted if nothing happens for this long, in real time. A test that only computes seldom takes longer. */
const TIMEOUT_MS = 1000;

/**
 * Warns once if a test is stuck because it does not advance the cluster's time. The test runner would only report a timeout.
 */
export class StallWarning {
  readonly #clock: Pick<Clock, 'after'>;
  /** Describes what is waiting for time to pass. Undefined if nothing is. */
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

  /** To be called when something happens in the cluster, or a wait begins. */
  moved(): void {
    if (this.#isChecking) return;
    this.#moves += 1;
    this.#arm();
  }

  stop(): void {
    this.#isOver = true;
  }

  /** The timer is never cancelled: it may be a real one, and fake timers may have come since. */
  #arm(): void {
    if (this.#isArmed || this.#isOver) return;
    this.#isArmed = true;
    const moves = this.#moves;
    this.#clock.after(TIMEOUT_MS, () => {
      this.#isArmed = false;
      if (this.#moves === moves) void this.#check();
      else this.#arm();
    });
  }

  async #check(): Promise<void> {
    if (this.#isOver) return;
    this.#isChecking = true;
    // A cluster that is closed meanwhile gives no answer.
    const cause = await this.#findCause().catch(() => undefined);
    this.#isChecking = false;
    if (cause === undefined || this.#isOver) return;
    this.#isOver = true;
    this.#warn(
      `the virtual clock of the test cluster is not advancing, and ${cause}: call cluster.advanceUntil(promise) or cluster.advance('5s')`,
    );
  }
}
