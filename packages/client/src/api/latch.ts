import type { Duration } from '../protocol/index.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { CallOptions } from './bounded-call.ts';
import { lossesFirst } from './public-calls.ts';

/** What a latch needs of its client. */
export interface LatchParts {
  readonly timers: TimerQueue;
  /** Returns how many keys are counted now. */
  count(key: string, options: CallOptions | undefined): Promise<number>;
  wait(options: LatchWaitOptions | undefined): Promise<void>;
}

export interface LatchWaitOptions {
  /** How long to wait, up to 7 days; 0 looks once, `Infinity` waits for as long as it takes. @default '30s' */
  readonly wait?: Duration | undefined;
  /** Ends the waiting; the call rejects with the signal's own reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Opens once `count` different keys have been counted, by whomever, and stays open until they are forgotten. */
export class Latch {
  readonly name: string;
  readonly count: number;
  readonly #parts: LatchParts;

  static {
    lossesFirst(Latch, (latch) => latch.#parts.timers);
  }

  /** @internal */
  constructor(name: string, count: number, parts: LatchParts) {
    this.name = name;
    this.count = count;
    this.#parts = parts;
  }

  /**
   * Counts `key`, such as the name of a worker or the number of a part: once, also if its process dies or counts again.
   * Returns how many keys are still missing. Rejects with LOCKD_NO_QUORUM if there is no answer within `timeout`, or `requestTimeout` of
   * `connect`: then count again.
   */
  countDown(key: string, options: CallOptions | undefined): Promise<number>;
  countDown(key: string): Promise<number>;
  async countDown(key: string, options?: CallOptions): Promise<number> {
    return Math.max(0, this.count - (await this.#parts.count(key, options)));
  }

  /** Resolves when the latch is open. Rejects with LOCKD_WAIT_TIMEOUT after `wait`, and with LOCKD_BUSY if that is 0. */
  wait(options?: LatchWaitOptions): Promise<void> {
    return this.#parts.wait(options);
  }
}
