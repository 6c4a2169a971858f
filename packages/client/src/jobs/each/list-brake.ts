import type { Retry } from './retry.ts';
import type { RetryTime } from './retry-time.ts';

/** The list pauses when so many more items than `concurrency` have failed or are running, since the last success. */
const FAILURES_IN_A_ROW = 10;

/**
 * Holds a list back while every item fails, as in an outage. After each pause, one item tries. A stretch of bad items
 * looks the same, so a list pauses no more often than one item would, and then goes on.
 */
export class ListBrake {
  readonly #retry: Retry;
  readonly #time: RetryTime;
  readonly #concurrency: number;
  #pausesLeft: number;
  /** A repeated run skips the finished items, so its bad ones come in a row. It pauses only after a success. */
  #isArmed: boolean;
  #pausesInARow = 0;
  /** Since the last success or pause. */
  #failureCount = 0;
  #runningCount = 0;
  /** The items that were still running at the end of the last pause. They must not hold the list back. */
  #slowCount = 0;
  #pause: AbortController | undefined;

  constructor(retry: Retry, time: RetryTime, concurrency: number, isRepeat: boolean) {
    this.#retry = retry;
    this.#time = time;
    this.#concurrency = concurrency;
    this.#pausesLeft = retry.attempts - 1;
    this.#isArmed = !isRepeat;
  }

  get isOn(): boolean {
    const allowed = this.#pausesInARow === 0 ? this.#concurrency + FAILURES_IN_A_ROW : 1;
    const unproven = this.#failureCount + Math.max(0, this.#runningCount - this.#slowCount);
    return this.#isArmed && this.#pausesLeft > 0 && unproven >= allowed;
  }

  started(): void {
    this.#runningCount += 1;
  }

  /** An item that was skipped, or has failed for good, says nothing about an outage. */
  ended(result: 'ran' | 'waits' | 'other'): void {
    this.#runningCount -= 1;
    if (result === 'waits') this.#failureCount += 1;
    if (result === 'ran') {
      this.#isArmed = true;
      this.#failureCount = this.#pausesInARow = this.#slowCount = 0;
    }
    if (!this.isOn) this.#pause?.abort(null);
  }

  /** Call this if it `isOn`. Ends early if a running item succeeds. */
  async pause(): Promise<void> {
    const ms = this.#retry.pauseMs(this.#pausesInARow + 1);
    if (!this.#time.hasRoomFor(ms)) {
      this.#pausesLeft = 0;
      return;
    }
    this.#pause = new AbortController();
    const isOver = await this.#time.pause(ms, this.#pause.signal);
    this.#pause = undefined;
    if (!isOver) return;
    this.#pausesLeft -= 1;
    this.#pausesInARow += 1;
    this.#failureCount = 0;
    this.#slowCount = this.#runningCount;
  }
}
