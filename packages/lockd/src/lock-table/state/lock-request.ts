import { LIMITS } from '@lockd/client/protocol';
import { MODE, type Mode } from '../commands/definitions.ts';
import { NameRecord } from './name-record.ts';
import { NOBODY, type Session } from './session.ts';

/** Bits of `LockRequest.flags`. The lowest two are the mode. */
export const FLAG = {
  mode: 3,
  granted: 4,
  /** The request goes to the front of the queue and evicts the holders. */
  steal: 8,
  /** The lock was released, but this object keeps the name reserved until its `minHold` and `lockDelay` are over. */
  reservation: 16,
  /**
   * A re-entrant acquire. It shares the grant of `extra.root`, and is in neither the holder list nor the wait queue.
   */
  reentry: 32,
  /** The lock has been re-entered (see `extra.children`). Unrelated to the shared lock mode. */
  shared: 64,
  /**
   * The outer acquire was released while re-entries still hold the lock. It is no longer in its session's `requests`.
   */
  orphan: 128,
  /** The `minHold` or `lockDelay` period is running, and the leader has yet to expire it. */
  minHoldPending: 256,
  delayPending: 512,
  /**
   * The owner has yet to confirm that it has received the grant. A grant that ends before then leaves no reservation.
   */
  unconfirmed: 1024,
  /**
   * The request waits at the front of the queue, and has asked the holders to release. It becomes a `steal` after
   * `extra.stealAfterMs`.
   */
  asks: 2048,
  /** A shared grant that bypassed the queue, because its caller already shared the name. From cluster level 3 on. */
  bypassed: 4096,
  /** Two bits with the `LOSS` that the holder has reported, or 0. From cluster level 4 on. */
  loss: 24_576,
  /** The reservation replaces a keyed lock after a recovery from a backup. From cluster level 3 on. */
  recovered: 65_536,
} as const;

/** `lockDelayMs` of a recovered lock without expiry. Only `unreserve` or a steal ends such a reservation. */
export const NO_EXPIRY_MS: number = 100 * 365 * 24 * 3600 * 1000;

const NO_SLOTS: readonly number[] = [];

/**
 * The optional fields of a request. A plain exclusive lock without its own lease has none. All names of an acquire-all
 * share one object.
 */
export class RequestExtra {
  /** Own lease in milliseconds. 0 means that the lock lasts as long as the session. */
  leaseMs = 0;
  /**
   * Incremented when the lock's lease, or the wait of a keyed lock, restarts. An expiry that was proposed for an
   * earlier generation is ignored.
   */
  generation = 0;
  /**
   * The session's highest applied `seq` at the time of the grant. The client counts the lease and `maxHoldMs` from when
   * it sent that operation.
   */
  after = 0;
  /**
   * The log's elapsed time (`TableState.steps`) at the grant, and when the lease, `lockDelay` or `stealAfterMs` began.
   */
  grantedStep = 0;
  countedStep = 0;
  /** The longest `minHold` of a re-entry, and the log's elapsed time (`TableState.steps`) when it began. */
  innerMinHoldMs = 0;
  innerStep = 0;
  /**
   * For a reservation: the session whose grant was revoked, and whose client may still rely on it. The reservation ends
   * when that client has acknowledged the revocation.
   */
  revokedFrom = 0;
  maxHoldMs = 0;
  minHoldMs = 0;
  lockDelayMs = 0;
  slot = 0;
  /**
   * For a shared grant: index of the log entry that granted it. Its fencing token may be older, because overlapping
   * shared grants have the same token. From cluster level 2 on.
   */
  grantedAt = 0;
  /**
   * For a permit: the semaphore limit that the request specified, and the request's log index (see `limitOf`). From
   * cluster level 2 on.
   */
  limit = 0;
  askedAt = 0;
  /**
   * For a `steal` with a notice period: how long the holders have to release, and the number of the last grant that it
   * may evict. 0 means any grant.
   */
  stealAfterMs = 0;
  takesUpTo = 0;
  /** Number of permits that the request holds or waits for, and their slot numbers other than `slot`. */
  count = 1;
  moreSlots: readonly number[] = NO_SLOTS;
  onceKey = '';
  metadata: readonly string[] = [];
  /**
   * Handles that the caller declares it holds. Deadlock detection follows them. For a reservation: the handles whose
   * revocation `revokedFrom` has yet to acknowledge.
   */
  holding: readonly number[] = [];
  /**
   * For an acquire-all: one request object per name, in the order requested. Only the first is in `Session.requests`.
   */
  parts: readonly LockRequest[] | undefined = undefined;
  /** For a waiting acquire-all: position of the name that was last found blocked. Only a hint, and not replicated. */
  blockedPart = 0;
  /** For a re-entry: the outer request, which holds the lock. */
  root: LockRequest | undefined = undefined;
  /** Re-entries that share this hold, in the order granted. */
  children: LockRequest[] = [];
}

/**
 * A request for a name: first a waiter in the name's queue, then a grant in its list of holders. Most locks are this
 * one small object and nothing else, because a node holds hundreds of thousands.
 */
export class LockRequest {
  #session: Session;
  readonly handle: number;
  /**
   * The lock's record with its holders and waiters, or only the lock name if this request is its sole user (`isAlone`).
   */
  #place: NameRecord | string;
  flags: number;
  /**
   * The fencing token, stored as an offset from the session id. Both are log indexes above 2^31, which V8 would box at
   * 16 bytes each, whereas the offset is small. Undefined instead of 0 while waiting: if the field only ever held
   * numbers, one large value would make V8 box it in all requests.
   */
  #tokenAbove: number | undefined = undefined;
  /**
   * Sort key. While the request waits: the log index of its acquire, negated for a `steal` so that it sorts first in
   * the queue. Once granted: the sequential number of the grant.
   */
  order: number;
  waitMs: number;
  next: LockRequest | undefined = undefined;
  prev: LockRequest | undefined = undefined;
  extra: RequestExtra | undefined;
  /**
   * Copy-on-write marker: the id of the last snapshot that has already read this request, or that began before it
   * existed.
   */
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

  /**
   * Index of the log entry that granted the request. An upgrade replaces it with its own index, unless the request was
   * granted as shared. 0 while waiting.
   */
  get grantIndex(): number {
    return this.extra?.grantedAt || this.token;
  }

  /** Detaches the request from its session, when it becomes a reservation. */
  disown(): void {
    const { token } = this;
    this.#session = NOBODY;
    this.token = token;
  }

  get name(): string {
    return typeof this.#place === 'string' ? this.#place : this.#place.name;
  }

  /**
   * True if this request holds the name exclusively, without options, and nobody else has asked for it. Such a lock
   * needs no `NameRecord`. Most locks are like this.
   */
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

  /**
   * The object that `Session.requests` stores: for an acquire-all the request for its first name, otherwise this
   * request.
   */
  get main(): LockRequest {
    return this.extra?.parts?.[0] ?? this;
  }

  /** The request that holds the lock: the outer request for a re-entry, otherwise this request. */
  get hold(): LockRequest {
    return this.extra?.root ?? this;
  }
}

/**
 * How many permits may be held at once, according to this request: the limit it asked for, or the one that `setLimit`
 * has set since.
 */
export function limitOf({ extra, record }: LockRequest): number {
  const { sharing } = record;
  if (extra === undefined || (sharing !== undefined && extra.askedAt <= sharing.limitSetAt)) return sharing?.limit ?? 0;
  return extra.limit;
}

/**
 * Whether `setLimit` has left fewer permits than the request asks for. It is refused when it reaches the head of the
 * queue.
 */
export function exceedsLimit(request: LockRequest): boolean {
  return request.mode === MODE.permit && (request.extra?.count ?? 1) > limitOf(request);
}

/** Returns the semaphore slot numbers of all permits that a request holds. */
export function slotsOf({ extra }: LockRequest): readonly number[] {
  return extra === undefined ? NO_SLOTS : [extra.slot, ...extra.moreSlots];
}

/** Returns one request object for each name of an acquire-all, or only the request itself. */
export function partsOf(request: LockRequest): readonly LockRequest[] {
  return request.extra?.parts ?? [request];
}

export function modeName(mode: number): 'exclusive' | 'shared' | 'permit' {
  return mode === MODE.exclusive ? 'exclusive' : mode === MODE.permit ? 'permit' : 'shared';
}
