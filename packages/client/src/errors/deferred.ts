/**
 * Errors that the program caused itself, by closing its client or aborting a signal, or was notified of in another way.
 * A promise that rejects with one counts as handled, so it does not crash the process.
 */
const expected = new WeakSet<object>();

export function markExpected<Failure extends object>(error: Failure): Failure {
  expected.add(error);
  return error;
}

/** Whether `error` or its cause is expected. An AbortError has the abort reason as its cause. */
export function isExpected(error: unknown): boolean {
  if (typeof error !== 'object' || error === null) return false;
  return expected.has(error) || (error instanceof Error && isExpected(error.cause));
}

export function countAsHandled(promise: Promise<unknown>): void {
  promise.catch(ignore);
}

function ignore(): void {}

type Resolve<Value> = (value: Value) => void;
type Reject = (reason: unknown) => void;

// One function for all promises instead of a closure for each: the executor runs inside `new Promise`, nothing in between.
let capturedResolve: Resolve<never> | undefined;
let capturedReject: Reject | undefined;

function capture(resolve: Resolve<never>, reject: Reject): void {
  capturedResolve = resolve;
  capturedReject = reject;
}

/** A promise and what settles it. */
export class Deferred<Value> {
  readonly promise: Promise<Value>;
  readonly resolve: Resolve<Value>;
  readonly reject: Reject;

  constructor() {
    this.promise = new Promise<Value>(capture as (resolve: Resolve<Value>, reject: Reject) => void);
    this.resolve = capturedResolve as Resolve<Value>;
    this.reject = capturedReject as Reject;
    // Otherwise these variables would keep the promise and its value alive.
    capturedResolve = undefined;
    capturedReject = undefined;
  }

  /** Rejects the promise. It counts as handled if the error is expected; see `expected`. */
  fail(error: unknown): void {
    if (isExpected(error)) countAsHandled(this.promise);
    this.reject(error);
  }
}

/** Returns a rejected promise. It counts as handled if the error is expected. */
export function rejection(error: unknown): Promise<never> {
  const rejected = new Deferred<never>();
  rejected.fail(error);
  return rejected.promise;
}

/**
 * Returns a promise that settles like `result`. It counts as handled if it rejects with the reason of a signal in
 * `args`; see `expected`. `onError` is called first.
 */
export function settledAs<Value>(
  result: Promise<Value>,
  args: readonly unknown[],
  onError?: (error: unknown) => void,
): Promise<Value> {
  // The stack of an error shows callers only through promises that follow one another, and not through a Deferred.
  const settled: Promise<Value> = result.then(undefined, (error: unknown) => {
    onError?.(error);
    if (isExpected(error) || args.some((given) => isReasonOf(given, error))) countAsHandled(settled);
    throw error;
  });
  return settled;
}

/** Whether `error` is the reason of an aborted signal among the options. */
export function isReasonOf(options: unknown, error: unknown): boolean {
  const signal = (options as { readonly signal?: Partial<AbortSignal> | null } | null | undefined)?.signal;
  return signal?.aborted === true && signal.reason === error;
}
