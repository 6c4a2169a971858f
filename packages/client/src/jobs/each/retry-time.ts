import type { ClientParts } from '../../api/acquiring.ts';
import type { Hold } from '../../locks/hold.ts';
import { sleep } from '../../time/sleep.ts';
import type { TickTimes } from '../../time/tick-times.ts';

type Parts = Pick<ClientParts, 'core' | 'shutdown'> & {
  readonly times: TickTimes;
  readonly maxHoldMs: number | undefined;
};

/**
 * The time that one run may spend on retries. They end before its `maxHold`, whose error would hide the real ones, and
 * before the next tick, which would be skipped. The time that they take from a list is given back to it.
 */
export class RetryTime {
  readonly #parts: Parts;
  readonly #hold: Hold;
  /** On the monotonic clock. */
  readonly #untilMs: number;
  #creditMs = 0;
  /** While `credit` runs, the start of the time that is not credited yet. */
  #fromMs = Number.POSITIVE_INFINITY;

  /** Call this as the run starts. `hold` is that of its tick. */
  constructor(parts: Parts, hold: Hold) {
    this.#parts = parts;
    this.#hold = hold;
    this.#untilMs = this.nowMs + (parts.maxHoldMs ?? Number.POSITIVE_INFINITY);
  }

  get nowMs(): number {
    return this.#parts.core.timers.now().monotonicMs;
  }

  /** Whether a pause and an attempt of this total length may begin. */
  hasRoomFor(ms: number): boolean {
    const { monotonicMs, wallMs } = this.#parts.core.timers.now();
    return monotonicMs + ms < this.#untilMs && wallMs + ms < this.#parts.times.next(wallMs);
  }

  /** Resolves with true after `ms`, or with false once `close()` begins, or the tick's signal or `cancel` aborts. */
  pause(ms: number, cancel?: AbortSignal): Promise<boolean> {
    const { core, shutdown } = this.#parts;
    if (shutdown.hasBegun) return Promise.resolve(false);
    const signals = [this.#hold.signal, cancel];
    return sleep(core.timers, ms, { timer: 'referenced', signals, wakers: shutdown.beforeDrain });
  }

  /** Runs `work`, which delays first attempts, and postpones the run's `maxHold` by its time. */
  async credit(work: () => Promise<void>): Promise<void> {
    this.#fromMs = this.nowMs;
    await work();
    this.#creditMs += this.nowMs - this.#fromMs;
    this.#fromMs = Number.POSITIVE_INFINITY;
  }

  /** Called when `maxHold` is over. Returns how much longer the run may take. */
  takeCredit(): number {
    // Running work counts only up to the original `maxHold`, so that an attempt that hangs still ends the run.
    const runningMs = Math.max(0, this.#untilMs - this.#fromMs);
    const ms = this.#creditMs + runningMs;
    this.#fromMs += runningMs;
    this.#creditMs = 0;
    return ms;
  }
}
