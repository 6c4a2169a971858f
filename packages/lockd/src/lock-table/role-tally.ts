import { itemOfMark, listedCountOf, pauseNameOf, ROLE_METADATA } from '@lockd/client/protocol';
import { holdsOf } from './inspection.ts';
import { LockRequest } from './state/lock-request.ts';
import { markOf } from './state/marks.ts';
import type { NameRecord } from './state/name-record.ts';
import type { TableState } from './state/state.ts';

/** The work between two yields. Visiting a name costs 1. */
const SLICE_COST = 2500;
const ITEM_COST = 4;
/** Only a few members wait for one item. */
const WAITERS_READ = 20;
const PAUSE_SUFFIX = pauseNameOf('');

export interface SpreadTally {
  /** Undefined if the spread has no member. */
  listed: number | undefined;
  /** By session. */
  readonly shares: Map<number, { owned: number; awaited: number }>;
}

export interface RoleTally {
  readonly spreads: Map<string, SpreadTally>;
  readonly pausedLimiters: Set<string>;
}

/**
 * Counts the items of spreads, and finds the paused limiters, among the selected names. It scans all locks and yields
 * between batches, when log entries may be applied. So an item that moves meanwhile may count twice, or not at all.
 */
export function* tallyRoles(
  state: TableState,
  isSelected: (name: string) => boolean,
): Generator<void, RoleTally, void> {
  const tally: RoleTally = { spreads: new Map(), pausedLimiters: new Set() };
  let cost = 0;
  for (const map of state.names.maps())
    for (const [name, entry] of map) {
      cost += isSelected(name) ? visit(state, entry, tally) : 1;
      if (cost < SLICE_COST) continue;
      cost = 0;
      yield;
    }
  return tally;
}

/** Returns the cost. */
function visit(state: TableState, entry: NameRecord | LockRequest, { spreads, pausedLimiters }: RoleTally): number {
  const { name } = entry;
  const record = entry instanceof LockRequest ? undefined : entry;
  const holder = record === undefined ? (entry as LockRequest) : record.firstHolding;
  if (name.endsWith(PAUSE_SUFFIX) && (holder ?? record?.holder) !== undefined)
    pausedLimiters.add(name.slice(0, -PAUSE_SUFFIX.length));
  const spreadOf = (spread: string): SpreadTally =>
    spreads.getOrInsertComputed(spread, () => ({ listed: undefined, shares: new Map() }));
  if (markOf(holder, ROLE_METADATA.member) !== undefined) {
    const members = holdsOf(state, name, Number.POSITIVE_INFINITY);
    spreadOf(name).listed = listedCountOf(members.map((member) => markOf(member, ROLE_METADATA.member)));
    return ITEM_COST * members.length;
  }
  let waiter = record?.queue?.head;
  // Other code may hold the lock for which a member waits.
  const mark = markOf(holder, ROLE_METADATA.item) ?? markOf(waiter, ROLE_METADATA.item);
  const item = mark === undefined ? undefined : itemOfMark(name, mark);
  if (item === undefined) return 1;
  const { shares } = spreadOf(item.spread);
  const shareOf = ({ session }: LockRequest): { owned: number; awaited: number } =>
    shares.getOrInsertComputed(session.id, () => ({ owned: 0, awaited: 0 }));
  if (holder !== undefined) shareOf(holder).owned++;
  let count = 0;
  for (; waiter !== undefined && count < WAITERS_READ; waiter = waiter.next, count++) shareOf(waiter).awaited++;
  return ITEM_COST + count;
}
