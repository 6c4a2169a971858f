/**
 * Checks and breaks a deadlock that the leader has found (see search.ts). The table may have changed since the search.
 */

import { endWaitingRefused, serve } from '../apply/grants.ts';
import { type LockRequest, limitOf, partsOf } from '../state/lock-request.ts';
import type { NameRecord } from '../state/name-record.ts';
import type { TableState } from '../state/state.ts';
import { verdictAtLevel2 } from './level-2.ts';
import { canBeServed, cycleFrom, PinnedHolds, type Verdict } from './wait-graph.ts';

/**
 * Work limit for verifying one deadlock (see `PinnedHolds.steps`). A larger deadlock lasts until one of its waits times
 * out.
 */
export const MAX_CHECK_STEPS = 50_000;
/** Maximum number of lock names in the `cycle` of a deadlock error, from cluster level 3 on. */
const MAX_CYCLE_NAMES = 100;

/**
 * Grants the first of the waits out of order if only the order of the queues blocks it, and refuses it otherwise. Does
 * nothing if the waits no longer block each other. `pairs` has the session and the handle of each wait.
 */
export function breakDeadlock(state: TableState, term: number, pairs: readonly number[]): void {
  const waits = new Set<LockRequest>();
  for (let place = 0; place + 1 < pairs.length; place += 2) {
    const request = state.ownerOf(pairs[place] as number)?.requests.get(pairs[place + 1] as number);
    if (request?.isGranted === false) waits.add(request);
  }
  const [first] = waits;
  const verdict = term === state.term && waits.size * 2 === pairs.length ? verdictOn(state, waits) : undefined;
  if (verdict === undefined || first === undefined) {
    state.refusedEnds++;
  } else if (verdict.type === 'refuse') {
    const cycle = verdict.cycle
      .slice(0, state.rules.boundsReportedCycle ? MAX_CYCLE_NAMES : undefined)
      .map((wait) => wait.name);
    const message = `the wait for ${JSON.stringify(first.name)} would never end: its holder waits for what the caller holds`;
    endWaitingRefused(state, first, 'LOCKD_DEADLOCK', message, { cycle });
  } else if (state.rules.serveRefusesOverLimit ? canBeServed(first) : hasRoom(first)) {
    serve(state, first);
  }
}

function hasRoom(wait: LockRequest): boolean {
  if (!wait.session.isEligible) return false;
  return partsOf(wait).every((part) => part.record.hasRoomFor(part.mode, limitOf(part), part.extra?.count));
}

/**
 * Checks that the waiting requests `waits` are deadlocked, and returns whether to grant or refuse the first of them.
 * Returns undefined if any of them is not blocked by the others.
 */
export function verdictOn(state: TableState, waits: ReadonlySet<LockRequest>): Verdict | undefined {
  if (!state.rules.verdictUsesPinnedHolds) return verdictAtLevel2(state, waits);
  const pinned = new PinnedHolds(state);
  /** For each lock, the queue position (`order`) of the earliest of these waits that can block its queue. */
  const fronts = new Map<NameRecord, number>();
  for (const wait of waits) {
    for (const handle of wait.extra?.holding ?? []) {
      pinned.add(wait, handle);
      if (pinned.steps > MAX_CHECK_STEPS) return undefined;
    }
    pinned.steps += partsOf(wait).length;
    if (pinned.steps > MAX_CHECK_STEPS) return undefined;
    if (!wait.session.isEligible) continue;
    for (const { record, order } of partsOf(wait)) fronts.set(record, Math.min(order, fronts.get(record) ?? order));
  }
  const blockers = new Map<LockRequest, LockRequest>();
  for (const wait of waits) {
    for (const part of partsOf(wait)) {
      const [blocker] = pinned.blockersOf(part);
      if (pinned.steps > MAX_CHECK_STEPS) return undefined;
      if (blocker === undefined) continue;
      blockers.set(wait, blocker);
      break;
    }
    const isBehind = ({ record, order }: LockRequest): boolean => (fronts.get(record) ?? order) < order;
    if (!blockers.has(wait) && !partsOf(wait).some(isBehind)) return undefined;
  }
  const [first] = waits;
  if (first === undefined) return undefined;
  if (blockers.size === waits.size) return { type: 'refuse', cycle: cycleFrom(first, blockers) };
  return blockers.has(first) ? undefined : { type: 'grant' };
}
