/**
 * Most errors arise in a callback of a socket or timer. A public call adds its caller to them only when it rejects,
 * because a stack trace for every call would cost more than the call.
 */
import type { ErrorCode } from '../protocol/index.ts';
import { printable, shortened } from '../support/printable.ts';
import { isReasonOf, settledAs } from './deferred.ts';
import { LockdError, LockLost } from './errors.ts';
import { copyOf } from './outcome.ts';

/** One error object with these codes may reject many calls, so each call gets a copy. */
const SHARED: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_CLOSED',
  'LOCKD_OUTCOME_UNKNOWN',
  'LOCKD_UNAUTHORIZED',
  'LOCKD_PROTOCOL',
]);
const MAX_NAME_LENGTH = 200;

/** The function above which a stack trace begins. */
type Frame = (...args: never[]) => unknown;

interface StackCapture {
  readonly captureStackTrace?: (error: Error, above: Frame) => void;
}

const thrownByApplication = new WeakSet<object>();

/** Marks what the application's function has thrown, so that its call passes it on unchanged. */
export function keepAsThrown(error: unknown): void {
  if (typeof error === 'object' && error !== null) thrownByApplication.add(error);
}

/** Like `settledAs`, for the result of a public call on the lock `name`. */
export function settledForCaller<Value>(
  result: Promise<Value>,
  name: unknown,
  args: readonly unknown[] = [],
): Promise<Value> {
  return settledAs(result, args, (error) => forCaller(error, name, args));
}

/**
 * Returns the error with which a public call rejects: its stack has the functions that await the call, and its message
 * has `name`, or one of several. Call it in a handler whose promise the caller awaits.
 */
export function forCaller(error: unknown, name: unknown, args: readonly unknown[] = []): unknown {
  if (!(error instanceof LockdError)) return error;
  if (thrownByApplication.has(error) || args.some((given) => isReasonOf(given, error))) {
    // The reason of a lock's signal starts without a stack.
    if (error instanceof LockLost && error.stack?.includes('\n') === false) showCallers(error, undefined, forCaller);
    return error;
  }
  // A refusal may have been created during the call, and then shows even a caller that does not await it. Reading a
  // stack is too slow for the other errors, of which an outage causes thousands.
  const origin = error.outcome === 'not-applied' && !error.retryable ? error.stack : undefined;
  const own = SHARED.has(error.code) ? copyOf(error) : error;
  own.message = withName(own.message, [own.lockName, name].flat());
  showCallers(own, origin, forCaller);
  return own;
}

/** Gives an error the stack of the functions that await the running one, and then the frames of `origin`. V8 only. */
export function showCallers(error: Error, origin: string | undefined, above: Frame = showCallers): void {
  (Error as StackCapture).captureStackTrace?.(error, above);
  if (origin?.includes('\n') !== true || error.stack === undefined || error.stack === origin) return;
  const lines = error.stack.split('\n');
  const frames = origin.split('\n').filter((line) => line.startsWith('    at ') && !lines.includes(line));
  error.stack = [...lines, ...frames].join('\n');
}

/** `given` comes from arguments that may be invalid. */
function withName(message: string, given: readonly unknown[]): string {
  const names = given.filter((name): name is string => typeof name === 'string' && name !== '');
  const quoted = (name: string): string => printable(JSON.stringify(shortened(name, MAX_NAME_LENGTH)));
  const isShown = (name: string): boolean =>
    message.includes(quoted(name)) || (name.length > MAX_NAME_LENGTH && message.includes(name));
  return names[0] === undefined || names.some(isShown) ? message : `${message} (in a call for ${quoted(names[0])})`;
}
