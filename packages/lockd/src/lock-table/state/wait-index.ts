/**
 * Indexes for `inspect`: the requests that a lock's holder is waiting with, and the waiters of a latch. They are
 * derived state, and never affect `apply`.
 */
import { MODE } from '../commands/definitions.ts';
import { BYTES, INDEXED_HANDLES } from './footprint.ts';
import { KeyedLock } from './keyed-lock.ts';
import { latchNameOf } from './latches.ts';
import type { LockRequest } from './lock-request.ts';
import type { TableState } from './state.ts';

/**
 * Keys of `Session.waits` for requests whose `holding` option lists no lock. Indefinite waits, such as those of
 * election candidates, have their own key, so that they cannot crowd out the other waits.
 */
export const UNDECLARED = -1;
export const STANDBY = -2;

const [UNDECLARED_KEYS, STANDBY_KEYS] = [[UNDECLARED], [STANDBY]];

function keysOf(wait: LockRequest): readonly number[] {
  const holding = wait.extra?.holding;
  if (holding !== undefined && holding.length > 0) return holding.slice(0, INDEXED_HANDLES);
  return wait.isStandby ? STANDBY_KEYS : UNDECLARED_KEYS;
}

export function indexWait(state: TableState, wait: LockRequest): void {
  const { session } = wait;
  // A keyed lock has one request, so it never waits while it holds.
  if (session instanceof KeyedLock) return;
  if (session.waits === undefined) {
    session.waits = new Map();
    state.footprint.bytes += BYTES.waitGroup;
  }
  for (const key of keysOf(wait)) state.footprint.bytes += add(session.waits, key, wait);
  if (wait.mode === MODE.latch) state.footprint.bytes += add(state.latchWaiters, latchNameOf(wait), wait);
}

export function unindexWait(state: TableState, wait: LockRequest): void {
  const { session } = wait;
  if (session.waits === undefined) return;
  for (const key of keysOf(wait)) state.footprint.bytes -= remove(session.waits, key, wait);
  if (wait.mode === MODE.latch) state.footprint.bytes -= remove(state.latchWaiters, latchNameOf(wait), wait);
  if (session.waits.size > 0) return;
  session.waits = undefined;
  state.footprint.bytes -= BYTES.waitGroup;
}

/** Returns the estimated bytes that were added. */
function add<Key>(groups: Map<Key, Set<LockRequest>>, key: Key, wait: LockRequest): number {
  const group = groups.get(key);
  if (group === undefined) {
    groups.set(key, new Set<LockRequest>().add(wait));
    return BYTES.waitGroup + BYTES.indexedWait;
  }
  // A request's `holding` option may list the same handle twice.
  if (group.has(wait)) return 0;
  group.add(wait);
  return BYTES.indexedWait;
}

/** Returns the estimated bytes that were freed. */
function remove<Key>(groups: Map<Key, Set<LockRequest>>, key: Key, wait: LockRequest): number {
  const group = groups.get(key);
  if (group?.delete(wait) !== true) return 0;
  if (group.size > 0) return BYTES.indexedWait;
  groups.delete(key);
  return BYTES.waitGroup + BYTES.indexedWait;
}
