import type { Clock } from './clock.ts';

/** Schedules a node's turns: one at the end of each event loop iteration in which a turn was requested. */
export class TurnSchedule {
  readonly #clock: Pick<Clock, 'endOfTurn'>;
  #take: (() => void) | undefined;
  /** Whether a turn is scheduled, or has begun and not yet called `begun`. */
  #isDue = false;
  #isRunning = false;

  constructor(clock: Pick<Clock, 'endOfTurn'>) {
    this.#clock = clock;
  }

  /** From now on calls `take` for each turn. The first turn is due at once. */
  start(take: () => void): void {
    this.#take = take;
    this.#schedule();
  }

  /** No more turns, also if one is scheduled. */
  stop(): void {
    this.#take = undefined;
  }

  /** There is work for Raft. */
  wake(): void {
    if (!this.#isDue) this.#schedule();
  }

  /** There is something to send. A turn that is running sends it at its end, so it needs no other one. */
  wakeToSend(): void {
    if (!this.#isDue && !this.#isRunning) this.#schedule();
  }

  /** Called by the running turn before it steps Raft. A wake-up after this call schedules another turn. */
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
