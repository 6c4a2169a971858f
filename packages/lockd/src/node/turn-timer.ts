import type { Clock } from '../support/clock.ts';
import { EarliestTimer } from '../support/earliest-timer.ts';

/** Bounds the delay of the tasks whose interval is a minute or more, which therefore need no due time. */
const LONGEST_REST_MS = 5000;

/** Wakes a leader without other members for its periodic tasks. Any other node has a turn for each heartbeat. */
export class TurnTimer {
  readonly #timer: EarliestTimer;
  readonly #heartbeatMs: number;

  constructor(clock: Clock, turns: { wake(): void }, heartbeatMs: number) {
    this.#timer = new EarliestTimer(clock, () => turns.wake());
    this.#heartbeatMs = heartbeatMs;
  }

  /** Schedules a turn for `dueMs`, but at least one heartbeat ahead, so that a task that stays due cannot spin. */
  arm(dueMs: number, nowMs: number): void {
    this.#timer.set(nowMs + Math.max(this.#heartbeatMs, Math.min(dueMs - nowMs, LONGEST_REST_MS)));
  }

  stop(): void {
    this.#timer.stop();
  }
}
