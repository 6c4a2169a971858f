/**
 * Errors that a program has brought about itself, by closing its client or aborting its signal, or that it was told of in another way.
 * It may have no reason to await the promise that rejects with one, so such a promise counts as handled and does not end the process.
 */
const expected = new WeakSet<object>();

export function markExpected<Failure extends object>(error: Failure): Failure {
  expected.add(error);
  return error;
}

/** Whether the program knows of `error`, or of its cause: an AbortError has the reason of the abort as its cause. */
export function isExpected(error: unknown): boolean {
  if (typeof error !== 'object' || error === null) return false;
  return expected.has(error) || (error instanceof Error && isExpected(error.cause));
}

export function countAsHandled(promise: Promise<unknown>): void {
  promise.catch(ignore);
}

function ignore(): void {}
