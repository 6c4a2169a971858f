/** Registered, because `lockd/shutdown` may belong to another copy of the SDK than the client. */
const PENDING_CLOSES: unique symbol = Symbol.for('lockd.pendingCloses.v1');

/** Has a promise for each client of this process that has begun to close, and has not finished. None rejects. */
export function pendingCloses(): Set<Promise<void>> {
  return ((globalThis as { [PENDING_CLOSES]?: Set<Promise<void>> })[PENDING_CLOSES] ??= new Set());
}
