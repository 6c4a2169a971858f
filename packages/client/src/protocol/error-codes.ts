/** All error codes that a client can receive. docs/api/errors.md describes each. */
export const ERROR_CODES = [
  'LOCKD_BUSY',
  'LOCKD_WAIT_TIMEOUT',
  'LOCKD_LOST',
  'LOCKD_STALE_TOKEN',
  'LOCKD_NOT_HELD',
  'LOCKD_SELF_DEADLOCK',
  'LOCKD_DEADLOCK',
  'LOCKD_CONFLICT',
  'LOCKD_KIND_MISMATCH',
  'LOCKD_LIMIT',
  'LOCKD_INVALID',
  'LOCKD_SESSION_EXPIRED',
  'LOCKD_NO_QUORUM',
  'LOCKD_OVERLOADED',
  'LOCKD_UNAUTHORIZED',
  'LOCKD_OUTCOME_UNKNOWN',
  'LOCKD_UNSUPPORTED',
  'LOCKD_PROTOCOL',
  'LOCKD_CLOSED',
] as const;

export type ErrorCode = (typeof ERROR_CODES)[number];

/** Whether the failed operation took effect. */
export type Outcome = 'not-applied' | 'applied' | 'unknown';
