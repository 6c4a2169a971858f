/** An error describes one request, but the call that rejects with it may have made others before. */
import { isExpected, isReasonOf, markExpected } from './deferred.ts';
import { LockdError, withoutStack } from './errors.ts';

/**
 * Returns `error` for a call that may have had an effect: `not-applied` becomes `unknown`. That makes a copy, because
 * one error can reject several calls. The reason of the caller's `signal` stays as it is.
 */
export function uncertain<Failure>(error: Failure, signal?: AbortSignal | null): Failure {
  if (!(error instanceof LockdError) || error.outcome !== 'not-applied' || isReasonOf({ signal }, error)) return error;
  return Object.assign(copyOf(error), { stack: error.stack, outcome: 'unknown' });
}

/** Copies an error, except for its stack. */
export function copyOf<Failure extends LockdError>(error: Failure): Failure {
  const options = 'cause' in error ? { cause: error.cause } : undefined;
  // This gives the copy its class without running that constructor, which would build the message again.
  const copy = withoutStack(() => Reflect.construct(Error, [error.message, options], error.constructor) as Error);
  if (isExpected(error)) markExpected(copy);
  return Object.assign(copy, error);
}

/** The rejection handler of a step that follows an effect of its call. */
export function throwUncertain(error: unknown): never {
  throw uncertain(error);
}
