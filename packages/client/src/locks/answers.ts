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

/** Builds the result of a request for its caller. */
export interface Answers<Answer> {
  held(hold: Hold): Answer;
  /** Set only for tries. For other requests a busy lock is an error. */
  readonly busy?: (busy: Busy) => Answer;
  /** The result of a job that is skipped because another key runs. */
  readonly skipped?: Answer;
}
