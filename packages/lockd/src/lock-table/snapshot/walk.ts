import { FIRST_LEVEL } from '../commands/levels.ts';
import { type LockRequest, partsOf } from '../state/lock-request.ts';
import { NameRecord } from '../state/name-record.ts';
import {
  completionRecord,
  endedKeyRecord,
  globalsRecord,
  levelRecord,
  limitRecord,
  nonceRecord,
  requestRecord,
  type StateRecord,
  sessionRecords,
  timesRecord,
  workRecord,
} from '../state/records.ts';
import type { TableState } from '../state/state.ts';

/**
 * Decides which records `walk` yields. For a snapshot, both methods return false if the record was already saved, or is
 * newer than the snapshot.
 */
export interface Visits {
  take(record: { stamp: number }): boolean;
  takeNonce(endedAt: number): boolean;
}

/**
 * Yields all records of the state. The table may change between two steps, if it first saves a copy of each record that
 * it changes. Maps may change while they are iterated: an entry that is added meanwhile is visited, but not yielded.
 * Yields undefined for each record that is left out, so that a step is always short.
 */
export function* walk(state: TableState, visits: Visits): Generator<StateRecord | undefined, void, void> {
  // Copy-on-write does not cover these records. They are small, so the first step reads them all.
  const first = [globalsRecord(state), ...state.work.toArray().map((item, place) => workRecord(place, item))];
  if (state.level > FIRST_LEVEL) first.push(levelRecord(state.level));
  if (!state.times.isEmpty) first.push(timesRecord(state.times));
  yield* first;
  for (const session of state.owners()) {
    if (visits.take(session)) yield* sessionRecords(session);
    else yield undefined;
    for (const request of session.requests.values()) {
      if (visits.take(request)) {
        yield takeParts(request, visits);
      } else {
        yield undefined;
      }
    }
  }
  for (const request of state.reserved.values()) {
    yield request.isReservation && visits.take(request) ? requestRecord(request) : undefined;
  }
  for (const orphan of state.orphans) yield visits.take(orphan) ? takeParts(orphan, visits) : undefined;
  for (const entry of state.names.values()) {
    const sharing = entry instanceof NameRecord ? entry.sharing : undefined;
    const isTaken = sharing !== undefined && sharing.limit > 0 && visits.take(sharing);
    yield isTaken ? limitRecord(entry.name, sharing) : undefined;
  }
  for (const completion of state.completions.values()) {
    yield visits.take(completion) ? completionRecord(completion) : undefined;
  }
  for (const ended of state.endedKeys.values()) yield visits.take(ended) ? endedKeyRecord(ended) : undefined;
  for (const [nonce, endedAt] of state.endedNonces.entries()) {
    yield visits.takeNonce(endedAt) ? nonceRecord(nonce, endedAt) : undefined;
  }
}

/**
 * Returns the record of a request, and marks all of its names as read, because an acquire-all is stored as one record.
 */
function takeParts(request: LockRequest, visits: Visits): StateRecord {
  for (const part of partsOf(request)) visits.take(part);
  return requestRecord(request);
}
