import type { Clock } from './clock.ts';

/** Schedules turns: at most one per event loop iteration, and only on request. */
export class TurnSchedule {
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  #take: (() => void) | undefined;
  /** Whether a turn is scheduled, or is running but has not called `begun` yet. */
  #isDue = false;
  #isRunning = false;

  constructor(clock: Pick<Clock, 'endOfTurn'>) {
    this.#clock = clock;
  }

  /** Sets `take` as the body of the main loop, and schedules its first turn. */
  start(take: () => void): void {
    this.#take = take;
    this.#schedule();
  }

  /** Stops the main loop. A turn that is already scheduled does not run. */
  stop(): void {
    this.#take = undefined;
  }

  /** Schedules a turn, unless one is already due. */
  wake(): void {
    if (!this.#isDue) this.#schedule();
  }

  /** Schedules a turn to flush outgoing messages. A running turn flushes at its end, so it suffices. */
  wakeToSend(): void {
    if (!this.#isDue && !this.#isRunning) this.#schedule();
  }

  /** Called by the running turn before it steps Raft. A later `wake` schedules another turn. */
  begun(): void {
    this.#isDue = false;
  }

  #schedule(): void {
    if (this.#take === undefined) return;
    this.#isDue = true;
    this.#clock.endOfTurn(() => {
      this.#isRunning = true;
      try {
        this.#take?.();
      } finally {
        this.#isRunning = false;
      }
    });
  }
}
