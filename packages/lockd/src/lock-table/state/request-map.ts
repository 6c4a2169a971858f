import { type Footprint, rateBytes, recordsOfRequest, requestBytes } from './footprint.ts';
import { HandleTable } from './handle-table.ts';
import type { LockRequest } from './lock-request.ts';

/**
 * Up to this many requests are kept in one hash table. More are split into pages, each for this many consecutive
 * handles. A full page uses three quarters of 1,024 slots.
 */
const PAGE_HANDLES = 768;

/**
 * Shared empty map for all sessions without pages. Never modify it. An empty Map takes 184 bytes, and there can be a
 * million sessions.
 */
const NO_PAGES: Map<number, HandleTable<LockRequest>> = new Map();

/** Resource usage of the sessions, or of the keyed locks, of one credential. */
export interface Usage {
  /** Number of locks that are held or waited for. */
  names: number;
  /** Number of completion records that running and waiting jobs may add. */
  records: number;
}

/**
 * A session's lock requests by their handle. Few requests share one hash table, and many are split into pages: growing
 * a table of 130,000 would block an acquire or a snapshot restore for milliseconds.
 */
export class RequestMap {
  /** The single hash table. Undefined once the requests are split into pages, which is never undone. */
  #few: HandleTable<LockRequest> | undefined = new HandleTable();
  #pages: Map<number, HandleTable<LockRequest>> = NO_PAGES;
  readonly #pageHandles: number;
  readonly #footprint: Footprint;
  #size = 0;
  #timedCount = 0;
  /**
   * Number of lock names that the session holds or waits for, minus its number of requests (`#size`). An acquire-all
   * has several names, and a re-entry adds none.
   */
  #moreNames = 0;
  #reservedRecords = 0;
  #usage: Usage | undefined = undefined;
  #highestPage = 0;
  #arePagesOrdered = true;

  /** Tests pass a small `pageHandles` to get pages sooner. */
  constructor(footprint: Footprint, pageHandles: number = PAGE_HANDLES) {
    this.#footprint = footprint;
    this.#pageHandles = pageHandles;
  }

  get size(): number {
    return this.#size;
  }

  /** Number of requests with an own lease or a `maxHold`. */
  get timedCount(): number {
    return this.#timedCount;
  }

  /** Moves this session's counts of locks and job records to another credential's `usage`, or to none. */
  chargeTo(usage: Usage | undefined): void {
    this.#addToUsage(-1);
    this.#usage = usage;
    this.#addToUsage(1);
  }

  #addToUsage(sign: 1 | -1): void {
    if (this.#usage === undefined) return;
    this.#usage.names += sign * (this.#size + this.#moreNames);
    this.#usage.records += sign * this.#reservedRecords;
  }

  /**
   * Adds to the session's count of held locks those that have no request of their own in this map. A negative number
   * subtracts them.
   */
  countNames(names: number): void {
    this.#moreNames += names;
    if (this.#usage !== undefined) this.#usage.names += names;
  }

  get(handle: number): LockRequest | undefined {
    const page = this.#few ?? this.#pages.get(this.#pageOf(handle));
    return page?.get(handle);
  }

  /** Adds a request. No other request in the map may have the same handle. */
  add(request: LockRequest): void {
    if (this.#few !== undefined && this.#size < this.#pageHandles) {
      this.#few.add(request);
    } else {
      if (this.#few !== undefined) this.#spread(this.#few);
      this.#addToPage(request);
    }
    this.#size++;
    this.#count(request, 1);
  }

  /** Does nothing if the map does not have `request`. */
  delete(request: LockRequest): void {
    const page = this.#few ?? this.#pages.get(this.#pageOf(request.handle));
    if (page?.delete(request) !== true) return;
    this.#size--;
    this.#count(request, -1);
    if (page !== this.#few && page.size === 0) this.#pages.delete(this.#pageOf(request.handle));
  }

  #count(request: LockRequest, sign: 1 | -1): void {
    if (this.#usage !== undefined) this.#usage.names += sign;
    if (request.extra === undefined) return;
    this.#footprint.bytes += sign * requestBytes(request);
    this.#footprint.rateBytes += sign * rateBytes(request);
    const records = sign * recordsOfRequest(request);
    this.#footprint.reservedRecords += records;
    this.#reservedRecords += records;
    if (this.#usage !== undefined) this.#usage.records += records;
    if (isTimed(request)) this.#timedCount += sign;
    if (request.nameCount !== 1) this.countNames(sign * (request.nameCount - 1));
  }

  /**
   * Yields the requests in no particular order. The map may change during the iteration: requests that stay in it are
   * visited, perhaps twice, and others may be.
   */
  *values(): Generator<LockRequest, void, void> {
    if (this.#few !== undefined) yield* this.#few.values();
    else for (const page of this.#pages.values()) yield* page.values();
  }

  /** Requests with a handle above `handle`, in ascending order. Do not change the map meanwhile. */
  *after(handle: number): Generator<LockRequest, void, void> {
    for (const page of this.#few === undefined ? this.#pagesFrom(this.#pageOf(handle)) : [this.#few]) {
      const later = page.values().filter((request) => request.handle > handle);
      yield* later.sort((a, b) => a.handle - b.handle);
    }
  }

  *#pagesFrom(first: number): Generator<HandleTable<LockRequest>, void, void> {
    if (!this.#arePagesOrdered) {
      const sorted = [...this.#pages].sort(([a], [b]) => a - b);
      this.#pages.clear();
      for (const [number, page] of sorted) this.#pages.set(number, page);
      this.#arePagesOrdered = true;
    }
    for (const [number, page] of this.#pages) if (number >= first) yield page;
  }

  #spread(few: HandleTable<LockRequest>): void {
    this.#few = undefined;
    this.#pages = new Map();
    for (const request of few.values()) this.#addToPage(request);
  }

  #addToPage(request: LockRequest): void {
    const number = this.#pageOf(request.handle);
    let page = this.#pages.get(number);
    if (page === undefined) {
      if (number < this.#highestPage) this.#arePagesOrdered = false;
      else this.#highestPage = number;
      page = new HandleTable();
      this.#pages.set(number, page);
    }
    page.add(request);
  }

  #pageOf(handle: number): number {
    return Math.floor(handle / this.#pageHandles);
  }
}

/**
 * Whether the request has its own lease or a `maxHold`. The result must not change while the request is in a
 * `RequestMap`.
 */
function isTimed({ extra }: LockRequest): boolean {
  return extra !== undefined && (extra.leaseMs > 0 || extra.maxHoldMs > 0);
}
