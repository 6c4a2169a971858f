import { LIMITS } from '@lockd/client/protocol';
import { MODE, type Mode } from '../commands/definitions.ts';
import { NameRecord } from './name-record.ts';
import { NOBODY, type Session } from './session.ts';

/** Bits of `LockRequest.flags`. The lowest two are the mode. */
export const FLAG = {
  mode: 3,
  granted: 4,
  /** Goes to the front of the queue and ends the holders. */
  steal: 8,
  /** Released, but the name stays reserved until its pending reservations are over. */
  reservation: 16,
  /** A re-entry. It shares the hold of `extra.root`, and is in no list of the name. */
  reentry: 32,
  /** Has been re-entered: see `extra.children`. */
  shared: 64,
  /** Released by its owner while re-entries still share it. It is no longer in its session's `requests`. */
  orphan: 128,
  /** Reservations that the leader has yet to end. */
  minHoldPending: 256,
  delayPending: 512,
  /**
   * The owner has yet to confirm that it has received the grant. A grant that ends before then leaves no reservation.
   */
  unconfirmed: 1024,
  /** Waits in front, and has asked the holders to release. Becomes a `steal` after `extra.stealAfterMs`. */
  asks: 2048,
  /** A shared grant that bypassed the queue, because its caller already shared the name. From cluster level 3 on. */
  bypassed: 4096,
  /** A reservation into which recovery from a backup has turned a keyed lock. From cluster level 3 on. */
  recovered: 65_536,
} as const;

/** `lockDelayMs` of a recovered lock without expiry. Only `unreserve` or a steal ends such a reservation. */
export const NO_EXPIRY_MS: number = 100 * 365 * 24 * 3600 * 1000;

const NO_SLOTS: readonly number[] = [];

/** What a plain exclusive lock without an own lease does not need. The parts of an acquire-all share one object. */
export class RequestExtra {
  /** Own lease in milliseconds. 0 means that the lock lasts as long as the session. */
  leaseMs = 0;
  /** Identifies the own lease, or the wait of a keyed lock. An expiry that was proposed for an earlier one is void. */
  generation = 0;
  /** Highest seq of this session in the log at the grant. An own lease and `maxHoldMs` count from when that operation was sent. */
  after = 0;
  /** `TableState.steps` at the grant, and when the own lease, the lock-delay or `stealAfterMs` began to count. */
  grantedStep = 0;
  countedStep = 0;
  /** The longest `minHold` of a re-entry, and the step in which it began. */
  innerMinHoldMs = 0;
  innerStep = 0;
  /** For a reservation: the session whose grant was revoked, and whose client may still rely on it. The reservation ends when that client has acknowledged the revocation. */
  revokedFrom = 0;
  maxHoldMs = 0;
  minHoldMs = 0;
  lockDelayMs = 0;
  slot = 0;
  /** For a shared grant: index of the entry that granted it. Its fencing token is that of its phase. From cluster level 2 on. */
  grantedAt = 0;
  /** A permit's own limit, and the index of the entry that asked for it: see `limitOf`. From cluster level 2 on. */
  limit = 0;
  askedAt = 0;
  /** For a `steal` that gives notice: how long the holders have to release, and the number of the last grant that it may take. 0 means any. */
  stealAfterMs = 0;
  takesUpTo = 0;
  /** Number of permits that it has or asks for, and their slots other than `slot`. */
  count = 1;
  moreSlots: readonly number[] = NO_SLOTS;
  onceKey = '';
  metadata: readonly string[] = [];
  /** Handles that the caller declares it holds. Deadlock detection follows them. For a reservation: the handles whose revocation `revokedFrom` has yet to acknowledge. */
  holding: readonly number[] = [];
  /** For an acquire-all: one request for each name, in the order asked. The session knows the first one. */
  parts: readonly LockRequest[] | undefined = undefined;
  /** For a waiting acquire-all: position of the part that was last found blocked. Only a hint, and not replicated. */
  blockedPart = 0;
  /** For a re-entry: the request that holds. */
  root: LockRequest | undefined = undefined;
  /** Re-entries that share this hold, in the order granted. */
  children: LockRequest[] = [];
}

/**
 * A request for a name: first a waiter in the name's queue, then a grant in its list of holders. Most locks are this one small object and nothing else, because
 * a node holds hundreds of thousands.
 */
export class LockRequest {
  #session: Session;
  readonly handle: number;
  /** The name's record, or only the name: see `isAlone`. */
  #place: NameRecord | string;
  flags: number;
  /**
   * How far the fencing token is above the id of the session, which is an index as well. A number above 2^31 takes 16 bytes more, and indexes are above it. Undefined
   * while waiting: a field that has only had numbers takes the 16 bytes for all requests as soon as one of them needs it.
   */
  #tokenAbove: number | undefined = undefined;
  /** While waiting: place in the queue, ascending (index of its entry, negative for `steal`). Once granted: number of the grant. */
  order: number;
  waitMs: number;
  next: LockRequest | undefined = undefined;
  prev: LockRequest | undefined = undefined;
  extra: RequestExtra | undefined;
  /** Id of the last snapshot that needs no copy of this record: it has the record already, or the record is newer. */
  stamp: number;

  constructor(
    session: Session,
    handle: number,
    place: NameRecord | string,
    flags: number,
    order: number,
    waitMs: number,
    extra: RequestExtra | undefined,
    stamp: number,
  ) {
    this.#session = session;
    this.handle = handle;
    this.#place = place;
    this.flags = flags;
    this.order = order;
    this.waitMs = waitMs;
    this.extra = extra;
    this.stamp = stamp;
  }

  get session(): Session {
    return this.#session;
  }

  /** Fencing token. 0 while waiting. */
  get token(): number {
    return this.#tokenAbove === undefined ? 0 : this.#session.id + this.#tokenAbove;
  }

  set token(token: number) {
    this.#tokenAbove = token === 0 ? undefined : token - this.#session.id;
  }

  /** Index of the entry that granted the request. An upgrade restarts it, unless the request was granted as shared. 0 while waiting. */
  get grantIndex(): number {
    return this.extra?.grantedAt || this.token;
  }

  /** From now on the request belongs to no session. */
  disown(): void {
    const { token } = this;
    this.#session = NOBODY;
    this.token = token;
  }

  get name(): string {
    return typeof this.#place === 'string' ? this.#place : this.#place.name;
  }

  /** True if this request holds the name exclusively, without options, and nobody else has asked for it. Such a name needs no record. Most locks are like this. */
  get isAlone(): boolean {
    return typeof this.#place === 'string';
  }

  /** Holders and waiters of the name. If there is no record yet, makes one. */
  get record(): NameRecord {
    if (typeof this.#place === 'string') this.#place = new NameRecord(this.#place, this);
    return this.#place;
  }

  get mode(): Mode {
    return (this.flags & FLAG.mode) as Mode;
  }

  get isGranted(): boolean {
    return (this.flags & FLAG.granted) !== 0;
  }

  get isReservation(): boolean {
    return (this.flags & FLAG.reservation) !== 0;
  }

  /** Whether the request has the longest possible wait, as the candidates of an election do. For display only. */
  get isStandby(): boolean {
    return this.waitMs >= LIMITS.maxDurationMs;
  }

  /** Number of names that the request holds or waits for. A re-entry adds none. */
  get nameCount(): number {
    return (this.flags & FLAG.reentry) === 0 ? (this.extra?.parts?.length ?? 1) : 0;
  }

  /** The request that the session knows by this handle: the first part of an acquire-all, or the request itself. */
  get main(): LockRequest {
    return this.extra?.parts?.[0] ?? this;
  }

  /** The request that really holds: the root of a re-entry, or the request itself. */
  get hold(): LockRequest {
    return this.extra?.root ?? this;
  }
}

/** How many permits may be held at once, according to this request: the limit it asked for, or the one that `setLimit` has set since. */
export function limitOf({ extra, record }: LockRequest): number {
  const { sharing } = record;
  if (extra === undefined || (sharing !== undefined && extra.askedAt <= sharing.limitSetAt)) return sharing?.limit ?? 0;
  return extra.limit;
}

/** Whether `setLimit` has left fewer permits than the request asks for. It is refused when its turn comes. */
export function exceedsLimit(request: LockRequest): boolean {
  return request.mode === MODE.permit && (request.extra?.count ?? 1) > limitOf(request);
}

/** All slots of a holder of permits. */
export function slotsOf({ extra }: LockRequest): readonly number[] {
  return extra === undefined ? NO_SLOTS : [extra.slot, ...extra.moreSlots];
}

/** The parts of an acquire-all, or the request itself. */
export function partsOf(request: LockRequest): readonly LockRequest[] {
  return request.extra?.parts ?? [request];
}

export function modeName(mode: number): 'exclusive' | 'shared' | 'permit' {
  return mode === MODE.exclusive ? 'exclusive' : mode === MODE.permit ? 'permit' : 'shared';
}
