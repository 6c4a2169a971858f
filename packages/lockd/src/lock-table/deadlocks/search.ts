/**
 * Finds waits that can never end. The leader runs this outside of `apply`, in slices, while the table changes. A result
 * may therefore be stale, and `apply` checks it again.
 *
 * The search assumes that every wait is stuck, and removes those that no stuck wait blocks, until none can be removed.
 * It does this twice. The first pass ignores the order of the queues: what remains is a deadlock in any order, and one
 * of its waits has to be refused. The second pass includes the order: what remains is resolved by a grant out of queue
 * order. So callers that all lock in the same order are never refused.
 */

import { overtakingOf } from '../apply/overtaking.ts';
import { type LockRequest, partsOf } from '../state/lock-request.ts';
import type { NameRecord } from '../state/name-record.ts';
import type { TableState } from '../state/state.ts';
import { MAX_CHECK_STEPS, verdictOn } from './check.ts';
import { canBeServed, PinnedHolds } from './wait-graph.ts';

/** The search yields to the event loop after about this many units of work (see `PinnedHolds.steps`). */
const SLICE_STEPS = 5000;
/** The deadlock search gives up after this many units of work, and then reports no further deadlocks. */
const MAX_STEPS = 10_000_000;
/** Maximum number of waiting requests in a deadlock that can be broken. */
const MAX_WAITS = 1000;

/**
 * A deadlock as a flat list with the session ID and the handle of each waiting request. The request to abort or grant
 * comes first.
 */
export type Deadlock = readonly number[];

type Steps<Result> = Generator<Deadlock | undefined, Result, void>;

/**
 * Yields each deadlock among the requests up to the log index `upTo`. Also yields undefined regularly, so that the
 * caller can pause the search.
 */
export function* searchDeadlocks(state: TableState, upTo: number): Steps<void> {
  const refused = new Set<LockRequest>();
  for (const isOrdered of [false, true]) {
    const graph = new StuckWaits(state, upTo, isOrdered);
    for (const found of graph.search(refused)) {
      yield found;
      if (graph.steps > MAX_STEPS) return;
    }
    if (!graph.hasContendedHolds) return;
  }
}

/**
 * A copy of a lock's wait queue, taken when the deadlock search first needs it. The waiters before `position` are known
 * not to be deadlocked.
 */
interface Queue {
  readonly waiters: readonly LockRequest[];
  position: number;
}

class StuckWaits {
  hasContendedHolds = false;
  readonly #state: TableState;
  readonly #upTo: number;
  readonly #isOrdered: boolean;
  readonly #pinned: PinnedHolds;
  /** Maps each request that may be stuck to the waiting requests that suffice to block it. */
  readonly #blockers: Map<LockRequest, readonly LockRequest[]> = new Map();
  /**
   * Maps each waiting request to the requests that it blocks: the reverse of `#blockers`. It may have outdated entries.
   */
  readonly #blocked: Map<LockRequest, LockRequest[]> = new Map();
  /** Waits that only the order of a queue blocks. */
  readonly #behind: Set<LockRequest> = new Set();
  /** Waiting requests that are known not to be deadlocked. */
  readonly #ending: Set<LockRequest> = new Set();
  /** Waiting requests for which the deadlock search has yet to determine which other requests block them. */
  readonly #due: Set<LockRequest> = new Set();
  readonly #queues: Map<NameRecord, Queue> = new Map();
  #sliceEnd = SLICE_STEPS;

  constructor(state: TableState, upTo: number, isOrdered: boolean) {
    this.#state = state;
    this.#upTo = upTo;
    this.#isOrdered = isOrdered;
    this.#pinned = new PinnedHolds(state);
  }

  get steps(): number {
    return this.#pinned.steps;
  }

  /**
   * Yields the deadlocks that one pass of the search finds. `resolved` has the waiting requests that were already
   * chosen to break a deadlock, and newly chosen requests are added to that set.
   */
  *search(resolved: Set<LockRequest>): Steps<void> {
    for (const wait of resolved) this.#ending.add(wait);
    for (const wait of this.#state.deadlockCandidates) {
      if (this.#isSliceOver(1)) yield;
      if (!this.#mayBeStuck(wait)) continue;
      for (const handle of wait.extra?.holding ?? []) {
        this.#pinned.add(wait, handle);
        if (this.#isSliceOver(0)) yield;
      }
      if (this.#pinned.has(wait)) this.#add(wait);
    }
    this.hasContendedHolds = this.#blockers.size > 0;
    yield* this.#reduce();
    for (const start of this.#pinned.waits) {
      while (this.#blockers.has(start)) {
        const waits = yield* this.#closedSetFrom(start);
        const target = this.#targetAmong(waits);
        if (yield* this.#isBreakable(target, waits)) {
          resolved.add(target);
          yield [target, ...waits.filter((wait) => wait !== target)].flatMap((wait) => [wait.session.id, wait.handle]);
        }
        this.#remove(target);
        yield* this.#reduce();
      }
    }
  }

  #isSliceOver(steps: number): boolean {
    this.#pinned.steps += steps;
    if (this.steps < this.#sliceEnd) return false;
    this.#sliceEnd = this.steps + SLICE_STEPS;
    return true;
  }

  #mayBeStuck(wait: LockRequest): boolean {
    if (wait.isGranted || wait.session.isDead || this.#ending.has(wait)) return false;
    return Math.abs(wait.order) <= this.#upTo && wait.session.requests.get(wait.handle) === wait;
  }

  #add(wait: LockRequest): void {
    this.#blockers.set(wait, []);
    this.#due.add(wait);
  }

  #remove(wait: LockRequest): void {
    this.#ending.add(wait);
    this.#blockers.delete(wait);
    this.#pinned.delete(wait);
    for (const other of this.#blocked.get(wait) ?? []) {
      this.#pinned.steps++;
      if (this.#blockers.has(other)) this.#due.add(other);
    }
    this.#blocked.delete(wait);
  }

  /** Repeatedly discards the waiting requests that no remaining request blocks. Those that are left are deadlocked. */
  *#reduce(): Steps<void> {
    for (const wait of this.#due) {
      this.#due.delete(wait);
      if (!this.#blockers.has(wait)) continue;
      const blockers = yield* this.#findBlockers(wait);
      if (blockers.length === 0) {
        this.#remove(wait);
        continue;
      }
      this.#blockers.set(wait, blockers);
      for (const blocker of blockers) {
        this.#blocked.getOrInsert(blocker, []).push(wait);
      }
    }
  }

  *#findBlockers(wait: LockRequest): Steps<readonly LockRequest[]> {
    if (!this.#mayBeStuck(wait)) return [];
    for (const part of partsOf(wait)) {
      const blockers = this.#pinned.blockersOf(part);
      if (this.#isSliceOver(0)) yield;
      if (blockers.length > 0) return blockers;
    }
    if (!this.#isOrdered) return [];
    // From cluster level 3 on, assume that no request overtakes, because a log entry may have run out of budget for
    // overtaking.
    const overtaking = this.#state.rules.overtakingHasBudget ? undefined : overtakingOf(this.#state, wait);
    for (const part of partsOf(wait)) {
      if (overtaking?.hasTurn(part) === true) continue;
      const first = yield* this.#firstStuckIn(part.record);
      if (first === undefined || first.order >= part.order) continue;
      this.#behind.add(wait);
      return [first.main];
    }
    return [];
  }

  /** Returns the first waiter in the lock's queue that may be deadlocked. That waiter blocks all waiters behind it. */
  *#firstStuckIn(record: NameRecord): Steps<LockRequest | undefined> {
    let queue = this.#queues.get(record);
    if (queue === undefined) {
      const waiters: LockRequest[] = [];
      for (let waiter = record.queue?.head; waiter !== undefined; waiter = waiter.next) waiters.push(waiter);
      queue = { waiters, position: 0 };
      this.#queues.set(record, queue);
      this.#pinned.steps += waiters.length;
    }
    for (; queue.position < queue.waiters.length; queue.position++) {
      if (this.#isSliceOver(1)) yield;
      const part = queue.waiters[queue.position] as LockRequest;
      if (!part.session.isEligible || !this.#mayBeStuck(part.main)) continue;
      if (this.#blockers.has(part.main)) return part;
      // No waiter ahead of this one is deadlocked. So if this waiter needs only this one lock, it can be deadlocked
      // only through a holder of the lock.
      if (part.extra?.parts === undefined && this.#pinned.blockersOf(part).length === 0) continue;
      this.#add(part.main);
      return part;
    }
    return undefined;
  }

  /**
   * Returns stuck waits that block each other and depend on no other wait: the first strongly connected component that
   * Tarjan's algorithm finds.
   */
  *#closedSetFrom(start: LockRequest): Steps<readonly LockRequest[]> {
    const visited: LockRequest[] = [start];
    const numbers = new Map([[start, 0]]);
    const path = [{ wait: start, number: 0, lowest: 0, next: 0 }];
    for (;;) {
      if (this.#isSliceOver(1)) yield;
      const top = path.at(-1) as (typeof path)[number];
      const blocker = this.#blockers.get(top.wait)?.[top.next++];
      if (blocker === undefined) {
        if (top.lowest === top.number) return visited.slice(top.number);
        path.pop();
        const parent = path.at(-1) as typeof top;
        parent.lowest = Math.min(parent.lowest, top.lowest);
      } else if (numbers.has(blocker)) {
        top.lowest = Math.min(top.lowest, numbers.get(blocker) as number);
      } else {
        const number = visited.push(blocker) - 1;
        numbers.set(blocker, number);
        path.push({ wait: blocker, number, lowest: number, next: 0 });
      }
    }
  }

  /**
   * Chooses the wait with which to break a deadlock. The first pass refuses the newest wait. The second pass grants a
   * wait whose caller will then release a lock, preferably a wait that can be granted now.
   */
  #targetAmong(waits: readonly LockRequest[]): LockRequest {
    const newest = waits.reduce((a, b) => (Math.abs(b.order) > Math.abs(a.order) ? b : a));
    const useful = waits.filter((wait) => this.#behind.has(wait) && this.#pinned.has(wait));
    for (const wait of useful.slice(0, MAX_WAITS)) {
      this.#pinned.steps += partsOf(wait).length;
      if (canBeServed(wait)) return wait;
    }
    return useful[0] ?? newest;
  }

  /**
   * Whether the `breakDeadlock` log command would break this deadlock in the way that the search intends. The command
   * verifies the deadlock again, and at cluster level 2 less exactly than the search does.
   */
  *#isBreakable(target: LockRequest, waits: readonly LockRequest[]): Steps<boolean> {
    if (waits.length > MAX_WAITS) return false;
    let weight = 0;
    for (const wait of waits) weight += partsOf(wait).length + (wait.extra?.holding.length ?? 0);
    if (this.#isSliceOver(weight)) yield;
    if (weight > MAX_CHECK_STEPS || !waits.every((wait) => this.#mayBeStuck(wait))) return false;
    const verdict = verdictOn(this.#state, new Set([target, ...waits]));
    return this.#isOrdered ? verdict?.type === 'grant' && canBeServed(target) : verdict?.type === 'refuse';
  }
}
