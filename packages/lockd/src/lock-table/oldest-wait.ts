import type { TableState } from './state/state.ts';

/** Sessions and requests that one search visits, which takes a few milliseconds. */
const STEPS_MAX = 100_000;

/**
 * Returns the index of the entry that queued the oldest waiter, or undefined if it finds none. In a very large table,
 * this is the oldest waiter in the part that was searched.
 */
export function oldestWaitIndex(state: TableState): number | undefined {
  let oldest: number | undefined;
  let unseen = state.waitingCount;
  let steps = 0;
  for (const owner of state.owners()) {
    if (unseen <= 0 || ++steps > STEPS_MAX) break;
    if (owner.waitingCount === 0) continue;
    unseen -= owner.waitingCount;
    let left = owner.waitingCount;
    for (const request of owner.requests.values()) {
      if (left === 0 || ++steps > STEPS_MAX) break;
      if (request.isGranted) continue;
      left--;
      oldest = Math.min(oldest ?? Number.POSITIVE_INFINITY, Math.abs(request.order));
    }
  }
  return oldest;
}
