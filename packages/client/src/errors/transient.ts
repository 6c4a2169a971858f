/** Which errors a loop of the SDK outlasts by trying again. */
import type { ErrorCode } from '../protocol/index.ts';
import { LockdError } from './errors.ts';

/** The kinds of error on which the loops differ. */
type Kind = 'overload' | 'loss' | 'notHeld' | 'unknownOutcome';

const CODES: Readonly<Record<Kind, ErrorCode>> = {
  /** A full quota or backlog. That can last, so a loop that keeps silent about transient errors leaves it out. */
  overload: 'LOCKD_OVERLOADED',
  /** For a loop that acquires its lock again. */
  loss: 'LOCKD_LOST',
  /** For a loop that writes under its lock, and can learn of a loss from the refusal of that write. */
  notHeld: 'LOCKD_NOT_HELD',
  /** For a loop that may repeat the effect of a request. */
  unknownOutcome: 'LOCKD_OUTCOME_UNKNOWN',
};

/** Whether the error is `retryable` and no overload, or is of one of the kinds in `also`. */
export function isTransient(error: unknown, ...also: readonly Kind[]): error is LockdError {
  if (!(error instanceof LockdError)) return false;
  return (error.retryable && error.code !== CODES.overload) || also.some((kind) => CODES[kind] === error.code);
}
