import type { ErrorDetail, HolderInfo } from '../protocol/index.ts';
import type { Hold } from './hold.ts';

/** Why a try did not get the lock. */
export interface Busy {
  /** The lock's holder, if known. */
  readonly holder: HolderInfo | undefined;
  /** What blocks the request: a holder, an earlier waiter, or a reservation. */
  readonly because: ErrorDetail['because'];
  /** Milliseconds until the reservation ends, if one blocks the request. */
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
