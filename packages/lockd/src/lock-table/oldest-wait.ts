import type { TableState } from './state/state.ts';

/** Maximum number of waiters that one search visits. This takes a few milliseconds. */
const STEPS_MAX = 20_000;

/**
 * Returns the log index at which the oldest waiter was queued, or undefined if nothing waits. With very many queues,
 * only the oldest queues are searched.
 */
export function oldestWaitIndex(state: TableState): number | undefined {
  let oldest: number | undefined;
  let steps = 0;
  for (const { queue } of state.contended) {
    for (let waiter = queue?.head; waiter !== undefined; waiter = waiter.next) {
      if (++steps > STEPS_MAX) return oldest;
      oldest = Math.min(oldest ?? Number.POSITIVE_INFINITY, Math.abs(waiter.order));
      // Stealing requests (negative `order`) are at the front, and the rest of the queue is in order of arrival. So no
      // waiter behind the first ordinary one can be older.
      if (waiter.order > 0) break;
    }
  }
  return oldest;
}
