/** What one run has cost, or several together. A time is 0 in a row that does not measure it. */
export interface Outcome {
  /** Held locks that were lost. */
  readonly locks: number;
  /** Runs in which grants did not resume after the faults. */
  readonly quorums: number;
  /** The longest that a client waited for a free lock, after its first. */
  readonly pauseMs: number;
  /** The longest that a new instance or client waited for its first lock. */
  readonly firstLockMs: number;
  /** The longest time from the crash or isolation of a holder until a waiter had its lock. */
  readonly deadHolderMs: number;
  /** The median call on the name that all clients want. */
  readonly contendedMs: number;
}

/** Returns 0 for no values, as `longest` does. */
export const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
export const longest = (values: readonly number[]): number => Math.max(0, ...values);
