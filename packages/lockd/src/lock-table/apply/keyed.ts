/**
 * Commands of keyed locks. They belong to no session, and may arrive more than once and in any order: each is answered
 * from the state of its key.
 */

import type { ErrorCode, ErrorDetail } from '@lockd/client/protocol';
import { COMMAND, type CommandOf, MODE } from '../commands/definitions.ts';
import { KEYED_HANDLE, KeyedLock } from '../state/keyed-lock.ts';
import { TABLE_LIMITS } from '../state/limits.ts';
import { LockRequest, limitOf, partsOf, RequestExtra } from '../state/lock-request.ts';
import { NameRecord } from '../state/name-record.ts';
import type { Force, KeyedAnswer } from '../state/sink.ts';
import type { TableState } from '../state/state.ts';
import { restOfLeaseMs, STEP_MS, UNCERTAIN_STEPS } from '../state/steps.ts';
import { describeBlocker, enqueue, forgetLimit } from './acquire.ts';
import { isVoid } from './deadlines.ts';
import { acknowledgeRevocation, endHold, endWaiting, grant, settleDue } from './grants.ts';

/** What a keyed acquire asks for. `limit` is 0 unless the mode is `permit`. */
export interface Wanted {
  readonly names: readonly string[];
  readonly mode: number;
  readonly limit: number;
  readonly waitMs: number;
  readonly leaseMs: number;
  readonly metadata: readonly string[];
}

type Refusal = Extract<KeyedAnswer, { readonly code: ErrorCode }>;

const WAITING: KeyedAnswer = { type: 'waiting' };
const DETACHED: KeyedAnswer = { type: 'detached' };
const ENDED = refusal('LOCKD_NOT_HELD', 'the lock of this key has ended: acquire with a new key');
const NOT_HELD = refusal('LOCKD_NOT_HELD', 'this key does not hold the lock: it has ended, or was never granted');
const INVALID = refusal('LOCKD_INVALID', 'invalid names, mode, permits or lease');

function refusal(code: ErrorCode, message: string, detail: ErrorDetail | null = null): Refusal {
  return { type: 'refused', code, message, detail };
}

export function keyedAcquire(state: TableState, command: CommandOf<'keyedAcquire'>): void {
  const at = COMMAND.keyedAcquire;
  const key = command[at.key];
  const attempt = command[at.attempt];
  const wanted: Wanted = {
    names: command[at.names],
    mode: command[at.mode],
    limit: command[at.permits],
    waitMs: command[at.waitMs],
    leaseMs: command[at.leaseMs],
    metadata: command[at.metadata],
  };
  const known = state.byKey.get(key);
  if (key === '' || wanted.leaseMs === 0) {
    state.sink.keyedAnswered(0, attempt, INVALID);
  } else if (known?.request !== undefined) {
    const answer = repeat(state, known, known.request, attempt, wanted);
    state.sink.keyedAnswered(known.id, attempt, answer);
  } else if (known !== undefined || state.endedKeys.has(key)) {
    state.sink.keyedAnswered(0, attempt, ENDED);
  } else {
    const result = begin(state, wanted, () => {
      const lock = new KeyedLock(state.index, key, '', [], state.footprint);
      lock.identity = command[at.identity] ?? lock.identity;
      return lock;
    });
    if (!(result instanceof LockRequest)) {
      state.sink.keyedAnswered(0, attempt, result);
      return;
    }
    if (!result.isGranted) (result.session as KeyedLock).attempt = attempt;
    state.sink.keyedAnswered(state.index, attempt, result.isGranted ? held(result) : WAITING);
  }
}

/** Grants or queues the request of a new keyed lock, or returns why it is refused. */
export function begin(state: TableState, wanted: Wanted, createLock: () => KeyedLock): LockRequest | Refusal {
  const { names, mode, limit, waitMs, leaseMs } = wanted;
  const { maxWaitersPerName, maxNames, maxKeyedLocks = TABLE_LIMITS.maxKeyedLocks } = state.limits;
  if (!isValid(wanted)) return INVALID;
  let isFree = true;
  let missing = 0;
  for (const name of names) {
    const record = state.recordOf(name);
    if (record === undefined) {
      missing++;
    } else if (state.firstEligible(record) !== undefined || !record.hasRoomFor(mode, limit)) {
      if (waitMs === 0) {
        state.sink.foundBusy?.(name);
        return taken(state, record, mode, limit);
      }
      if ((record.queue?.count ?? 0) >= maxWaitersPerName)
        return refusal('LOCKD_LIMIT', `at most ${maxWaitersPerName} requests wait for one name`);
      isFree = false;
    }
  }
  if (state.names.size + missing > maxNames)
    return refusal('LOCKD_LIMIT', `at most ${maxNames} names are locked at a time`);
  if (state.keyedLocks.size >= maxKeyedLocks)
    return refusal('LOCKD_LIMIT', `at most ${maxKeyedLocks} keyed locks are held or waited for at a time`);

  const lock = createLock();
  lock.stamp = state.freshStamp;
  state.addKeyedLock(lock);
  const extra = new RequestExtra();
  extra.leaseMs = leaseMs;
  extra.metadata = wanted.metadata;
  extra.limit = limit;
  if (limit > 0) extra.askedAt = state.index;
  noteLease(state, leaseMs);
  const parts = names.map(
    (name) => new LockRequest(lock, KEYED_HANDLE, recordFor(state, name), mode, state.index, waitMs, extra, lock.stamp),
  );
  if (parts.length > 1) extra.parts = parts;
  const request = parts[0] as LockRequest;
  lock.requests.add(request);
  if (isFree) grant(state, request);
  else enqueue(state, request);
  return request;
}

/** Validates a keyed acquire again. Nodes never propose an invalid command, but `apply` must handle any log entry. */
function isValid({ names, mode, limit, leaseMs }: Wanted): boolean {
  if (mode > MODE.permit || (mode === MODE.permit) !== limit > 0) return false;
  if (names.length <= 1) return names.length === 1;
  return mode === MODE.exclusive && leaseMs > 0 && new Set(names).size === names.length;
}

function recordFor(state: TableState, name: string): NameRecord {
  let record = state.recordOf(name);
  if (record === undefined) {
    record = new NameRecord(name);
    state.names.add(record);
  } else if (record.isEmpty && record.limit > 0) {
    forgetLimit(state, record);
  }
  return record;
}

/** Handles a retried keyed acquire, whose key already holds the lock or waits for it. */
function repeat(
  state: TableState,
  lock: KeyedLock,
  request: LockRequest,
  attempt: number,
  wanted: Wanted,
): KeyedAnswer {
  const { waitMs, leaseMs } = wanted;
  const extra = request.extra as RequestExtra;
  if (wanted.mode !== request.mode || wanted.limit !== extra.limit)
    return refusal(
      'LOCKD_INVALID',
      'this key was first used with another mode or permits: repeat those, or use a new key',
    );
  if (request.isGranted) return extendAtLeast(state, request, leaseMs);

  state.touchRequest(request);
  extra.leaseMs = Math.max(extra.leaseMs, leaseMs);
  noteLease(state, leaseMs);
  const wasDetached = lock.isDetached;
  setDetached(state, lock, request, false);
  settleDue(state);
  if (request.isGranted) return held(request);
  if (waitMs === 0) {
    // Report the lock as busy, but leave the key's earlier acquire waiting: this acquire with `waitMs` 0 may be a late
    // duplicate from before that wait began.
    const answer = blockerOf(state, request);
    setDetached(state, lock, request, wasDetached);
    return answer;
  }
  state.touchSession(lock);
  lock.attempt = attempt;
  for (const part of partsOf(request)) part.waitMs = waitMs;
  extra.generation++;
  state.sink.deadlineEnded('wait', lock.id, KEYED_HANDLE, request.name);
  state.sink.deadlineStarted('wait', lock.id, KEYED_HANDLE, request.name, waitMs, extra.generation);
  return WAITING;
}

/**
 * Marks a keyed waiter as disconnected, or as connected again. A disconnected waiter keeps its place in the queue, but
 * is skipped.
 */
function setDetached(state: TableState, lock: KeyedLock, waiter: LockRequest, isDetached: boolean): void {
  if (lock.isDetached === isDetached) return;
  state.touchSession(lock);
  lock.isDetached = isDetached;
  for (const part of partsOf(waiter)) {
    if (!isDetached) part.record.becameEligible(part);
    state.markDue(part.record);
  }
}

export function keyedExtend(state: TableState, key: string, attempt: number, leaseMs: number): void {
  const request = state.byKey.get(key)?.request;
  const isHeld = request?.isGranted === true;
  const answer = isHeld ? extendAtLeast(state, request, leaseMs) : NOT_HELD;
  state.sink.keyedAnswered(isHeld ? request.session.id : 0, attempt, answer);
}

/**
 * Makes the lease last at least `leaseMs` from now. Incrementing `generation` invalidates any expiry that is already
 * proposed.
 */
function extendAtLeast(state: TableState, request: LockRequest, leaseMs: number): KeyedAnswer {
  const extra = request.extra as RequestExtra;
  const restMs = Math.max(leaseMs, restOfLeaseMs(state, extra.leaseMs, extra.countedStep));
  state.touchRequest(request);
  // Reset the lease's start time only if the remaining lease is too short. A new leader ignores the first
  // `UNCERTAIN_STEPS` time steps after each start, so frequent resets would make it restart a long lease at its full
  // length.
  if (restMs < leaseMs + UNCERTAIN_STEPS * STEP_MS) {
    extra.leaseMs = restMs;
    extra.countedStep = state.steps;
  }
  extra.generation++;
  noteLease(state, leaseMs);
  state.sink.keyedExtended(request.session.id, request.name, leaseMs, restMs, extra.generation);
  return held(request);
}

export function noteLease(state: TableState, leaseMs: number): void {
  state.longestKeyedLeaseMs = Math.max(state.longestKeyedLeaseMs, leaseMs);
}

/**
 * Releases a keyed lock or cancels its wait, and remembers the key, so that an acquire that arrives late is refused.
 */
export function keyedRelease(state: TableState, key: string, attempt: number): void {
  const lock = state.byKey.get(key);
  const isHeld = lock?.request?.isGranted === true;
  if (lock !== undefined) end(state, lock);
  state.rememberEndedKey(key);
  state.sink.keyedAnswered(lock?.id ?? 0, attempt, { type: 'released', isHeld });
}

/** Ends a keyed lock for its owner. After a steal, this frees the names that are still reserved for it. */
export function end(state: TableState, lock: KeyedLock, force?: Force): void {
  const { request } = lock;
  if (request === undefined) acknowledgeRevocation(state, lock, KEYED_HANDLE);
  else if (request.isGranted) endHold(state, request, undefined, false, undefined, force);
  else endWaiting(state, request, 'cancelled');
}

/**
 * Marks a waiting keyed acquire as disconnected. It never ends a grant, because a duplicate of the acquire may have
 * received that grant.
 */
export function keyedDetach(state: TableState, key: string, attempt: number): void {
  const lock = state.byKey.get(key);
  if (lock?.request?.isGranted !== false || lock.attempt !== attempt) return;
  setDetached(state, lock, lock.request, true);
  state.sink.keyedAnswered(lock.id, attempt, DETACHED);
}

/**
 * Times out the wait of a keyed acquire, whose key may then be used again. Ignored if a retry has restarted the wait,
 * which increments `generation`.
 */
export function expireKeyedWait(state: TableState, id: number, term: number, generation: number): void {
  const lock = state.keyedLocks.get(id);
  const request = lock?.request;
  const isCurrent = request?.isGranted === false && request.extra?.generation === generation;
  if (isVoid(state, term, isCurrent) || lock === undefined || request === undefined) return;
  const answer = blockerOf(state, request);
  endWaiting(state, request, 'wait-timeout');
  state.sink.keyedAnswered(id, lock.attempt, { ...answer, type: 'timeout' });
}

function held({ token, extra }: LockRequest): KeyedAnswer {
  return { type: 'held', token, slot: extra?.slot ?? 0 };
}

/**
 * Returns the LOCKD_BUSY error for a waiter. If the waiter needs several names, the error describes a held name if
 * possible.
 */
export function blockerOf(state: TableState, waiter: LockRequest): Refusal {
  const { record, mode } = partsOf(waiter).find((part) => part.record.holder !== undefined) ?? waiter;
  return taken(state, record, mode, limitOf(waiter));
}

function taken(state: TableState, record: NameRecord, mode: number, limit: number): Refusal {
  return refusal(
    'LOCKD_BUSY',
    `${JSON.stringify(record.name)} is taken`,
    describeBlocker(state, record, mode, limit, 1),
  );
}
