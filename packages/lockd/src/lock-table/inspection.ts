import {
  type CompletionInfo,
  type HolderInfo,
  type LatchWaiterInfo,
  LIMITS,
  type NameInfo,
  type RequestState,
  type ReservationInfo,
  type WatchScope,
  withGrace,
} from '@lockd/client/protocol';
import { noteOf, showsSchedule, tickKey, tickRecordType, tickTimeOf } from '@lockd/client/schedule-format';
import { keyedMark, limitInUse, metadataOf } from './apply/acquire.ts';
import { mayHideExtend } from './apply/deadlines.ts';
import { grantDetail } from './apply/grants.ts';
import { reservationInfo } from './apply/reservation-info.ts';
import { MODE } from './commands/definitions.ts';
import { completionKey, MINUTE_MS, onceKeyIn, restMs as restOfCompletion } from './state/completions.ts';
import { identityFrom } from './state/identity.ts';
import { KeyedLock } from './state/keyed-lock.ts';
import { LATCH_QUEUE_PREFIX, latchKey } from './state/latches.ts';
import { type LockRequest, limitOf, modeName, partsOf } from './state/lock-request.ts';
import { type NameRecord, POSITIONS_COUNTED } from './state/name-record.ts';
import type { Completion, CompletionList, TableState } from './state/state.ts';
import { restMs, restOfLeaseMs } from './state/steps.ts';
import { blockedName, type ReadWork, semaphoreInfo, waitsOf } from './wait-causes.ts';

/** Maximum number of holders, and of waiters, that `inspect` returns for a lock. `list` returns fewer per lock. */
const SHOWN = 1000;
const SHOWN_IN_LIST = 20;
/** Maximum number of reservations that are returned per lock. */
const RESERVATIONS_SHOWN = 20;
/** Maximum number of a latch's waiters that are returned. */
const LATCH_WAITERS_SHOWN = 20;
/** Maximum number of failed runs of a scheduled job that are returned, and of records for each run. */
const FAILURES_SHOWN = 5;
const RECORDS_OF_FAILURE = 6;
/** Number of names that `list` scans before it yields. That takes 2 ms, and a few more if many names must be sorted. */
const NAMES_PER_STEP = 20_000;
/** Maximum number of queues that `requestState` reads to estimate the position of an acquire-all. */
const QUEUES_READ = 64;
/**
 * Maximum total length of the metadata in one response, in UTF-16 code units. Further holders and waiters are returned
 * without metadata.
 */
export const SHOWN_METADATA_LENGTH = 262_144;

/** Maximum total length of the client identities in one response. */
const SHOWN_IDENTITY_LENGTH = 131_072;

/** Maximum number of holders whose own waits `inspect` reports. */
const WAITS_SHOWN = 20;
/**
 * Maximum number of list nodes that one response skips while it collects holders or reservations, which share a list.
 * Any beyond that are only counted.
 */
const MAX_SKIPPED = 200_000;
/** Number of characters of metadata and identities that count as one unit of a read's work budget. */
const CHARACTERS_PER_STEP = 4;

interface Room {
  /** Code units that are left for metadata in this answer. */
  metadata: number;
  identity: number;
  /** Number of further holders whose own waits the answer may report. */
  waits: number;
  /** Number of further holders and reservations that the answer may walk past. */
  skips: number;
  readonly work: ReadWork;
  /** Whether the response is for `list`, which has less detail per lock so that it fits into a frame. */
  readonly isList: boolean;
  /** The current wall-clock time. Undefined if the response can omit the times since which locks are held. */
  readonly wallMs: number | undefined;
}

type WaiterInfo = NameInfo['waiters'][number];

function roomFor(isList: boolean, wallMs: number | undefined, work: ReadWork = { steps: 0 }): Room {
  const [metadata, identity] = [SHOWN_METADATA_LENGTH, SHOWN_IDENTITY_LENGTH];
  return { metadata, identity, waits: isList ? 0 : WAITS_SHOWN, skips: MAX_SKIPPED, work, isList, wallMs };
}

/** Adds the cost of the skipped list nodes, metadata and identities of a response to `work`. */
function charge({ metadata, identity, skips, work }: Room): void {
  const characters = SHOWN_METADATA_LENGTH - metadata + SHOWN_IDENTITY_LENGTH - identity;
  work.steps += MAX_SKIPPED - skips + Math.floor(characters / CHARACTERS_PER_STEP);
}

export function inspectName(
  state: TableState,
  name: string,
  wallMs: number | undefined,
  scope: WatchScope,
  work: ReadWork,
): NameInfo | undefined {
  const record = state.recordOf(name);
  if (record === undefined) return undefined;
  const room = roomFor(false, wallMs, work);
  const info = nameInfo(state, record, scope === 'all' ? SHOWN : 1, room);
  charge(room);
  return scope === 'all' ? info : { ...info, waiters: [] };
}

export type JobsInfo = Pick<
  NameInfo,
  'completions' | 'completionCount' | 'failureRecords' | 'failureCount' | 'latch' | 'latchWaiters' | 'latchWaiterCount'
>;

export function inspectJobs(state: TableState, name: string, wallMs: number, work: ReadWork): JobsInfo {
  const list = state.completionsByName.get(name);
  const shown = (each: Completion): CompletionInfo => shownCompletion(state, each, wallMs);
  const completions = latestCompletions(state, name, wallMs);
  const failures = list?.failures ?? [];
  const latch = state.completions.get(latchKey(name));
  const keys = [...(latch?.keys ?? [])];
  work.steps += keys.length;
  return {
    ...latchWaitersOf(state, name, wallMs, work),
    ...(list && { completions, completionCount: list.count }),
    ...(completions.some(showsSchedule) && {
      failureRecords: failures.slice(-FAILURES_SHOWN).toReversed().flatMap(recordsUpTo).map(shown),
      failureCount: failures.length,
    }),
    ...(latch && {
      latch: {
        counted: keys.length,
        keys: keys.slice(-LIMITS.maxKeysPerRead).toReversed(),
        restMs: restOfCompletion(state, latch),
      },
    }),
  };
}

/**
 * Returns the `limit` latest records of a name, newest first. If they include those of other jobs, older records of the
 * name's schedule follow, until it has `limit` too: it decides from these alone.
 */
export function latestCompletions(
  state: TableState,
  name: string,
  wallMs: number,
  limit: number = LIMITS.maxKeysPerRead,
): CompletionInfo[] {
  const list = state.completionsByName.get(name);
  const shown = new Set<Completion>();
  for (let each = list?.newest; each !== undefined && shown.size < limit; each = each.older) shown.add(each);
  if (list !== undefined && list.count > limit) {
    const own = recordsOfSchedule(state, name, list, limit);
    const hidden = own.filter((each) => !shown.has(each));
    for (const each of hidden.slice(0, limit - (own.length - hidden.length))) shown.add(each);
  }
  return Array.from(shown, (each) => shownCompletion(state, each, wallMs));
}

/** Returns at least the `limit` latest records of a schedule, newest first, without visiting those of other jobs. */
function recordsOfSchedule(state: TableState, name: string, list: CompletionList, limit: number): Completion[] {
  const written = list.ofSchedule?.slice(-limit).toReversed() ?? [];
  if (written.length === 0) return [];
  // A start without its end would be resumed. `lastEnd` shows how far a `cronJob` has run the ticks.
  const ends = new Set([list.lastEnd]);
  for (const { key } of written) {
    const note = noteOf(onceKeyIn(key));
    const tick = note?.type === 'ran-now' ? note.tick : tickTimeOf(onceKeyIn(key));
    if (tick !== undefined && !Number.isNaN(tick))
      ends.add(state.completions.get(completionKey(name, tickKey(tick, { type: 'finished' }))));
  }
  // Within one log entry, an end counts as the newest record.
  return [...ends, ...written].filter((each) => each !== undefined).sort((a, b) => b.generation - a.generation);
}

function shownCompletion(state: TableState, completion: Completion, wallMs: number): CompletionInfo {
  return {
    key: onceKeyIn(completion.key),
    ...completedAt(state, completion, wallMs),
    restMs: restOfCompletion(state, completion),
  };
}

function latchWaitersOf(state: TableState, name: string, wallMs: number, work: ReadWork): JobsInfo {
  const waiters = state.latchWaiters.get(name);
  if (waiters === undefined) return {};
  const room = roomFor(false, wallMs, work);
  const latchWaiters: LatchWaiterInfo[] = [];
  for (const waiter of waiters) {
    const { session, handle, extra, order } = waiter;
    const details = {
      ...shownMetadata(waiter, room),
      ...shownIdentity(waiter, room),
      ...shownSince(state, order, room),
    };
    if (
      latchWaiters.push({ session: session.id, handle, count: extra?.limit ?? 0, ...details }) === LATCH_WAITERS_SHOWN
    )
      break;
  }
  charge(room);
  return { latchWaiters, latchWaiterCount: waiters.size };
}

/** Returns the failure record of a tick, followed by the earlier records of that run, which name the hosts. */
function recordsUpTo(failure: Completion): Completion[] {
  const tick = failure.key.slice(0, failure.key.lastIndexOf(' ') + 1);
  const records: Completion[] = [];
  let each: Completion | undefined = failure;
  for (; each?.key.startsWith(tick) === true && records.length < RECORDS_OF_FAILURE; each = each.older)
    records.push(each);
  return records;
}

function completedAt(
  state: TableState,
  { generation, minute }: Completion,
  wallMs: number,
): Pick<CompletionInfo, 'completedAt'> {
  if (!state.rules.recordsTimes || state.times.isTooOld(generation)) return {};
  // The log's timestamps and its minute count both give an upper bound for the completion time. Timestamps are more
  // precise, but are lost in a recovery from a backup.
  const byMinutes = wallMs - Math.max(0, state.minutes - minute - 1) * MINUTE_MS;
  return { completedAt: Math.min(state.times.timeOf(generation) ?? wallMs, byMinutes) };
}

export function firstHolderOf(state: TableState, name: string, wallMs?: number): HolderInfo | undefined {
  const holder = state.recordOf(name)?.firstHolding;
  return holder === undefined ? undefined : shownHolder(state, holder, roomFor(true, wallMs), true);
}

/** Returns the reservation of an exclusive lock, as `inspect` shows it. */
export function firstReservationOf(state: TableState, name: string): ReservationInfo | undefined {
  const first = state.recordOf(name)?.holder;
  if (first?.isReservation !== true) return undefined;
  const metadata = withinRoom(metadataOf(first.extra?.metadata ?? []), roomFor(false, undefined));
  return { ...reservationInfo(state, first), ...metadata };
}

/** Returns the first holders of a name. Visits a bounded number of reservations between them. */
export function holdsOf(state: TableState, name: string, limit: number): LockRequest[] {
  const holds: LockRequest[] = [];
  let holder = state.recordOf(name)?.firstHolding;
  for (let visited = 0; holder !== undefined && holds.length < limit && visited < SHOWN; visited++) {
    if (!holder.isReservation) holds.push(holder);
    holder = holder.next;
  }
  return holds;
}

/**
 * Returns the first `limit` locks after `after` whose names begin with `prefix`, ordered by UTF-16 code units, in their
 * state at the end of the scan. It scans all locks, and yields between batches. A sorted index would avoid the scan,
 * but slow down every acquire and release.
 */
export function* listNames(
  state: TableState,
  prefix: string,
  limit: number,
  after: string | undefined,
  wallMs?: number,
  isVisible?: (name: string) => boolean,
  kept: number = 2 * limit,
): Generator<void, NameInfo[], void> {
  if (limit <= 0) return [];
  const { names } = state;
  let found = new Set<string>();
  let worst: string | undefined;
  const isInUse = (name: string): boolean => names.get(name) !== undefined;
  const visit = (name: string): void => {
    if (!name.startsWith(prefix) || (after !== undefined && name <= after)) return;
    if ((worst !== undefined && name > worst) || name.startsWith(LATCH_QUEUE_PREFIX)) return;
    if (isVisible?.(name) === false) return;
    found.add(name);
    if (found.size < 2 * kept) return;
    // Sort and truncate the candidates only periodically, which costs one or two comparisons per name. Keep more than
    // `limit` of them, because some may be released during the scan. The `isInUse` filter cannot drop a newly acquired
    // name, because the lock table reports a name only after it has added it.
    const first = [...found].filter(isInUse).sort(byCodeUnits).slice(0, kept);
    if (first.length === kept) worst = first.at(-1);
    found = new Set(first);
  };
  names.observers.add(visit);
  let visited = 0;
  for (const map of names.maps()) {
    if (visited >= NAMES_PER_STEP) {
      visited = 0;
      yield;
    }
    for (const name of map.keys()) visit(name);
    visited += map.size;
  }
  names.observers.delete(visit);
  const standing = [...found].filter(isInUse).sort(byCodeUnits);
  // So many of the kept names were released during the scan that names which were discarded earlier now belong in the
  // result. Scan again, and keep twice as many names.
  if (standing.length < limit && worst !== undefined) {
    yield;
    return yield* listNames(state, prefix, limit, after, wallMs, isVisible, 2 * kept);
  }
  const room = roomFor(true, wallMs);
  return standing
    .slice(0, limit)
    .map((name) => nameInfo(state, state.recordOf(name) as NameRecord, SHOWN_IN_LIST, room));
}

function byCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function nameInfo(state: TableState, record: NameRecord, shown: number, room: Room): NameInfo {
  const holders = [];
  const { holderCount } = record;
  const shownCount = Math.min(holderCount, shown);
  for (let holder = record.firstHolding; holder !== undefined && holders.length < shownCount; holder = holder.next) {
    if (!holder.isReservation) holders.push(shownHolder(state, holder, room, holders.length === 0));
    else if (room.skips-- <= 0) break;
  }
  const limit = state.rules.limitPerRequest ? limitInUse(record) : record.limit || undefined;
  const waiters = [];
  const next = room.isList ? undefined : state.firstEligible(record);
  for (let waiter = record.queue?.head; waiter !== undefined && waiters.length < shown; waiter = waiter.next) {
    const row = shownWaiter(state, waiter, room, waiters.length + 1);
    waiters.push(waiter === next ? { ...row, ...needsOf(state, waiter, room) } : row);
  }
  return {
    name: record.name,
    kind: limit === undefined ? 'lock' : 'semaphore',
    limit: limit ?? null,
    holders,
    waiters,
    holderCount,
    waiterCount: record.queue?.count ?? 0,
    ...reservationsOn(state, record, holderCount, room),
    ...(limit !== undefined &&
      !room.isList &&
      state.rules.limitPerRequest && { semaphore: semaphoreInfo(record, limit, room.work) }),
    index: state.index,
  };
}

/** Returns no fields if the name has no reservations. Most names have none. */
function reservationsOn(
  state: TableState,
  record: NameRecord,
  holderCount: number,
  room: Room,
): Pick<NameInfo, 'reservations' | 'reservationCount'> {
  const reservationCount = (record.sharing?.count ?? (record.holder === undefined ? 0 : 1)) - holderCount;
  if (reservationCount === 0) return {};
  const reservations: ReservationInfo[] = [];
  const shown = Math.min(reservationCount, RESERVATIONS_SHOWN);
  for (let holder = record.holder; holder !== undefined && reservations.length < shown; holder = holder.next) {
    if (!holder.isReservation) {
      if (room.skips-- <= 0) break;
      continue;
    }
    const metadata = room.isList ? {} : withinRoom(metadataOf(holder.extra?.metadata ?? []), room);
    // The reservations of a limiter's rate have no other trace of its period.
    const minHoldMs = room.isList || holder.mode !== MODE.permit ? 0 : (holder.extra?.minHoldMs ?? 0);
    reservations.push({ ...reservationInfo(state, holder), ...metadata, ...(minHoldMs > 0 && { minHoldMs }) });
  }
  return { reservations, reservationCount };
}

/**
 * Whether a holder or waiter row needs none of the optional fields. That is true for nearly all of the up to 40,000
 * rows of a `list`. Building them without object spreads keeps the event loop responsive.
 */
function isBare({ session, extra }: LockRequest, room: Room, isFirst: boolean): boolean {
  if (isFirst || !room.isList || session instanceof KeyedLock || (extra?.count ?? 1) > 1) return false;
  return room.metadata < 0 || session.metadata.length + (extra?.metadata.length ?? 0) === 0;
}

function shownWaiter(state: TableState, waiter: LockRequest, room: Room, position: number): WaiterInfo {
  const bare = { session: waiter.session.id, handle: waiter.handle, mode: modeName(waiter.mode), position };
  const isFirst = position === 1;
  if (isBare(waiter, room, isFirst)) return bare;
  return {
    ...bare,
    ...keyedMark(waiter),
    ...shownMetadata(waiter, room),
    ...(isFirst || !room.isList ? shownIdentity(waiter, room) : {}),
    ...(isFirst || !room.isList ? shownSince(state, Math.abs(waiter.order), room) : {}),
    ...(waiter.isStandby && !room.isList && { isStandby: true }),
    ...(!waiter.session.isEligible && !room.isList && { isSkipped: true }),
  };
}

/** Describes what still blocks the first waiter of the queue. */
function needsOf(state: TableState, waiter: LockRequest, { work }: Room): Partial<WaiterInfo> {
  const { mode, extra, record } = waiter;
  if (mode === MODE.permit) return { permits: extra?.count ?? 1, limit: limitOf(waiter) };
  if (extra?.parts === undefined) return {};
  const blockedOn = blockedName(state, waiter, record, work);
  return { nameCount: extra.parts.length, ...(blockedOn !== undefined && { blockedOn }) };
}

function shownHolder(state: TableState, holder: LockRequest, room: Room, isFirst: boolean): HolderInfo {
  const bare = { session: holder.session.id, handle: holder.handle, token: holder.token, mode: modeName(holder.mode) };
  if (isBare(holder, room, isFirst)) return bare;
  const waitsFor = room.waits-- > 0 ? waitsOf(state, holder, room.work) : [];
  return {
    ...bare,
    ...keyedMark(holder),
    ...shownLease(state, holder),
    ...shownMetadata(holder, room),
    ...(isFirst || !room.isList ? shownIdentity(holder, room) : {}),
    ...(isFirst || !room.isList ? shownSince(state, holder.grantIndex, room) : {}),
    ...((holder.extra?.count ?? 1) > 1 ? { permits: holder.extra?.count as number } : {}),
    ...(holder.session.isDetached && !room.isList ? { isDisconnected: true } : {}),
    ...(tickRecordType(holder.extra?.onceKey ?? '') === 'finished' && { isForTick: true }),
    ...(waitsFor.length > 0 ? { waitsFor } : {}),
  };
}

function shownLease(state: TableState, { session, extra }: LockRequest): Pick<HolderInfo, 'restMs'> {
  if (!(session instanceof KeyedLock) || extra === undefined || extra.leaseMs === 0) return {};
  const { leaseMs, countedStep } = extra;
  const shownMs = restMs(state, withGrace(leaseMs), countedStep);
  if (!mayHideExtend(state, session.id)) return { restMs: shownMs };
  return { restMs: Math.max(shownMs, withGrace(restOfLeaseMs(state, leaseMs, countedStep))) };
}

/** Joins the metadata of the session and of the request. If both have the same key, the request's value is shown. */
function shownMetadata({ session, extra }: LockRequest, room: Room): Pick<HolderInfo, 'metadata'> {
  const own = extra?.metadata ?? [];
  if (room.metadata < 0 || session.metadata.length + own.length === 0) return {};
  return withinRoom(metadataOf([...session.metadata, ...own]), room);
}

function shownIdentity({ session }: LockRequest, room: Room): Pick<HolderInfo, 'identity'> {
  if (room.identity < 0) return {};
  for (const text of session.identity) room.identity -= text.length;
  const identity = room.identity < 0 ? undefined : identityFrom(session.identity);
  return identity === undefined ? {} : { identity };
}

function withinRoom(metadata: Readonly<Record<string, string>>, room: Room): Pick<HolderInfo, 'metadata'> {
  const entries = Object.entries(metadata);
  if (entries.length === 0) return {};
  for (const [key, value] of entries) room.metadata -= key.length + value.length;
  return room.metadata >= 0 ? { metadata } : {};
}

export function shownSince(
  state: TableState,
  index: number,
  { wallMs }: Pick<Room, 'wallMs'>,
): Pick<HolderInfo, 'since'> {
  if (wallMs === undefined || !state.rules.recordsTimes || state.times.isTooOld(index)) return {};
  return { since: state.times.timeOf(index) ?? wallMs };
}

/**
 * Returns the state of a request, for a client's `ask` message. If the table has forgotten the request, the state is
 * `ended` with the reason `unknown`.
 */
export function requestState(state: TableState, session: number, handle: number): RequestState {
  const owner = state.sessions.get(session);
  if (owner === undefined || owner.isDead) return [handle, 'ended', 'session-ended'];
  const request = owner.requests.get(handle);
  if (request === undefined) {
    const answer = owner.answers.get(handle);
    return [handle, 'ended', answer?.type === 'ended' ? answer.reason : 'unknown'];
  }
  if (!request.isGranted) return [handle, 'waiting', estimatedPosition(request)];
  return [handle, 'granted', request.hold.token, grantDetail(request)];
}

/**
 * Like `positionOf`, but with bounded cost, because one `ask` message can query 1,000 waits for 1,000 names each. For
 * an acquire-all the result may be too low.
 */
function estimatedPosition(request: LockRequest): number {
  let position = 0;
  let counted = 0;
  for (const part of partsOf(request).slice(0, QUEUES_READ)) {
    if (counted >= POSITIONS_COUNTED) break;
    const own = part.record.positionOf(part);
    position = Math.max(position, own);
    counted += own;
  }
  return position;
}
