import { MODE } from '../commands/definitions.ts';
import type { LimitTally } from './limit-tally.ts';
import type { LockRequest } from './lock-request.ts';
import { INDEXED_LENGTH, QueueIndex } from './queue-index.ts';
import { Slots } from './slots.ts';

/**
 * Queue positions are counted up to this limit. A waiter further back gets only this lower bound, except for the last
 * one, whose position is always exact.
 */
export const POSITIONS_COUNTED = 1000;

/** Waiters for a name, in the order in which they will get it. */
export class WaitQueue {
  head: LockRequest | undefined = undefined;
  tail: LockRequest | undefined = undefined;
  count = 0;
  /** Number of waiters whose callers hold other locks. Only these waiters can overtake in the queue. */
  nestedCount = 0;
  /** Number of waiters with the longest possible wait, such as election candidates (see `LockRequest.isStandby`). */
  standbyCount = 0;
  /**
   * Where the search for a grantable waiter starts: all waiters before it are skipped, mostly because they are
   * disconnected. Undefined if all are. This avoids rescanning thousands of disconnected waiters at each release.
   */
  candidate: LockRequest | undefined = undefined;
  /**
   * The value of `TableState.returnCount`, which counts session reconnects, when this queue was last searched from its
   * head. A later reconnect makes `candidate` outdated.
   */
  searchedAt = 0;
  /** Speeds up searches in a long queue. Undefined until the queue reaches `INDEXED_LENGTH`. */
  index: QueueIndex | undefined = undefined;
}

/** Additional state of a shared lock or semaphore, which can have several holders. */
export class SharingState {
  /**
   * The semaphore limit from the first request or from `setLimit`. 0 means none. From cluster level 2 on each permit
   * has its own limit, and this limit applies only to permits that were requested up to the log index `limitSetAt`.
   */
  limit: number;
  limitSetAt = 0;
  /** Last holder. */
  tail: LockRequest | undefined = undefined;
  /**
   * Where the search for a real holder starts: all list nodes before it are reservations. Undefined if all are. This
   * avoids rescanning many reservations.
   */
  candidate: LockRequest | undefined = undefined;
  /** Number of holders, reservations included. */
  count = 0;
  reservationCount = 0;
  /** Number of shared grants, not counting reservations. While it is above 0, new shared grants get `phaseToken`. */
  sharedCount = 0;
  /** Fencing token of all overlapping shared grants: the log index of the first of them. */
  phaseToken = 0;
  /** For permits: the slots that are taken, and the limits of their holders. */
  slots: Slots | undefined;
  limits: LimitTally | undefined = undefined;
  /**
   * Copy-on-write marker: the id of the last snapshot that has already read the limit, or that began before it was set.
   */
  stamp = 0;

  constructor(limit: number) {
    this.limit = limit;
    this.slots = limit > 0 ? new Slots() : undefined;
  }
}

/**
 * The holders and waiters of a lock. Most locks need no such record, because they have one plain holder and no waiters
 * (see `LockRequest.isAlone`).
 */
export class NameRecord {
  readonly name: string;
  /** First holder. Holders include reservations. They are linked by `next` and `prev`, in the order of their grants. */
  holder: LockRequest | undefined;
  queue: WaitQueue | undefined = undefined;
  sharing: SharingState | undefined = undefined;
  /** Whether the queue is scheduled to be processed, in the current log entry or as deferred work. */
  isDue = false;

  constructor(name: string, holder?: LockRequest) {
    this.name = name;
    this.holder = holder;
  }

  get limit(): number {
    return this.sharing === undefined ? 0 : this.sharing.limit;
  }

  /** Number of holders without reservations. */
  get holderCount(): number {
    if (this.sharing !== undefined) return this.sharing.count - this.sharing.reservationCount;
    return this.holder?.isReservation === false ? 1 : 0;
  }

  get isEmpty(): boolean {
    return this.holder === undefined && this.queue === undefined;
  }

  /**
   * Returns the first waiter that may be granted the lock. Disconnected waiters are skipped, but keep their places. If
   * sessions have reconnected and their waiters have not been rechecked, pass `TableState.returnCount`: the queue is
   * then searched from its head, once per value.
   */
  firstEligible(returnCount: number | undefined): LockRequest | undefined {
    const queue = this.queue;
    if (queue === undefined) return undefined;
    let waiter = queue.candidate;
    if (returnCount !== undefined && returnCount !== queue.searchedAt) {
      waiter = queue.head;
      queue.searchedAt = returnCount;
    }
    while (waiter !== undefined && !waiter.session.isEligible)
      waiter = queue.index === undefined ? waiter.next : queue.index.eligibleFrom(waiter);
    queue.candidate = waiter;
    return waiter;
  }

  /** Call this for a skipped waiter when its session becomes eligible again. */
  becameEligible(waiter: LockRequest): void {
    const queue = this.queue as WaitQueue;
    if (queue.candidate === undefined || waiter.order < queue.candidate.order) queue.candidate = waiter;
  }

  /**
   * Whether a request in `mode` can share the lock with its current holders. For a semaphore, the request asks for
   * `count` permits and specifies `limit`. The total of held permits must not exceed the smallest limit among the
   * holders and this request.
   */
  hasRoomFor(mode: number, limit: number, count = 1): boolean {
    const { holder, sharing } = this;
    if (holder === undefined) return true;
    if (mode === MODE.exclusive || mode !== holder.mode) return false;
    if (mode === MODE.shared) return true;
    const limits = sharing?.limits;
    return limits !== undefined && limits.taken + count <= Math.min(limit, limits.smallest);
  }

  /** The first actual holder, skipping reservations. */
  get firstHolding(): LockRequest | undefined {
    const sharing = this.sharing;
    let holder = sharing === undefined ? this.holder : sharing.candidate;
    while (holder?.isReservation === true) holder = holder.next;
    if (sharing !== undefined) sharing.candidate = holder;
    return holder;
  }

  sharingOf(limit: number): SharingState {
    if (this.sharing === undefined) {
      this.sharing = new SharingState(limit);
      this.sharing.tail = this.holder;
      this.sharing.candidate = this.holder;
      this.sharing.count = this.holder === undefined ? 0 : 1;
      this.sharing.reservationCount = this.holder?.isReservation === true ? 1 : 0;
    }
    return this.sharing;
  }

  addHolder(request: LockRequest): void {
    const sharing = this.sharing;
    if (sharing === undefined) {
      this.holder = request;
      return;
    }
    request.prev = sharing.tail;
    if (sharing.tail === undefined) this.holder = request;
    else sharing.tail.next = request;
    sharing.tail = request;
    sharing.candidate ??= request;
    sharing.count++;
    if (request.isReservation) sharing.reservationCount++;
  }

  removeHolder(request: LockRequest): void {
    const sharing = this.sharing;
    if (sharing === undefined) {
      this.holder = undefined;
      return;
    }
    if (sharing.candidate === request) sharing.candidate = request.next;
    if (request.prev === undefined) this.holder = request.next;
    else request.prev.next = request.next;
    if (request.next === undefined) sharing.tail = request.prev;
    else request.next.prev = request.prev;
    request.prev = undefined;
    request.next = undefined;
    sharing.count--;
    if (request.isReservation) sharing.reservationCount--;
    // A lock that is no longer shared needs no `SharingState`.
    if (sharing.count === 0 && sharing.limit === 0) this.sharing = undefined;
  }

  /** Adds `request` according to its `order`: last, or first for `steal`. */
  addWaiter(request: LockRequest): void {
    this.queue ??= new WaitQueue();
    const queue = this.queue;
    queue.count++;
    if (isNested(request)) queue.nestedCount++;
    if (request.isStandby) queue.standbyCount++;
    if (queue.tail === undefined) {
      queue.head = request;
      queue.tail = request;
      queue.candidate = request;
    } else if (request.order < 0 && queue.head !== undefined) {
      request.next = queue.head;
      queue.head.prev = request;
      queue.head = request;
      queue.candidate = request;
    } else {
      request.prev = queue.tail;
      queue.tail.next = request;
      queue.tail = request;
      queue.candidate ??= request;
    }
    if (queue.index !== undefined) queue.index.add(request);
    else if (queue.count >= INDEXED_LENGTH) queue.index = new QueueIndex(queue.head);
  }

  removeWaiter(request: LockRequest): void {
    const queue = this.queue as WaitQueue;
    queue.index?.remove(request);
    if (queue.candidate === request) queue.candidate = request.next;
    if (request.prev === undefined) queue.head = request.next;
    else request.prev.next = request.next;
    if (request.next === undefined) queue.tail = request.prev;
    else request.next.prev = request.prev;
    request.prev = undefined;
    request.next = undefined;
    if (isNested(request)) queue.nestedCount--;
    if (request.isStandby) queue.standbyCount--;
    if (--queue.count === 0) this.queue = undefined;
  }

  /** Place of a waiter, 1 for the first. Counting stops after POSITIONS_COUNTED, which bounds the cost of a query. */
  positionOf(request: LockRequest): number {
    const queue = this.queue as WaitQueue;
    if (request.next === undefined) return queue.count;
    if (queue.index !== undefined) return 1 + queue.index.countBefore(request, POSITIONS_COUNTED);
    let position = 1;
    for (let before = request.prev; before !== undefined; before = before.prev) position++;
    return position;
  }
}

function isNested({ extra }: LockRequest): boolean {
  return extra !== undefined && extra.holding.length > 0;
}
