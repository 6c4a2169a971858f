import { CHECK_MS, MIN_REPEAT_MS } from '../../../cluster/timing.ts';
import type { Clock } from '../../../support/clock.ts';

/** An interruptible sleep between two iterations of the controller's loop. */
export class Pause {
  readonly #clock: Clock;
  #current: { readonly sinceMs: number; readonly end: () => void; dueMs: number; cancel: () => void } | undefined;
  /** The limit of the next pause, after an event during an iteration. */
  #limitMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async wait(delayMs: number): Promise<void> {
    const [sinceMs, lengthMs] = [this.#clock.nowMs(), Math.min(delayMs, this.#limitMs)];
    this.#limitMs = Number.POSITIVE_INFINITY;
    await new Promise<void>((end) => {
      this.#current = { sinceMs, end, dueMs: sinceMs + lengthMs, cancel: this.#clock.after(lengthMs, end) };
    });
    this.#current = undefined;
  }

  /**
   * Ends the current pause, or shortens the next one. That one stays brief, so that clients cannot make the loop spin.
   */
  wake(): void {
    this.#endWithin(this.#current === undefined ? MIN_REPEAT_MS : 0);
  }

  /**
   * Ends the pause within `CHECK_MS`. The delay differs between instances, so that their probes do not all coincide
   * with an election.
   */
  shorten(): void {
    const nowMs = this.#clock.nowMs();
    this.#endWithin(CHECK_MS - ((nowMs - (this.#current?.sinceMs ?? nowMs)) % CHECK_MS));
  }

  #endWithin(delayMs: number): void {
    const current = this.#current;
    const dueMs = this.#clock.nowMs() + delayMs;
    if (current === undefined) this.#limitMs = Math.min(this.#limitMs, delayMs);
    else if (dueMs < current.dueMs) {
      current.cancel();
      current.dueMs = dueMs;
      current.cancel = this.#clock.after(delayMs, current.end);
    }
  }
}
