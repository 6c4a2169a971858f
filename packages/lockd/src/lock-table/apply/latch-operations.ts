import { LIMITS } from '@lockd/client/protocol';
import { MODE, OPTION, type Options } from '../commands/definitions.ts';
import { LIVE } from '../state/answers.ts';
import { complete } from '../state/completions.ts';
import { latchKeyBytes } from '../state/footprint.ts';
import { countedIn, latchKey, latchQueue } from '../state/latches.ts';
import { LockRequest, RequestExtra } from '../state/lock-request.ts';
import { NameRecord } from '../state/name-record.ts';
import type { Session } from '../state/session.ts';
import type { TableState } from '../state/state.ts';
import { enqueue, hasRoomForNames, hasRoomForRequest, hasRoomToWait } from './acquire.ts';

/** Counts `key` on a latch, unless it is already counted. The latch is kept for `keepMs` after the last new key. */
export function countDown(
  state: TableState,
  session: Session,
  seq: number,
  name: string,
  key: string,
  keepMs: number,
): void {
  const before = state.completions.get(latchKey(name))?.keys;
  if (before?.has(key) === true) {
    state.done(session, seq, { counted: before.size });
    return;
  }
  if ((before?.size ?? 0) >= LIMITS.maxLatchCount) {
    state.refuse(session, seq, 'LOCKD_LIMIT', `a latch counts at most ${LIMITS.maxLatchCount} keys`);
    return;
  }
  const latch = complete(state, latchKey(name), keepMs, before ?? new Set());
  if (latch?.keys === undefined) {
    state.refuse(session, seq, 'LOCKD_LIMIT', `at most ${state.limits.maxCompletions} completion records are kept`);
    return;
  }
  latch.keys.add(key);
  state.countRecords(latch.key, 0, latchKeyBytes(key));
  // A latch has one queue per target count, so only the queue for the new count can open. Waiters from before cluster
  // level 3 are in a queue with the older name format, so check both.
  for (const hasReservedName of state.rules.latchQueuesHaveReservedNames ? [false, true] : [false]) {
    const record = state.recordOf(latchQueue(name, latch.keys.size, hasReservedName));
    if (record !== undefined) state.markDue(record);
  }
  state.done(session, seq, { counted: latch.keys.size });
}

/** Responds with `done` when the latch is open, at once or after a wait. No lock is granted. */
export function awaitLatch(
  state: TableState,
  session: Session,
  seq: number,
  name: string,
  waitMs: number,
  options: Options,
): void {
  const count = options[OPTION.permits];
  const counted = countedIn(state, name);
  if (counted >= count) {
    state.done(session, seq, { done: true });
    return;
  }
  if (waitMs === 0) {
    state.refuse(session, seq, 'LOCKD_BUSY', `${counted} of ${count} are counted in ${JSON.stringify(name)}`);
    return;
  }
  if (!hasRoomForRequest(state, session, seq)) return;
  let record = state.recordOf(latchQueue(name, count, state.rules.latchQueuesHaveReservedNames));
  if (record === undefined) {
    if (!hasRoomForNames(state, session, seq, 1)) return;
    record = new NameRecord(latchQueue(name, count, state.rules.latchQueuesHaveReservedNames));
    state.names.add(record);
  } else if (!hasRoomToWait(state, session, seq, record)) {
    return;
  }
  const extra = new RequestExtra();
  extra.limit = count;
  extra.metadata = options[OPTION.metadata];
  const request = new LockRequest(session, seq, record, MODE.latch, state.index, waitMs, extra, state.freshStamp);
  session.requests.add(request);
  session.answers.set(seq, LIVE);
  enqueue(state, request);
  state.sink.waiting(session.id, seq, record.positionOf(request));
}
