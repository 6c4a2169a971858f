import type { LockRequest } from './lock-request.ts';
import type { Session } from './session.ts';

/** A queue gets an index when it reaches this length. */
export const INDEXED_LENGTH = 32;
const SEGMENT_LENGTH = 256;

/** Consecutive waiters, and the session of each. Never empty. */
interface Segment {
  waiters: LockRequest[];
  sessions: Session[];
}

/**
 * A copy of a long wait queue in arrays, for fast searches. Following the linked list costs a cache miss per waiter,
 * and one log entry may search the queues of 1,000 locks. It is not replicated, and changes no result.
 */
export class QueueIndex {
  readonly #segments: Segment[] = [];

  constructor(head: LockRequest | undefined) {
    for (let waiter = head; waiter !== undefined; waiter = waiter.next) this.add(waiter);
  }

  /** Call this after `waiter` was linked at either end of the queue. */
  add(waiter: LockRequest): void {
    const isFirst = waiter.prev === undefined;
    const segment = this.#segments.at(isFirst ? 0 : -1);
    if (segment === undefined || segment.waiters.length >= SEGMENT_LENGTH) {
      this.#segments.splice(isFirst ? 0 : this.#segments.length, 0, { waiters: [waiter], sessions: [waiter.session] });
    } else if (isFirst) {
      segment.waiters.unshift(waiter);
      segment.sessions.unshift(waiter.session);
    } else {
      segment.waiters.push(waiter);
      segment.sessions.push(waiter.session);
    }
  }

  /** Call this before `waiter` is unlinked. */
  remove(waiter: LockRequest): void {
    const number = this.#segmentOf(waiter);
    const segment = this.#segments[number] as Segment;
    const place = segment.waiters.indexOf(waiter);
    for (const array of [segment.waiters, segment.sessions]) {
      // `shift` is several times faster than `splice(0, 1)`.
      if (place === 0) array.shift();
      else array.splice(place, 1);
    }
    const { length } = segment.waiters;
    if (length === 0) {
      this.#segments.splice(number, 1);
    } else if ((length & (length - 1)) === 0) {
      // Copy the arrays to free memory, because `splice` does not shrink their capacity.
      segment.waiters = segment.waiters.slice();
      segment.sessions = segment.sessions.slice();
    }
  }

  /** The first waiter from `start` on whose session is eligible. */
  eligibleFrom(start: LockRequest): LockRequest | undefined {
    const first = this.#segmentOf(start);
    for (let number = first; number < this.#segments.length; number++) {
      const { waiters, sessions } = this.#segments[number] as Segment;
      for (let place = number === first ? waiters.indexOf(start) : 0; place < sessions.length; place++) {
        if ((sessions[place] as Session).isEligible) return waiters[place];
      }
    }
    return undefined;
  }

  /** Number of waiters before `waiter`, but at most `limit`. */
  countBefore(waiter: LockRequest, limit: number): number {
    const own = this.#segmentOf(waiter);
    let count = (this.#segments[own] as Segment).waiters.indexOf(waiter);
    for (let number = 0; number < own && count < limit; number++)
      count += (this.#segments[number] as Segment).waiters.length;
    return Math.min(count, limit);
  }

  /** Finds the segment that contains a waiter by binary search. A queue is sorted by `order`. */
  #segmentOf({ order, prev }: LockRequest): number {
    if (prev === undefined) return 0;
    let low = 0;
    let high = this.#segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (((this.#segments[middle] as Segment).waiters[0] as LockRequest).order <= order) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
