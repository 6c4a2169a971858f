/**
 * A latch opens when a given number of different keys have been counted. It stays open until its record is forgotten.
 * The keys are kept in a completion record, like the work of `once`. Requests that wait for the same number of keys
 * share a queue, so a whole queue is answered at the same time.
 */
import type { LockRequest } from './lock-request.ts';
import type { TableState } from './state.ts';

/**
 * Key of the latch's completion record. It cannot collide with the key of a job's record, which begins with a digit.
 */
export function latchKey(name: string): string {
  return `latch:${name}`;
}

/**
 * Prefix of the internal names of latch wait queues, from cluster level 3 on. Nodes refuse lock names with this prefix,
 * so no lock can share such a queue.
 */
export const LATCH_QUEUE_PREFIX = '\ufdd0latch:';

/** Name whose queue contains the requests that wait for `count` keys. See the rule `latchQueuesHaveReservedNames`. */
export function latchQueue(name: string, count: number, hasReservedName: boolean): string {
  return `${hasReservedName ? LATCH_QUEUE_PREFIX : 'latch:'}${count}:${name}`;
}

/** Number of different keys that the latch has counted. */
export function countedIn(state: TableState, name: string): number {
  return state.completions.get(latchKey(name))?.keys?.size ?? 0;
}

/** Name of the latch that this request waits for. */
export function latchNameOf({ name }: LockRequest): string {
  return name.slice(name.indexOf(':', name.indexOf(':') + 1) + 1);
}

/** Whether the latch has counted as many keys as this request waits for. */
export function isOpenFor(state: TableState, request: LockRequest): boolean {
  return countedIn(state, latchNameOf(request)) >= (request.extra?.limit ?? 0);
}
