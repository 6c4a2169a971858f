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
