import type { Duration } from '../protocol/index.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { CallOptions, ForceOptions } from './call-options.ts';
import { lossesFirst } from './public-calls.ts';

/** What a latch needs of its client. */
export interface LatchParts {
  readonly timers: TimerQueue;
  /** Counts a key, and returns the number of counted keys. */
  count(key: string, options: CallOptions | undefined): Promise<number>;
  wait(options: LatchWaitOptions | undefined): Promise<void>;
  reset(options: ForceOptions | undefined): Promise<boolean>;
}

export interface LatchWaitOptions {
  /**
   * How long to wait for the latch to open, up to 7 days. 0 checks once, and `Infinity` waits indefinitely.
   *
   * @defaultValue `'30s'`
   */
  readonly wait?: Duration | undefined;
  /**
   * Cancels the wait. The call rejects with the signal's reason.
   *
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A countdown latch. Clients call `countDown` with a key: a string that identifies a finished task. The latch opens
 * when `count` distinct keys have been counted, by any clients. It stays open until the counted keys expire, as set by
 * the `keep` option of `client.latch`.
 */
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
   * Counts `key`, such as a worker name or a part number, and resolves with the number of distinct keys that the latch
   * still needs to open. Counting a key twice has no effect. A key stays counted after the process that counted it has
   * exited. Rejects with LOCKD_NO_QUORUM after `timeout`; it is then safe to call it again.
   */
  countDown(key: string, options: CallOptions | undefined): Promise<number>;
  countDown(key: string): Promise<number>;
  async countDown(key: string, options?: CallOptions): Promise<number> {
    return Math.max(0, this.count - (await this.#parts.count(key, options)));
  }

  /**
   * Resolves when the latch is open. Rejects with LOCKD_WAIT_TIMEOUT after `wait`, or with LOCKD_BUSY if `wait` is 0.
   */
  async wait(options?: LatchWaitOptions): Promise<void> {
    await this.#parts.wait(options);
  }

  /**
   * Undoes all `countDown` calls, so that the latch is closed. Current waiters keep waiting. Resolves with true if the
   * latch had counted anything. Since 0.3.
   */
  async reset(options?: ForceOptions): Promise<boolean> {
    return await this.#parts.reset(options);
  }
}
