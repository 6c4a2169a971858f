/** The optional fields with which `list` and `sessions` search and sort. */

/** Sessions with the most locks, with the most waits, or the oldest ones come first. */
export const SESSION_ORDERS = ['held', 'waiting', 'age'] as const;
export type SessionOrder = (typeof SESSION_ORDERS)[number];

/** By name, or the locks with the most waiters first, or those that have been held longest. */
export const LOCK_ORDERS = ['name', 'waiting', 'age'] as const;
export type LockOrder = (typeof LOCK_ORDERS)[number];

/** Narrows and sorts a `list`. Nodes before 0.4.0 ignore it, and answer with an array. */
export interface LockSearch {
  /** Text that the names must contain, in upper or lower case. */
  readonly contains: string;
  /** `after` applies only to the order `name`. */
  readonly order: LockOrder;
}
