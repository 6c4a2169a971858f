import type { Clock } from './clock.ts';

/** Node.js turns timer delays above 2^31 - 1 ms into 1 ms, and a `once` completion record may last up to a year. */
const LONGEST_DELAY_MS = 24 * 3600 * 1000;

/** A timer that fires once, at the earliest time for which it was set. Setting it in every turn is therefore cheap. */
export class EarliestTimer {
  readonly #clock: Pick<Clock, 'after' | 'nowMs'>;
  readonly #onDue: () => void;
  #pending: { readonly dueMs: number; readonly cancel: () => void } | undefined;

  constructor(clock: Pick<Clock, 'after' | 'nowMs'>, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Makes the timer fire by `latestMs`, and within a day. */
  set(latestMs: number): void {
    if (this.#pending !== undefined && this.#pending.dueMs <= latestMs) return;
    this.stop();
    const nowMs = this.#clock.nowMs();
    const dueMs = Math.min(latestMs, nowMs + LONGEST_DELAY_MS);
    const cancel = this.#clock.after(Math.max(0, dueMs - nowMs), () => {
      this.#pending = undefined;
      this.#onDue();
    });
    this.#pending = { dueMs, cancel };
  }

  stop(): void {
    this.#pending?.cancel();
    this.#pending = undefined;
  }
}
