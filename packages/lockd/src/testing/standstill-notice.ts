import type { Clock } from '../support/clock.ts';

/** The notice comes if nothing happens for this long, in real time. A test that only computes seldom takes longer. */
const PATIENCE_MS = 1000;

/**
 * Tells once why a test makes no progress if it forgot to let the cluster's time pass. The test runner would only say that the test took
 * too long.
 */
export class StandstillNotice {
  readonly #clock: Pick<Clock, 'after'>;
  /** Returns who waits for time to pass, or undefined if nobody does. */
  readonly #findCause: () => Promise<string | undefined>;
  readonly #tell: (message: string) => void;
  #moves = 0;
  #isArmed = false;
  #isAsking = false;
  #isOver = false;

  constructor(
    clock: Pick<Clock, 'after'>,
    findCause: () => Promise<string | undefined>,
    tell: (message: string) => void,
  ) {
    this.#clock = clock;
    this.#findCause = findCause;
    this.#tell = tell;
  }

  /** To be called when something happens in the cluster, or somebody begins to wait. */
  moved(): void {
    if (this.#isAsking) return;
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
    this.#clock.after(PATIENCE_MS, () => {
      this.#isArmed = false;
      if (this.#moves === moves) void this.#look();
      else this.#arm();
    });
  }

  async #look(): Promise<void> {
    if (this.#isOver) return;
    this.#isAsking = true;
    // A cluster that is closed meanwhile gives no answer.
    const cause = await this.#findCause().catch(() => undefined);
    this.#isAsking = false;
    if (cause === undefined || this.#isOver) return;
    this.#isOver = true;
    this.#tell(
      `time stands still in the test cluster, and ${cause}: let it pass with cluster.advanceUntil(promise) or cluster.advance('5s')`,
    );
  }
}
