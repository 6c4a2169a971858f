import { vi } from 'vitest';
import { type Clock, realClock } from '../../src/support/clock.ts';

/**
 * Timers read the clock at least this often, so a much longer gap between two readings means that the process has
 * stalled.
 */
const READ_INTERVAL_MS = 50;
const MAX_STEP_MS = 100;

// Capture the real functions, because a timer may outlive its test and must not use a later test's fake timers.
const { setTimeout, clearTimeout, performance } = globalThis;

/**
 * A real-time clock for nodes that run in the test's process. It skips stalls of that process, so a busy machine causes
 * no election and no expiry. A test can also stop the clock, so that the nodes react only to messages and disk writes,
 * whose numbers do not depend on the machine's speed.
 */
export class StoppableClock implements Clock {
  /** The number of calls to `endOfTurn`. */
  endOfTurnCount = 0;
  #readAtMs = performance.now();
  #nowMs = this.#readAtMs;
  #isStopped = false;

  preciseMs(): number {
    const realMs = performance.now();
    if (!this.#isStopped) this.#nowMs += Math.min(realMs - this.#readAtMs, MAX_STEP_MS);
    this.#readAtMs = realMs;
    return this.#nowMs;
  }

  nowMs(): number {
    return Math.floor(this.preciseMs());
  }

  wallMs(): number {
    return realClock.wallMs();
  }

  after(delayMs: number, callback: () => void): () => void {
    const dueMs = this.nowMs() + delayMs;
    const check = (): void => {
      const restMs = this.#isStopped ? READ_INTERVAL_MS : dueMs - this.nowMs();
      if (restMs > 0) timer = setTimeout(check, Math.min(restMs, READ_INTERVAL_MS)).unref();
      else callback();
    };
    let timer = setTimeout(check, Math.min(delayMs, READ_INTERVAL_MS)).unref();
    return () => clearTimeout(timer);
  }

  endOfTurn(callback: () => void): void {
    this.endOfTurnCount++;
    realClock.endOfTurn(callback);
  }

  stop(): void {
    this.preciseMs();
    this.#isStopped = true;
  }

  /** Resumes the clock from the time at which it was stopped. */
  go(): void {
    this.preciseMs();
    this.#isStopped = false;
  }
}

/** Makes `realClock`, and so the timeouts of the CLI, skip stalls of the process until the end of the test. */
export function skipStalls(): void {
  const clock = new StoppableClock();
  vi.spyOn(realClock, 'nowMs').mockImplementation(() => clock.nowMs());
  vi.spyOn(realClock, 'after').mockImplementation((delayMs, callback) => clock.after(delayMs, callback));
}
