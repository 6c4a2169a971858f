import { Deferred } from '../errors/deferred.ts';
import { LockdError } from '../errors/errors.ts';
import type { Instant } from '../time/clock.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

export interface ReleaseTimeoutOptions {
  readonly releaseTimeoutMs: number;
  readonly onReleaseError: (error: unknown) => void;
  /** Called with errors thrown by `onReleaseError`. */
  readonly onListenerError: (error: unknown) => void;
}

/** Bounds how long a disposal or a close waits for its releases, and reports those that fail. */
export class ReleaseTimeout {
  readonly #options: ReleaseTimeoutOptions;
  readonly #timers: TimerQueue;

  constructor(options: ReleaseTimeoutOptions, timers: TimerQueue) {
    this.#options = options;
    this.#timers = timers;
  }

  get ms(): number {
    return this.#options.releaseTimeoutMs;
  }

  /** The error for a release that has taken too long. */
  error(what: string, consequence: string, timeoutMs: number = this.ms): LockdError {
    const message = `${what} within ${timeoutMs} ms; ${consequence}`;
    return new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: false, outcome: 'unknown' });
  }

  /**
   * Waits for `action`, at most `timeoutMs`. Resolves with whether it was done by then. Reports what goes wrong;
   * never rejects.
   */
  wait(action: Promise<void>, now: Instant, what: string, consequence: string, timeoutMs: number): Promise<boolean> {
    const settled = new Deferred<boolean>();
    const bound = this.#timers.alarmIn(timeoutMs, now, () => {
      this.report(this.error(what, consequence, timeoutMs));
      settled.resolve(false);
    });
    action.then(
      () => {
        this.#timers.waits.remove(bound);
        settled.resolve(true);
      },
      (error: unknown) => {
        if (bound.heapIndex >= 0) this.report(error);
        this.#timers.waits.remove(bound);
        settled.resolve(false);
      },
    );
    return settled.promise;
  }

  /** Calls `onReleaseError`. If that throws, calls `onListenerError`. */
  report(error: unknown): void {
    try {
      this.#options.onReleaseError(error);
    } catch (hookError) {
      this.#options.onListenerError(hookError);
    }
  }
}
