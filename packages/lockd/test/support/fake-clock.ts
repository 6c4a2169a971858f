import type { Clock } from '../../src/support/clock.ts';

/** A clock that advances only when the test calls `advance`. */
export class FakeClock implements Clock {
  #nowMs = 0;
  #timers: { readonly dueMs: number; readonly callback: () => void }[] = [];
  #endOfTurn: (() => void)[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { dueMs: this.#nowMs + delayMs, callback };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  endOfTurn(callback: () => void): void {
    this.#endOfTurn.push(callback);
  }

  /** Runs the callbacks queued with `endOfTurn`, but not those that they queue. */
  endOneTurn(): void {
    for (const callback of this.#endOfTurn.splice(0)) callback();
  }

  /** Runs the callbacks queued with `endOfTurn` until none is left. */
  endTurn(): void {
    while (this.#endOfTurn.length > 0) for (const callback of this.#endOfTurn.splice(0)) callback();
  }

  /** Time until the next timer is due. */
  get waitMs(): number {
    return Math.max(0, Math.min(...this.#timers.map(({ dueMs }) => dueMs)) - this.#nowMs);
  }

  /** Advances time, and runs the due timers in order. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    for (;;) {
      const next = this.#timers.filter((timer) => timer.dueMs <= endMs).sort((a, b) => a.dueMs - b.dueMs)[0];
      if (next === undefined) break;
      this.#timers = this.#timers.filter((timer) => timer !== next);
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.callback();
      this.endTurn();
    }
    this.#nowMs = endMs;
  }
}
