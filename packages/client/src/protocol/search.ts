/** The optional fields with which `list` and `sessions` search and sort. */

/** The sort orders of `sessions`: most held locks first, most waits first, or oldest first. */
export const SESSION_ORDERS = ['held', 'waiting', 'age'] as const;
export type SessionOrder = (typeof SESSION_ORDERS)[number];

/** The sort orders of `list`: by name, most waiters first, or longest held first. */
export const LOCK_ORDERS = ['name', 'waiting', 'age'] as const;
export type LockOrder = (typeof LOCK_ORDERS)[number];

/** Narrows and sorts a `list`. Nodes before 0.4.0 ignore it, and respond with a plain array. */
export interface LockSearch {
  /** Text that the lock names must contain. The match is case-insensitive. */
  readonly contains: string;
  /** The sort order. Paging with `after` works only with the order `name`. */
  readonly order: LockOrder;
}
