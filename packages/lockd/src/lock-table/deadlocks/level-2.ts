/**
 * How cluster level 2 checks a proposed deadlock. Logs of that level must replay to the same state, so these rules
 * cannot change.
 */

import { overtakingOf } from '../apply/overtaking.ts';
import { MODE } from '../commands/definitions.ts';
import { type LockRequest, partsOf } from '../state/lock-request.ts';
import type { TableState } from '../state/state.ts';
import { cycleFrom, type Verdict } from './wait-graph.ts';

/** Maximum number of holders of a lock, and of waiters ahead of a request, that are examined. */
const MAX_EXAMINED = 1000;

/** Maps each held lock to the first waiting request of the caller that holds it. */
type Callers = ReadonlyMap<LockRequest, LockRequest>;

/**
 * Checks by the rules of cluster level 2 that the waiting requests `waits` are deadlocked, and returns whether to grant
 * or refuse the first of them. Returns undefined if any of them is not blocked by the others.
 */
export function verdictAtLevel2(state: TableState, waits: ReadonlySet<LockRequest>): Verdict | undefined {
  const callers = callersOf(waits);
  const blockers = new Map<LockRequest, LockRequest>();
  for (const wait of waits) {
    const blocker = blockerOf(state, wait, waits, callers);
    if (blocker === undefined) return undefined;
    blockers.set(wait, blocker);
  }
  const [first] = waits;
  if (first === undefined) return undefined;
  if (partsOf(first).every((part) => waitOfHolder(part, callers) === undefined)) return { type: 'grant' };
  return { type: 'refuse', cycle: cycleFrom(first, blockers) };
}

function callersOf(waits: Iterable<LockRequest>): Callers {
  const callers = new Map<LockRequest, LockRequest>();
  for (const wait of waits) {
    for (const handle of wait.extra?.holding ?? []) {
      const hold = wait.session.requests.get(handle)?.hold.main;
      if (hold?.isGranted === true && !callers.has(hold)) callers.set(hold, wait);
    }
  }
  return callers;
}

function blockerOf(
  state: TableState,
  wait: LockRequest,
  waits: ReadonlySet<LockRequest>,
  callers: Callers,
): LockRequest | undefined {
  const overtaking = overtakingOf(state, wait);
  for (const part of partsOf(wait)) {
    const blocker = waitOfHolder(part, callers);
    if (blocker !== undefined) return blocker;
    if (overtaking.hasTurn(part)) continue;
    let count = 0;
    for (let before = part.prev; before !== undefined && count < MAX_EXAMINED; before = before.prev, count++) {
      if (waits.has(before.main) && before.session.isEligible) return before.main;
    }
  }
  return undefined;
}

/**
 * Returns a waiting request whose caller holds the lock that `part` needs. A request for permits counts as blocked only
 * if every holder is waiting.
 */
function waitOfHolder(part: LockRequest, callers: Callers): LockRequest | undefined {
  let found: LockRequest | undefined;
  let count = 0;
  for (let holder = part.record.firstHolding; holder !== undefined; holder = holder.next) {
    if (++count > MAX_EXAMINED) return undefined;
    if (holder.isReservation || (part.mode === MODE.shared && holder.mode === MODE.shared)) continue;
    const wait = callers.get(holder.main);
    if (part.mode === MODE.permit ? wait === undefined : wait !== undefined) return wait;
    found ??= wait;
  }
  return found;
}
