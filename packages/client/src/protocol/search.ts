/** The optional fields with which `list` and `sessions` search and sort. */

/** The sort orders of `sessions`: most held locks first, most waits first, or oldest first. */
export const SESSION_ORDERS = ['held', 'waiting', 'age'] as const;
export type SessionOrder = (typeof SESSION_ORDERS)[number];

/** The sort orders of `list`: by name, most waiters first, or longest held first. */
export const LOCK_ORDERS = ['name', 'waiting', 'age'] as const;
export type LockOrder = (typeof LOCK_ORDERS)[number];

/** Narrows and sorts a `list`. */
export interface LockSearch {
  /** Text that the lock names must contain. The match is case-insensitive. */
  readonly contains: string;
  /** The sort order. Paging with `after` works only with the order `name`. */
  readonly order: LockOrder;
  /** Selects the locks that this session holds. */
  readonly session?: number | null;
}

/**
 * Makes `list` return a summary instead of locks.
 * - `shares`: the `SpreadShares` of the spread whose name is the `prefix`.
 * - `stalls`: the `Stalls` among the names with the `prefix`.
 */
export const LOCK_SUMMARIES = ['shares', 'stalls'] as const;
export type LockSummary = (typeof LOCK_SUMMARIES)[number];

/** In order of precedence, which is also the order of a listing. */
export const SCHEDULE_STATES = ['stuck', 'overdue', 'failed', 'ok'] as const;

/**
 * The state of a schedule. The first that matches applies.
 * - `stuck`: a later tick is due, and a run without `maxHold` has lasted an hour, or a tick keeps restarting.
 * - `overdue`: a tick has been due for a minute, and is neither running nor over. A tick that waits for a run within its
 *   `maxHold` does not count.
 * - `failed`: a tick failed, crashed or was missed, and none has succeeded since.
 * - `ok`: otherwise.
 */
export type ScheduleState = 'stuck' | 'overdue' | 'failed' | 'ok';

export const SCHEDULE_ORDERS = ['name', 'state'] as const;

/** Makes `list` return schedules instead of locks. */
export interface ScheduleQuery {
  /** Replaces the `limit` of `list`. */
  readonly limit: number;
  /** `name` reads only as far as the page reaches. `state` reads and counts all schedules that match. */
  readonly order: (typeof SCHEDULE_ORDERS)[number];
  /** Text that the names must contain, in upper or lower case. */
  readonly contains?: string | null;
  /** Selects the schedules in this state. It does not affect `counts`. */
  readonly state?: ScheduleState | null;
}
