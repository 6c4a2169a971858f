/** Bounds of operators' requests. */
export const OPERATION_LIMITS = {
  /** Operators' requests that are under way on one node. */
  maxPending: 64,
  /** When this time is over, the operator is told what is known by then. */
  timeoutMs: 15_000,
  /** Time between two steps of an operation. */
  stepMs: 20,
  /** A learner that lacks more entries than this is not promoted, because commits would wait for it. */
  promoteLagEntries: 2000,
  /** The log keeps no longer address. Without this check, a member would be added that nobody can reach. */
  maxAddressLength: 1024,
} as const;
