import { withGrace } from '@lockd/client/protocol';
import { LockTable, type TableCounters } from '../lock-table/lock-table.ts';
import { ORDINARY_BYTES } from '../lock-table/state/footprint.ts';
import { KeyedLock } from '../lock-table/state/keyed-lock.ts';
import { FLAG, LockRequest, NO_EXPIRY_MS, partsOf, RequestExtra } from '../lock-table/state/lock-request.ts';
import {
  completionRecord,
  globalsRecord,
  levelRecord,
  limitRecord,
  requestRecord,
  type StateRecord,
} from '../lock-table/state/records.ts';
import { NOBODY } from '../lock-table/state/session.ts';
import type { Completion, TableState } from '../lock-table/state/state.ts';
import { restMs } from '../lock-table/state/steps.ts';

/**
 * Returns the table with which a recovered cluster starts at `index` and `term`. It has the `once` records, latches and
 * reservations of `table`, but no sessions, holders or waiters: locks released after the backup would be held forever.
 * A held lock counts as lost by its holder, so its `minHold` and `lockDelay` become reservations. So does the lease of
 * a keyed lock, because its holder does not notice the loss. Every reservation restarts with its full duration.
 */
export function recoveredState(table: LockTable, index: number, term: number): LockTable {
  return table.derive((state) => recoveredRecords(state, index, term, state.completions.values()));
}

/** Returns the smallest table budget with which a cluster that is recovered from `table` can open a session. */
export function budgetForRecovery(table: LockTable): number {
  // All completions are kept, so their size is known without a copy.
  const rest = table.derive((state) => recoveredRecords(state, table.index + 1, 1, []));
  return table.recordBytes + rest.estimatedBytes + ORDINARY_BYTES;
}

function* recoveredRecords(
  state: TableState,
  index: number,
  term: number,
  completions: Iterable<Completion>,
): Generator<StateRecord, void, void> {
  // `watermark` tracks the stored nonces of ended sessions. A recovery drops those nonces, so it is reset to 0.
  yield globalsRecord(state, { index, term, watermark: 0 });
  yield levelRecord(state.level);
  for (const completion of completions) yield completionRecord(completion);
  const limited = new Set<string>();
  for (const holder of holdersOf(state)) {
    const reservation = reservationOf(state, holder);
    if (reservation === undefined) continue;
    yield requestRecord(reservation);
    const { name, sharing } = holder.record;
    if (sharing === undefined || sharing.limit === 0 || limited.has(name)) continue;
    limited.add(name);
    yield limitRecord(name, sharing);
  }
}

/** Yields every grant and reservation once per lock name. Skips reentrant acquires, which share the outer grant. */
function* holdersOf(state: TableState): Generator<LockRequest, void, void> {
  for (const session of state.owners()) {
    for (const request of session.requests.values()) {
      if (request.isGranted && request.hold === request) yield* partsOf(request);
    }
  }
  for (const orphan of state.orphans) yield* partsOf(orphan);
  for (const request of state.reserved.values()) if (request.isReservation) yield request;
}

/**
 * Returns the reservation that replaces a grant or reservation in the recovered table, or undefined if none is needed.
 * Unconfirmed grants are included, because the client may have confirmed them after the backup.
 */
function reservationOf(state: TableState, holder: LockRequest): LockRequest | undefined {
  const { extra, flags } = holder;
  if (extra === undefined) return undefined;
  const hasDelayEnded = holder.isReservation && (flags & FLAG.delayPending) === 0;
  // If a reentrant acquire's `minHold` has not elapsed yet, enforce it as a lock delay, as `endHold` does.
  const innerMinHoldMs = restMs(state, extra.innerMinHoldMs, extra.innerStep) > 0 ? extra.innerMinHoldMs : 0;
  const isKeyed = holder.session instanceof KeyedLock;
  const leaseMs = !isKeyed ? 0 : extra.leaseMs === 0 ? NO_EXPIRY_MS : withGrace(extra.leaseMs);
  const delayMs = hasDelayEnded ? 0 : Math.max(extra.lockDelayMs, innerMinHoldMs, leaseMs);
  const pending = (flags & FLAG.minHoldPending) | (delayMs > 0 ? FLAG.delayPending : 0);
  if (pending === 0) return undefined;
  const { slot, moreSlots, count, limit, askedAt, minHoldMs } = extra;
  const reservationExtra = Object.assign(new RequestExtra(), { slot, moreSlots, count, limit, askedAt, minHoldMs });
  if (holder.isReservation) reservationExtra.metadata = extra.metadata;
  reservationExtra.lockDelayMs = delayMs;
  reservationExtra.grantedStep = state.steps;
  reservationExtra.countedStep = state.steps;
  const recovered = isKeyed ? FLAG.recovered : flags & FLAG.recovered;
  const reservationFlags = holder.mode | FLAG.granted | FLAG.reservation | pending | recovered;
  const reservation = new LockRequest(
    NOBODY,
    holder.handle,
    holder.name,
    reservationFlags,
    holder.order,
    0,
    reservationExtra,
    0,
  );
  reservation.token = holder.token;
  return reservation;
}

/**
 * Does a dry run of a recovery from `table` in memory: builds the new cluster's state, writes it as a snapshot, and
 * restores that. Returns the restored table's counters. Throws if any of these steps fails.
 */
export function rehearseRecovery(table: LockTable): TableCounters {
  const snapshot = recoveredState(table, table.index + 1, 1).beginSnapshot();
  const started = new LockTable();
  const writer = started.beginRestore();
  for (let block = snapshot.next(); block !== undefined; block = snapshot.next()) writer.write(block);
  writer.finish();
  return started.counters();
}
