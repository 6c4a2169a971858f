import { addBelieved, addOrphan, indexWaiter } from '../apply/grants.ts';
import { MODE } from '../commands/definitions.ts';
import { beginsWithShape, hasShape } from '../commands/shape.ts';
import { completionBytes, reservationBytes } from '../state/footprint.ts';
import { LimitTally } from '../state/limit-tally.ts';
import type { TableLimits } from '../state/limits.ts';
import { FLAG, LockRequest, limitOf, partsOf, RequestExtra, slotsOf } from '../state/lock-request.ts';
import { NameMap } from '../state/name-map.ts';
import { NameRecord } from '../state/name-record.ts';
import {
  answerFrom,
  checkRecord,
  RECORD,
  type RequestRecord,
  type StateRecord,
  UnfitRecord,
} from '../state/records.ts';
import { NOBODY, Session } from '../state/session.ts';
import { Slots } from '../state/slots.ts';
import { TableState } from '../state/state.ts';
import { TimeNotes } from '../state/time-notes.ts';
import { sortedInSteps } from './sorted-in-steps.ts';

/** Requests, grouped by the name that they hold or wait for. */
type Lines = NameMap<{ readonly name: string; readonly record: NameRecord; readonly requests: LockRequest[] }>;

/**
 * Rebuilds the state of a table from the records of a snapshot, which may come in any order. Time and memory are proportional to the records. Throws on
 * records that fit no state, so the table can continue with any state that this returns.
 */
export class Restoration {
  readonly #state: TableState;
  /** Records that came before the session they belong to. */
  #early: StateRecord[] = [];
  readonly #waiters: Lines = new NameMap();
  /** Holders of shared locks and of permits: several can hold one name. */
  readonly #crowds: Lines = new NameMap();
  readonly #limits: { readonly record: NameRecord; readonly limit: number; readonly setAt: number }[] = [];
  /** Holds that re-entries share, by number of their grant. `#reentries` has those re-entries. */
  readonly #roots: Map<number, LockRequest> = new Map();
  readonly #reentries: { readonly request: LockRequest; readonly root: number }[] = [];
  /** Reservations that wait for their former holder to let go. */
  readonly #believed: LockRequest[] = [];
  readonly #nonces: (readonly [nonce: string, endedAt: number])[] = [];
  readonly #work: StateRecord[] = [];
  readonly #remaining: Generator<void, void, void> = this.#join();
  #hasGlobals = false;
  #watermark = 0;

  constructor(limits: TableLimits) {
    this.#state = new TableState(limits);
  }

  add(record: StateRecord): void {
    const state = this.#state;
    checkRecord(record);
    switch (record[0]) {
      case RECORD.globals:
        [, state.index, state.term, state.grantCount, this.#watermark, state.minutes = 0, state.steps = 0] =
          record as number[] as [number, number, number, number, number, number?, number?];
        state.longestTtlMs = (record[7] as number | undefined) ?? 0;
        this.#hasGlobals = true;
        return;
      case RECORD.session:
        this.#addSession(record);
        return;
      case RECORD.answer: {
        const session = state.sessions.get(record[1] as number);
        if (session === undefined) this.#early.push(record);
        else this.#addAnswer(session, record);
        return;
      }
      case RECORD.request: {
        const id = record[1] as number;
        const session = id === 0 ? NOBODY : state.sessions.get(id);
        if (session === undefined) this.#early.push(record);
        else this.#addRequest(session, record);
        return;
      }
      case RECORD.limit:
        this.#limits.push({
          record: this.#nameOf(record[1] as string),
          limit: record[2] as number,
          setAt: (record[3] as number | undefined) ?? 0,
        });
        return;
      case RECORD.completion: {
        const [, key, keepMs, generation, minute = 0, list] = record as [
          number,
          string,
          number,
          number,
          number?,
          string[]?,
        ];
        const keys = list === undefined ? undefined : new Set(list);
        state.completions.set(key, { key, keepMs, generation, minute, keys, stamp: 0 });
        state.footprint.bytes += completionBytes({ key, keys });
        return;
      }
      case RECORD.nonce:
        this.#nonces.push([record[1] as string, record[2] as number]);
        return;
      case RECORD.work:
        this.#work.push(record);
        return;
      case RECORD.times:
        state.times = new TimeNotes(record.slice(1) as number[]);
        return;
      case RECORD.level:
        state.level = record[1] as number;
        return;
      default:
        throw new Error(`unknown kind of record in a snapshot: ${String(record[0])}`);
    }
  }

  /** Call this after all records were added. Links up to `count` of them to what they belong to. Returns true when nothing is left to link. */
  settle(count: number): boolean {
    for (let joined = 0; joined < count; joined++) if (this.#remaining.next().done === true) return true;
    return false;
  }

  /** Call this after all records were added. Links what is left and returns the state. */
  finish(): TableState {
    while (!this.settle(Number.POSITIVE_INFINITY));
    return this.#state;
  }

  *#join(): Generator<void, void, void> {
    const state = this.#state;
    if (!this.#hasGlobals) throw new Error('the snapshot has no record of its index');
    const early = this.#early;
    this.#early = [];
    for (const record of early) yield this.add(record);
    if (this.#early.length > 0) throw new Error(`the snapshot lacks session ${String(this.#early[0]?.[1])}`);

    for (const { record, limit, setAt } of this.#limits) {
      yield;
      record.crowdOf(limit).limitSetAt = setAt;
    }
    for (const { record, requests } of this.#crowds.values()) yield* this.#line(record, requests);
    for (const { record, requests } of this.#waiters.values()) yield* this.#queue(record, requests);
    yield* this.#joinReentries();
    for (const reservation of yield* sortedInSteps(this.#believed, byOrder)) yield addBelieved(state, reservation);
    for (const [nonce, endedAt] of yield* sortedInSteps(this.#nonces, (a, b) => a[1] - b[1]))
      yield void state.endedNonces.add(nonce, endedAt);
    state.endedNonces.watermark = this.#watermark;
    for (const record of yield* sortedInSteps(this.#work, (a, b) => (a[1] as number) - (b[1] as number)))
      yield this.#addWork(record);
  }

  #addAnswer(session: Session, record: StateRecord): void {
    const seq = record[2] as number;
    // The table keeps no answers beyond the window, and memory grows with the largest `seq`.
    if (seq > session.answers.acked + this.#state.limits.window)
      throw new UnfitRecord(record, 'it is beyond the window');
    session.answers.set(seq, answerFrom(record));
  }

  #addSession(record: StateRecord): void {
    const [, id, nonce, ttlMs, flags, metadata, epoch, attachment, isDetached, isDead, acked, highestSeq] = record as [
      number,
      number,
      string,
      number,
      number,
      string[],
      number,
      number,
      number,
      number,
      number,
      number,
    ];
    if (id === NOBODY.id || this.#state.sessions.has(id))
      throw new UnfitRecord(record, `session ${id} is there already`);
    const session = new Session(id, nonce, ttlMs, flags, metadata, attachment, this.#state.footprint);
    session.epoch = epoch;
    session.isDetached = isDetached === 1;
    session.isDead = isDead === 1;
    session.answers.acknowledge(acked);
    session.highestSeq = highestSeq;
    this.#state.addSession(session);
    if (session.isDead) return;
    this.#state.byNonce.set(nonce, session);
    this.#state.liveSessionCount++;
  }

  #addRequest(session: Session, record: StateRecord): void {
    const state = this.#state;
    const [, , handle, name, flags, token, order, waitMs] = record as RequestRecord;
    const extra = record.length > 8 ? extraFrom(record) : undefined;
    const problem = problemOf(session, handle, flags, extra);
    if (problem !== undefined) throw new UnfitRecord(record, problem);
    const isPlain = flags === FLAG.granted && extra === undefined;
    const place = isPlain && state.names.get(name) === undefined ? name : this.#nameOf(name);
    const request = new LockRequest(session, handle, place, flags, order, waitMs, extra, 0);
    if (request.isAlone) state.names.add(request);
    request.token = token;
    const parts = partsIn(record);
    if (parts !== undefined && extra !== undefined) {
      extra.parts = parts.map(([partName, partOrder, partFlags], place) => {
        if (place === 0) return request;
        const part = new LockRequest(session, handle, this.#nameOf(partName), partFlags, partOrder, waitMs, extra, 0);
        part.token = token;
        return part;
      });
    }
    if ((flags & FLAG.orphan) !== 0) addOrphan(state, request);
    else if ((flags & FLAG.ghost) === 0) this.#giveTo(session, request);
    else state.footprint.bytes += reservationBytes(request);
    if ((extra?.believer ?? 0) > 0) this.#believed.push(request);
    if ((flags & FLAG.shared) !== 0) this.#roots.set(order, request);
    if ((flags & FLAG.reentry) !== 0) {
      this.#reentries.push({ request, root: record[18] as number });
      return;
    }
    for (const part of partsOf(request)) this.#place(part);
  }

  #giveTo(session: Session, request: LockRequest): void {
    session.requests.add(request);
    if (request.isGranted) {
      this.#state.heldCount++;
    } else {
      session.waitingCount++;
      this.#state.waitingCount++;
    }
  }

  /** Adds the request to the holders or the waiters of its name. */
  #place(part: LockRequest): void {
    if (part.isAlone) return;
    const { record } = part;
    if (part.isGranted && part.mode === MODE.exclusive && record.holder !== undefined)
      throw new Error(`the snapshot has two exclusive holders of ${JSON.stringify(record.name)}`);
    if (!part.isGranted) pushTo(this.#waiters, record, part);
    else if (part.mode === MODE.exclusive) record.addHolder(part);
    else pushTo(this.#crowds, record, part);
    if ((part.flags & (FLAG.minHoldPending | FLAG.delayPending)) !== 0) this.#state.reserved.set(part.order, part);
  }

  *#line(record: NameRecord, holders: LockRequest[]): Generator<void, void, void> {
    const crowd = record.crowdOf(0);
    for (const holder of yield* sortedInSteps(holders, byOrder)) {
      yield;
      record.addHolder(holder);
      if (holder.mode === MODE.permit) {
        crowd.slots ??= new Slots();
        crowd.slots.take(slotsOf(holder));
        crowd.limits ??= new LimitTally();
        crowd.limits.add(limitOf(holder), holder.extra?.count ?? 1);
      } else if (!holder.isGhost) {
        crowd.sharedCount++;
        crowd.phaseToken = holder.token;
      }
    }
  }

  *#queue(record: NameRecord, waiters: LockRequest[]): Generator<void, void, void> {
    for (const waiter of yield* sortedInSteps(waiters, byOrder)) {
      yield;
      const { order } = waiter;
      // `addWaiter` puts each negative order in front. These waiters are sorted already, so each must go to the end.
      waiter.order = 1;
      record.addWaiter(waiter);
      waiter.order = order;
    }
    const indexed = waiters.filter((waiter) => waiter.extra !== undefined && waiter.main === waiter);
    for (const waiter of yield* sortedInSteps(indexed, (a, b) => Math.abs(a.order) - Math.abs(b.order)))
      yield indexWaiter(this.#state, waiter);
  }

  *#joinReentries(): Generator<void, void, void> {
    for (const { request, root } of yield* sortedInSteps(this.#reentries, (a, b) => byOrder(a.request, b.request))) {
      yield;
      const holder = this.#roots.get(root);
      if (holder?.extra === undefined || request.extra === undefined)
        throw new Error(`the snapshot lacks the hold of grant ${root}`);
      request.extra.root = holder;
      holder.extra.children.push(request);
    }
  }

  #addWork(record: StateRecord): void {
    const state = this.#state;
    const [, , type, subject, first, second] = record as [number, number, string, unknown, number, number];
    const shape = WORK_SHAPES.get(type);
    if (shape === undefined || !beginsWithShape(record, 3, shape)) throw new UnfitRecord(record, 'no such work');
    if (type === 'answer') {
      state.work.push({ type, key: subject as string });
      return;
    }
    if (type === 'pump') {
      const name = this.#nameOf(subject as string);
      name.isDue = true;
      state.work.push({ type, record: name });
      return;
    }
    const session = state.sessions.get(subject as number);
    if (session === undefined) throw new Error('the snapshot has work for a session that it lacks');
    // This work ends with forgetting the session. If the session were alive, its nonce would still lead to it.
    if (type === 'clear' && !session.isDead) throw new UnfitRecord(record, 'the session is alive');
    if (type === 'clear') state.work.push({ type, session, isClean: first === 1 });
    else state.work.push({ type: 'revisit', session, after: first, upTo: second });
  }

  #nameOf(name: string): NameRecord {
    let record = this.#state.recordOf(name);
    if (record === undefined) {
      record = new NameRecord(name);
      this.#state.names.add(record);
    }
    return record;
  }
}

/** Shape of the fields that follow the type, for each type of work. */
const WORK_SHAPES: ReadonlyMap<string, string> = new Map([
  ['pump', 's'],
  ['answer', 's'],
  ['clear', 'ii'],
  ['revisit', 'iii'],
]);

/** Returns why such a request cannot exist, in words for people, or undefined if it can. */
function problemOf(
  session: Session,
  handle: number,
  flags: number,
  extra: RequestExtra | undefined,
): string | undefined {
  const isGranted = (flags & FLAG.granted) !== 0;
  const isGhost = (flags & FLAG.ghost) !== 0;
  if ((flags & FLAG.mode) === MODE.latch && isGranted) return 'a latch holds nothing';
  if (isGhost !== (session === NOBODY)) return 'only a reservation has no owner';
  if (!isGranted && (flags & HELD) !== 0) return 'it waits, and has what only a grant can have';
  if (extra === undefined && (flags & HELD) !== 0) return 'it lacks fields';
  // A re-entry needs no slot of its own: it shares that of its permit.
  const needsSlot = isGranted && (flags & FLAG.mode) === MODE.permit && (flags & FLAG.reentry) === 0;
  if (needsSlot && (extra?.slot ?? 0) === 0) return 'a permit has a slot';
  const isKnown = (flags & FLAG.orphan) === 0 ? session.requests.get(handle) : session.orphans?.get(handle);
  return isKnown === undefined ? undefined : `${handle} is there already`;
}

/** Flags that only a granted request can have, and only if its record has the optional fields (from index 8 on). */
const HELD = FLAG.ghost | FLAG.reentry | FLAG.shared | FLAG.orphan | FLAG.minHoldPending | FLAG.delayPending;

/** Returns name, order and flags of each part of an acquire-all, or undefined if the request is for one name. */
function partsIn(record: StateRecord): readonly (readonly [string, number, number])[] | undefined {
  const parts = record[19];
  if (parts === undefined || (Array.isArray(parts) && parts.length === 0)) return undefined;
  const isRight =
    Array.isArray(parts) && parts.length > 1 && parts.every((part) => Array.isArray(part) && hasShape(part, 0, 'sni'));
  if (!isRight) throw new UnfitRecord(record, 'no such names');
  return parts as (readonly [string, number, number])[];
}

function byOrder(a: LockRequest, b: LockRequest): number {
  return a.order - b.order;
}

function pushTo(lines: Lines, record: NameRecord, request: LockRequest): void {
  const line = lines.get(record.name);
  if (line === undefined) lines.add({ name: record.name, record, requests: [request] });
  else line.requests.push(request);
}

/** Reads the optional fields of a request's record, from index 8 on, as `requestRecord` writes them. */
function extraFrom(record: StateRecord): RequestExtra {
  const extra = new RequestExtra();
  extra.leaseMs = record[8] as number;
  extra.generation = record[9] as number;
  extra.after = record[10] as number;
  extra.maxHoldMs = record[11] as number;
  extra.minHoldMs = record[12] as number;
  extra.lockDelayMs = record[13] as number;
  extra.slot = record[14] as number;
  extra.onceKey = record[15] as string;
  extra.metadata = record[16] as string[];
  extra.holding = record[17] as number[];
  // Records of earlier versions are shorter.
  const later = record.slice(20) as number[];
  [extra.grantedStep = 0, extra.countedStep = 0, extra.innerMinHoldMs = 0, extra.innerStep = 0] = later;
  [extra.believer = 0, extra.limit = 0, extra.askedAt = 0, extra.grantedAt = 0] = later.slice(4);
  [extra.stealAfterMs = 0, extra.takesUpTo = 0, extra.count = 1, ...extra.moreSlots] = later.slice(8);
  return extra;
}
