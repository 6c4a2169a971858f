import type { Clock } from '../support/clock.ts';

/** Bounds the delay of the tasks whose interval is a minute or more, which therefore need no due time. */
const LONGEST_REST_MS = 5000;

/** Wakes a leader without other members for its periodic tasks. Any other node has a turn for each heartbeat. */
export class TurnTimer {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #turns: { wake(): void };
  readonly #heartbeatMs: number;
  #timer: { readonly dueMs: number; readonly cancel: () => void } | undefined;

  constructor(clock: Pick<Clock, 'after'>, turns: { wake(): void }, heartbeatMs: number) {
    this.#clock = clock;
    this.#turns = turns;
    this.#heartbeatMs = heartbeatMs;
  }

  /** Schedules a turn for `dueMs`, but at least one heartbeat ahead, so that a task that stays due cannot spin. */
  arm(dueMs: number, nowMs: number): void {
    const delayMs = Math.max(this.#heartbeatMs, Math.min(dueMs - nowMs, LONGEST_REST_MS));
    if (this.#timer !== undefined && this.#timer.dueMs <= nowMs + delayMs) return;
    this.stop();
    const cancel = this.#clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#turns.wake();
    });
    this.#timer = { dueMs: nowMs + delayMs, cancel };
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
