import type { ErrorCode } from '../protocol/index.ts';
import { LockdError } from './errors.ts';

/** Many requests may fail with the same error of these kinds, and it cannot show the caller of each. */
const SHARED: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_CLOSED',
  'LOCKD_OUTCOME_UNKNOWN',
  'LOCKD_UNAUTHORIZED',
  'LOCKD_PROTOCOL',
]);

interface StackCapture {
  readonly captureStackTrace?: (error: Error, above: (error: unknown) => void) => void;
}

/**
 * Replaces an error's stack with that of the functions that await it. The original stack only shows a socket or timer
 * callback. V8 only.
 */
export function showCallers(error: unknown): void {
  if (error instanceof LockdError && !SHARED.has(error.code))
    (Error as StackCapture).captureStackTrace?.(error, showCallers);
}
