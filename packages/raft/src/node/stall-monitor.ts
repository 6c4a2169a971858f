import type { Clock } from './clock.ts';
import type { Epoch } from './epoch.ts';

/** Interval of the checks for a stalled event loop or disk, in milliseconds. */
const TICK_INTERVAL_MS = 50;
/** A gap of at least this many milliseconds between two periodic checks counts as a stall of the event loop. */
const STALL_MIN_MS = 100;

/** Runs a timer for the driver's periodic checks, and detects stalls of the event loop. */
export class StallMonitor {
  readonly #clock: Clock;
  readonly #epoch: Epoch;
  readonly #onTick: (nowMs: number, delayMs: number) => void;
  #cancel: (() => void) | undefined;
  #lastPollMs: number;
  #lastStall: { readonly lengthMs: number; readonly endedAtMs: number } | undefined;

  /** `onTick` receives the current time, and the milliseconds by which the tick is late. */
  constructor(clock: Clock, epoch: Epoch, onTick: (nowMs: number, delayMs: number) => void) {
    this.#clock = clock;
    this.#epoch = epoch;
    this.#onTick = onTick;
    this.#lastPollMs = clock.nowMs();
  }

  /** The last stall of the event loop: its length in milliseconds, and when it ended. */
  get lastStall(): { readonly lengthMs: number; readonly endedAtMs: number } | undefined {
    return this.#lastStall;
  }

  /** Calls `onTick` now and then periodically, until the monitor or the node is stopped. */
  start(): void {
    this.#cancel?.();
    const begun = this.#epoch.current;
    let dueMs = Number.POSITIVE_INFINITY;
    const tick = (): void => {
      if (begun !== this.#epoch.current) return;
      const nowMs = this.#clock.nowMs();
      this.notePoll(nowMs);
      this.#onTick(nowMs, Math.max(0, nowMs - dueMs));
      dueMs = nowMs + TICK_INTERVAL_MS;
      this.#cancel = this.#clock.after(TICK_INTERVAL_MS, tick);
    };
    tick();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  /** Records that the event loop is running now. A long gap since the previous call is recorded as a stall. */
  notePoll(nowMs: number): void {
    const lengthMs = nowMs - this.#lastPollMs;
    this.#lastPollMs = nowMs;
    if (lengthMs >= STALL_MIN_MS) this.#lastStall = { lengthMs, endedAtMs: nowMs };
  }
}
