import { LIMITS } from '@lockd/client/protocol';

/**
 * Bounds of the replicated state. They decide what a command does, so every replica must have the same ones. They are
 * constants of the program, and only tests pass others.
 */
export interface TableLimits {
  readonly maxSessions: number;
  readonly maxNames: number;
  readonly maxRequestsPerSession: number;
  readonly maxWaitersPerName: number;
  /** Maximum number of re-entries of one held lock. */
  readonly maxReentries: number;
  /** Maximum number of job completion records and latches. */
  readonly maxCompletions: number;
  /** Maximum number of keyed locks that are held or waited for. */
  readonly maxKeyedLocks?: number;
  /** Maximum number of remembered nonces of ended sessions, and of remembered keys of ended keyed locks. */
  readonly maxEndedNonces: number;
  /** Maximum number of unacknowledged operations per session. Their responses are stored for retries. */
  readonly window: number;
  /** Maximum number of requests that one log entry grants or ends. Further work is deferred to later entries. */
  readonly maxWorkPerEntry: number;
}

/**
 * Maximum number of names, handles and waiters that one log entry examines to find requests that may overtake in a
 * queue.
 */
export const MAX_OVERTAKING_STEPS = 200_000;

export const TABLE_LIMITS: Required<TableLimits> = {
  maxSessions: 1_000_000,
  maxNames: 4_000_000,
  maxRequestsPerSession: LIMITS.maxRequestsPerSession,
  maxWaitersPerName: 100_000,
  maxReentries: 1000,
  maxCompletions: 1_000_000,
  maxKeyedLocks: 1_000_000,
  maxEndedNonces: 100_000,
  window: LIMITS.window,
  maxWorkPerEntry: 1000,
};
