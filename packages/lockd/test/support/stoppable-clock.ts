import { type Clock, realClock } from '../../src/support/clock.ts';

/** Timers read the clock at least this often, so a much longer gap between two readings is a stall. */
const READ_INTERVAL_MS = 50;
const MAX_STEP_MS = 100;

// A timer may outlive its test, and must not pick up the fake timers of a later one.
const { setTimeout, clearTimeout, performance } = globalThis;

/**
 * Real time for nodes that run in the test's process. It skips stalls of that process, so a busy machine causes no
 * election and no expiry. A test can also stop it. The nodes then act only on messages and writes, which can be counted
 * on any machine.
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

  /** Continues from the time at which it stopped. */
  go(): void {
    this.preciseMs();
    this.#isStopped = false;
  }
}
