/**
 * Computes the fields of `inspect` that explain a wait: what a holder waits for, what blocks a waiter, and where a
 * semaphore's limit comes from.
 */
import type { BlockedBy, SemaphoreInfo } from '@lockd/client/protocol';
import { MODE } from './commands/definitions.ts';
import { latchNameOf } from './state/latches.ts';
import { FLAG, type LockRequest, limitOf, modeName } from './state/lock-request.ts';
import type { NameRecord } from './state/name-record.ts';
import type { TableState } from './state/state.ts';
import { STANDBY, UNDECLARED } from './state/wait-index.ts';

/**
 * Counts the scanning work of a read, which the size of its response does not show. A step takes about as long as
 * following one pointer.
 */
export interface ReadWork {
  steps: number;
}

const MAX_WAITS_PER_HOLDER = 10;
/** Maximum number of waiting requests of each kind that are examined per holder. Several may be for the same lock. */
const WAITS_VISITED = 20;
const STEPS_PER_WAIT = 10;
/**
 * Once a read has done this much work, it reports the first name of a waiting acquire-all, instead of searching for the
 * blocked name.
 */
const MAX_SEARCH_STEPS = 20_000;
/** Maximum number of holders that are scanned to find the holder with the smallest semaphore limit. */
const HOLDERS_VISITED = 1000;

/**
 * Returns the locks that a holder's session waits for. First come requests that list this lock in `holding`, which
 * certainly delay its release, then requests that list no lock, then indefinite waits such as elections. Requests that
 * list only other locks belong to unrelated callers, and are left out.
 */
export function waitsOf(state: TableState, holder: LockRequest, work: ReadWork): readonly BlockedBy[] {
  const { waits } = holder.session;
  if (waits === undefined) return [];
  const handles = (holder.extra?.children ?? []).map((child) => child.handle);
  if ((holder.main.flags & FLAG.orphan) === 0) handles.unshift(holder.handle);
  work.steps += 2 * handles.length;
  const found = new Map<string, BlockedBy>();
  for (const keys of [handles, [UNDECLARED], [STANDBY]]) {
    for (const wait of firstWaits(waits, keys)) {
      work.steps += STEPS_PER_WAIT;
      const shown = shownWait(state, wait, keys === handles, work);
      const key = `${wait.mode} ${shown.name}`;
      if (!found.has(key)) found.set(key, shown);
      if (found.size === MAX_WAITS_PER_HOLDER) return [...found.values()];
    }
  }
  return [...found.values()];
}

function firstWaits(waits: ReadonlyMap<number, ReadonlySet<LockRequest>>, keys: readonly number[]): LockRequest[] {
  const found: LockRequest[] = [];
  for (const key of keys) {
    if (found.length === WAITS_VISITED) break;
    for (const wait of waits.get(key) ?? []) if (found.push(wait) === WAITS_VISITED) break;
  }
  return found.sort((a, b) => a.handle - b.handle);
}

function shownWait(state: TableState, wait: LockRequest, isCertain: boolean, work: ReadWork): BlockedBy {
  const { handle, extra } = wait;
  if (wait.mode === MODE.latch) return { name: latchNameOf(wait), isCertain, handle, latchCount: extra?.limit ?? 0 };
  return {
    name: (work.steps < MAX_SEARCH_STEPS ? blockedName(state, wait, undefined, work) : undefined) ?? wait.name,
    isCertain,
    handle,
    mode: modeName(wait.mode),
    ...((extra?.count ?? 1) > 1 && { permits: extra?.count as number }),
    ...(wait.isStandby && { isStandby: true }),
    ...(wait.order < 0 && { isStealing: true }),
  };
}

/**
 * For a waiting acquire-all, returns a name other than `except` that is taken, or else one for which another waiter is
 * ahead.
 */
export function blockedName(
  state: TableState,
  { extra }: LockRequest,
  except: NameRecord | undefined,
  work: ReadWork,
): string | undefined {
  let behind: string | undefined;
  for (const part of extra?.parts ?? []) {
    work.steps += 2;
    const { record } = part;
    if (record === except) continue;
    if (record.holder !== undefined) return record.name;
    if (behind === undefined && (state.firstEligible(record)?.order ?? part.order) < part.order) behind = record.name;
  }
  return behind;
}

/** Describes a semaphore with this limit in use. Needs cluster level 2, from which each request has its own limit. */
export function semaphoreInfo(record: NameRecord, limit: number, work: ReadWork): SemaphoreInfo {
  const { sharing, queue } = record;
  const head = queue?.head;
  const asked = head?.mode === MODE.permit ? limitOf(head) : 0;
  const counts = { taken: sharing?.limits?.taken ?? 0, largestLimit: Math.max(sharing?.limits?.largest ?? 0, asked) };
  const setAt = sharing?.limitSetAt ?? 0;
  const source = record.holder === undefined ? head : holderWithLimit(record, limit, work);
  if (source === undefined) return counts;
  if (source === 'none')
    return { ...counts, limitFrom: setAt > 0 && sharing?.limit === limit ? 'setLimit' : 'reservation' };
  if ((source.extra?.askedAt ?? 0) <= setAt) return { ...counts, limitFrom: 'setLimit' };
  const { session, handle, isGranted } = source;
  return { ...counts, limitFrom: isGranted ? 'holder' : 'waiter', session: session.id, handle };
}

/**
 * Returns the holder that requested the semaphore limit `limit`, 'none' if there is no such holder, or undefined if the
 * search gives up. A holder was granted within its own limit, so it is among the first `limit` holders.
 */
function holderWithLimit(record: NameRecord, limit: number, work: ReadWork): LockRequest | 'none' | undefined {
  let left = record.holderCount;
  let visited = 0;
  for (let holder = record.firstHolding; holder !== undefined && left > 0; holder = holder.next) {
    if (++visited > HOLDERS_VISITED) return undefined;
    work.steps++;
    if (holder.isReservation) continue;
    if (limitOf(holder) === limit) return holder;
    left--;
  }
  return 'none';
}
