import type { ErrorDetail, HolderInfo } from '../protocol/index.ts';
import type { Hold } from './hold.ts';

/** Why `tryAcquire` did not get the lock. */
export interface Busy {
  /** The lock's holder, if known. */
  readonly holder: HolderInfo | undefined;
  /**
   * What blocks the request: a `holder`, an earlier `waiter`, or a reservation. A reservation (`minHold`, `delay` or
   * `break`) keeps the lock unavailable for a time after its previous holder has released or lost it.
   */
  readonly because: ErrorDetail['because'];
  /**
   * If a reservation blocks the request, the milliseconds until it ends. A reservation keeps a lock unavailable for a
   * time after its previous holder has released or lost it.
   */
  readonly retryAfterMs: number | undefined;
}

/** Converts the outcome of an acquire request to the result type of the API call that made it. */
export interface Answers<Answer> {
  held(hold: Hold): Answer;
  /** Builds the result for a busy lock. Set only for `tryAcquire`: other calls reject if the lock is busy. */
  readonly busy?: (busy: Busy) => Answer;
  /** The result for a job that `skipIfRunning` skips, because a job with another key is running. */
  readonly skipped?: Answer;
}
