import { type Command, MODE, OP } from '../commands/definitions.ts';
import { dropCompletion, restMs as restOfCompletion } from '../state/completions.ts';
import { FLAG, type LockRequest, limitOf, NO_EXPIRY_MS, partsOf } from '../state/lock-request.ts';
import type { DeadlineKind } from '../state/sink.ts';
import type { TableState } from '../state/state.ts';
import { restMs, restOfLeaseMs, restWithinGraceMs, STEP_MS, UNCERTAIN_STEPS } from '../state/steps.ts';
import { endHold, endPending, endWaiting, RESERVE, reserveGeneration } from './grants.ts';

/** Maximum number of waiters per lock that `mayBlockOthers` examines. */
const MAX_EXAMINED = 1000;

/**
 * Whether to ignore an expiry that a leader proposed: its deadline is no longer current, or it was proposed in another
 * term. A new leader starts its own deadlines.
 */
export function isVoid(state: TableState, term: number, isCurrent: boolean): boolean {
  if (term === state.term && isCurrent) return false;
  state.refusedEnds++;
  return true;
}

/**
 * Returns the granted request with this handle, even if it was released and only its re-entries still hold the lock.
 */
export function holdOf(state: TableState, session: number, handle: number): LockRequest | undefined {
  const owner = state.ownerOf(session);
  const request = owner?.requests.get(handle);
  if (request !== undefined) return request.isGranted && request.hold === request ? request : undefined;
  return owner?.orphans?.get(handle);
}

export function expireLease(
  state: TableState,
  session: number,
  handle: number,
  term: number,
  generation: number,
): void {
  const request = holdOf(state, session, handle);
  const extra = request?.extra;
  const isCurrent = extra !== undefined && extra.leaseMs > 0 && extra.generation === generation;
  if (isVoid(state, term, isCurrent) || request === undefined) return;
  endHold(state, request, 'lease-expired', true);
}

export function expireMaxHold(state: TableState, session: number, handle: number, term: number): void {
  const request = holdOf(state, session, handle);
  if (isVoid(state, term, (request?.extra?.maxHoldMs ?? 0) > 0) || request === undefined) return;
  endHold(state, request, 'max-hold', true);
}

export function expireWait(state: TableState, session: number, handle: number, term: number): void {
  const request = state.sessions.get(session)?.requests.get(handle);
  if (isVoid(state, term, request?.isGranted === false) || request === undefined) return;
  endWaiting(state, request, 'wait-timeout');
}

/** Ends the notice period (`stealAfterMs`) of a stealing request, which may now evict the holders. */
export function expireStealNotice(state: TableState, session: number, handle: number, term: number): void {
  const request = state.sessions.get(session)?.requests.get(handle);
  const asks = request !== undefined && (request.flags & FLAG.asks) !== 0;
  if (isVoid(state, term, asks) || request === undefined) return;
  state.touchRequest(request);
  request.flags = (request.flags & ~FLAG.asks) | FLAG.steal;
  state.sink.deadlineEnded('steal', session, handle, request.name);
  state.markDue(request.record);
}

/**
 * Ends a `minHold` or `lockDelay` reservation. `generation` encodes the grant's number and which of the two has
 * expired.
 */
export function expireReservation(state: TableState, generation: number, term: number): void {
  const flag = generation % 4 === RESERVE.minHold ? FLAG.minHoldPending : FLAG.delayPending;
  const request = state.reserved.get(Math.floor(generation / 4));
  const isCurrent = request !== undefined && (request.flags & flag) !== 0;
  if (isVoid(state, term, isCurrent) || request === undefined) return;
  endPending(state, request, flag);
}

export function expireCompletion(state: TableState, key: string, generation: number, term: number): void {
  const completion = state.completions.get(key);
  if (isVoid(state, term, completion?.generation === generation) || completion === undefined) return;
  dropCompletion(state, completion);
}

/**
 * Whether a request queued behind this waiter may be blocked only by the queue order. If not, removing this waiter
 * grants nothing.
 */
export function mayBlockOthers(state: TableState, session: number, handle: number): boolean {
  const request = state.ownerOf(session)?.requests.get(handle);
  if (request?.isGranted !== false) return false;
  return partsOf(request).some(({ record, next }) => {
    if (record.holder?.mode === MODE.exclusive) return false;
    for (let other = next, count = 0; other !== undefined; other = other.next, count++)
      if (count === MAX_EXAMINED || record.hasRoomFor(other.mode, limitOf(other), other.extra?.count)) return true;
    return false;
  });
}

/** Whether a deadline that was started with this `generation` is still current. */
export function deadlineStands(
  state: TableState,
  kind: DeadlineKind,
  session: number,
  handle: number,
  key: string,
  generation: number,
): boolean {
  switch (kind) {
    case 'wait': {
      const request = state.ownerOf(session)?.requests.get(handle);
      return request?.isGranted === false && (request.extra?.generation ?? 0) === generation;
    }
    case 'steal':
      return ((state.sessions.get(session)?.requests.get(handle)?.flags ?? 0) & FLAG.asks) !== 0;
    case 'lease': {
      const extra = holdOf(state, session, handle)?.extra;
      return extra !== undefined && extra.leaseMs > 0 && extra.generation === generation;
    }
    case 'max-hold':
      return (holdOf(state, session, handle)?.extra?.maxHoldMs ?? 0) > 0;
    case 'reserve': {
      const flag = generation % 4 === RESERVE.minHold ? FLAG.minHoldPending : FLAG.delayPending;
      return ((state.reserved.get(Math.floor(generation / 4))?.flags ?? 0) & flag) !== 0;
    }
    default:
      return state.completions.get(key)?.generation === generation;
  }
}

/**
 * Callback for one running deadline. `restMs` is the remaining time according to the log. `lengthMs` is the full
 * length, which counts from the log's time step `since` (for the kind `once`, from that minute). For a wait, `since` is
 * 0.
 */
export type DeadlineVisitor = (
  kind: DeadlineKind,
  session: number,
  handle: number,
  key: string,
  restMs: number,
  generation: number,
  lengthMs: number,
  since: number,
) => void;

/**
 * Visits every running deadline, so that a new leader can start its timer. A wait is reported with its full length, and
 * any other deadline with its remaining time according to the log. There may be a million deadlines, so the generator
 * yields after each request, and log entries may be applied in between. Deadlines that begin meanwhile may be visited
 * too.
 */
export function* standingDeadlines(state: TableState, visit: DeadlineVisitor): Generator<void, void, void> {
  for (const session of state.owners()) {
    yield;
    // Skip sessions that hold only locks without deadlines, as most do. A new leader has no time to visit a million
    // locks.
    if (session.isDead || (session.waitingCount === 0 && session.requests.timedCount === 0)) continue;
    for (const request of session.requests.values()) {
      yield;
      if ((request.flags & FLAG.asks) !== 0) visitAsking(state, request, visit);
      if (request.isGranted) visitHold(state, request, visit);
      else if (request.waitMs > 0) visitWait(request, visit);
    }
  }
  for (const orphan of state.orphans) yield visitHold(state, orphan, visit);
  for (const request of state.reserved.values()) yield visitReservations(state, request, visit);
  for (const completion of state.completions.values()) {
    const { key, generation, keepMs, minute } = completion;
    yield visit('once', 0, 0, key, restOfCompletion(state, completion), generation, keepMs, minute);
  }
}

function visitWait({ session, handle, name, waitMs, extra }: LockRequest, visit: DeadlineVisitor): void {
  visit('wait', session.id, handle, name, waitMs, extra?.generation ?? 0, waitMs, 0);
}

function visitAsking(state: TableState, request: LockRequest, visit: DeadlineVisitor): void {
  const { session, handle, name, extra } = request;
  const { stealAfterMs = 0, countedStep = 0 } = extra ?? {};
  visit('steal', session.id, handle, name, restMs(state, stealAfterMs, countedStep), 0, stealAfterMs, countedStep);
}

function visitReservations(state: TableState, request: LockRequest, visit: DeadlineVisitor): void {
  const { extra, flags, order, handle } = request;
  if (extra === undefined) return;
  const session = request.session.id;
  const name = request.name;
  if ((flags & FLAG.minHoldPending) !== 0) {
    const leftMs = restMs(state, extra.minHoldMs, extra.grantedStep);
    const generation = reserveGeneration(order, RESERVE.minHold);
    visit('reserve', session, handle, name, leftMs, generation, extra.minHoldMs, extra.grantedStep);
  }
  if ((flags & FLAG.delayPending) !== 0 && extra.lockDelayMs !== NO_EXPIRY_MS) {
    const leftMs = restMs(state, extra.lockDelayMs, extra.countedStep);
    const generation = reserveGeneration(order, RESERVE.delay);
    visit('reserve', session, handle, name, leftMs, generation, extra.lockDelayMs, extra.countedStep);
  }
}

/**
 * Whether a client may rely on an extend of this keyed lock that the age of its lease does not show. An extend stores no
 * start time if the remaining lease exceeds it by `UNCERTAIN_STEPS`, and within the grace a seventh always seems to
 * remain (see `restOfLeaseMs`). The Redis adapter's locks have no key, and each of their extends stores a start time.
 */
export function mayHideExtend(state: TableState, id: number): boolean {
  const lock = state.keyedLocks.get(id);
  const extra = lock?.request?.extra;
  if (extra === undefined || lock?.key === '') return false;
  return extra.generation > 0 && extra.leaseMs / 7 > UNCERTAIN_STEPS * STEP_MS;
}

/**
 * Returns the extend that turns the last seventh of such a lease into a lease of its own, which ages. Otherwise every
 * new leader would restart that seventh. Undefined unless the lease is within its grace. No request has the attempt 0.
 */
export function restampOf(state: TableState, id: number): Command | undefined {
  const lock = state.keyedLocks.get(id);
  const extra = lock?.request?.extra;
  if (lock === undefined || extra === undefined || !mayHideExtend(state, id)) return undefined;
  if (restMs(state, extra.leaseMs, extra.countedStep) > 0) return undefined;
  return [OP.keyedExtend, lock.key, 0, restOfLeaseMs(state, extra.leaseMs, extra.countedStep)];
}

function visitHold(state: TableState, request: LockRequest, visit: DeadlineVisitor): void {
  const extra = request.extra;
  if (extra === undefined || extra.root !== undefined) return;
  const session = request.session.id;
  const name = request.name;
  if (extra.leaseMs > 0) {
    const restOf = mayHideExtend(state, session) ? restOfLeaseMs : restWithinGraceMs;
    const leftMs = restOf(state, extra.leaseMs, extra.countedStep);
    visit('lease', session, request.handle, name, leftMs, extra.generation, extra.leaseMs, extra.countedStep);
  }
  if (extra.maxHoldMs > 0) {
    const leftMs = restWithinGraceMs(state, extra.maxHoldMs, extra.grantedStep);
    visit('max-hold', session, request.handle, name, leftMs, 0, extra.maxHoldMs, extra.grantedStep);
  }
}
