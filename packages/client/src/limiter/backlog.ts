import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { DeadlineHeap, type HeapEntry } from '../time/deadline-heap.ts';

/** The units of virtual time that a `load` of 1 takes. `Backlog` orders the groups by virtual time. */
const VIRTUAL_TIME_PER_LOAD = 10_000;
/**
 * Breaks ties between groups with the same virtual finish time. `arrivals / TIE_BREAKERS` is added to each finish time,
 * so that the call which was scheduled first is admitted first.
 */
const TIE_BREAKERS = 2 ** 20;
/**
 * The backlog stops admitting calls when the admitted calls have this total `load`. The value is just below 1, to allow
 * for floating-point errors in the sum.
 */
const FULL_LOAD = 0.999;

/** The figures that decide whether the backlog has room for a call. */
export interface Demand {
  /** The limiter's `concurrency`, which also bounds the number of admitted calls. */
  readonly concurrency: number;
  /** The call's estimate divided by the rate's `maxRequestedCost`. With several rates, the largest quotient counts. */
  readonly load: number;
}

/**
 * One call in the backlog. The entry's promise resolves when the call is admitted. The entries of a group form a linked
 * list, so that the entry of an aborted call can be removed at once.
 */
export class BacklogEntry extends Deferred<void> {
  readonly groupName: string;
  /** Returns the call's current `Demand`. `setLimits` can change the demand while the call waits. */
  readonly demand: () => Demand;
  previous: BacklogEntry | undefined;
  next: BacklogEntry | undefined;
  /** The demand with which the call was admitted. Undefined until then. */
  admitted: Demand | undefined;
  /** When the call was made, on the monotonic clock. `older` and `newer` link the calls of all groups in this order. */
  readonly madeMs: number;
  older: BacklogEntry | undefined;
  newer: BacklogEntry | undefined;

  constructor(groupName: string, demand: () => Demand, madeMs: number) {
    super();
    countAsHandled(this.promise);
    this.groupName = groupName;
    this.demand = demand;
    this.madeMs = madeMs;
  }
}

/** The calls of one group that are not admitted yet, in their order of arrival. */
class Group implements HeapEntry {
  /**
   * The virtual finish time of the group's first call. `DeadlineHeap` requires the name `dueMs`, but the unit is not
   * milliseconds.
   */
  dueMs = 0;
  heapIndex = -1;
  size = 0;
  first: BacklogEntry | undefined;
  #last: BacklogEntry | undefined;

  add(entry: BacklogEntry): void {
    entry.previous = this.#last;
    if (this.#last === undefined) this.first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.size += 1;
  }

  remove(entry: BacklogEntry): void {
    const { previous, next } = entry;
    if (previous === undefined) this.first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    entry.previous = entry.next = undefined;
    this.size -= 1;
  }
}

/**
 * The waiting calls of one local queue. The backlog admits only a few calls at a time. Only an admitted call sends
 * requests to the cluster.
 *
 * Calls are admitted by fair queuing, so each waiting group gets an equal share of the admitted `load`. The backlog has
 * a counter, the virtual time. When a call reaches the front of its group, it gets a virtual finish time: the current
 * virtual time plus the call's `load`. The call with the earliest finish time is admitted next, and the virtual time
 * advances to that call's finish time.
 */
export class Backlog {
  /** The number of calls that are in the backlog, including admitted calls that have not left yet. */
  size = 0;
  /** The call that has been in the backlog longest. */
  oldest: BacklogEntry | undefined;
  #newest: BacklogEntry | undefined;
  readonly #groups = new Map<string, Group>();
  readonly #byFinishTime = new DeadlineHeap<Group>();
  #virtualTime = 0;
  #arrivals = 0;
  #admittedCount = 0;
  #admittedLoad = 0;
  /**
   * The most calls that may be admitted at once. The limit grows while concurrency permits are free, so that commit
   * latency does not cap the throughput. The limit shrinks while calls queue for permits, so that a new group finds few
   * calls ahead of it in the cluster's queue.
   */
  #maxAdmitted = Number.POSITIVE_INFINITY;

  /** Returns the number of the group's calls that are not admitted yet. */
  sizeOf(groupName: string): number {
    return this.#groups.get(groupName)?.size ?? 0;
  }

  /** Adds a call, and returns whether it is admitted at once. In either case, the call must `leave` later. */
  enter(entry: BacklogEntry, skipsBacklog: boolean): boolean {
    this.size += 1;
    entry.older = this.#newest;
    if (this.#newest === undefined) this.oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    if (skipsBacklog || (this.#groups.size === 0 && this.#hasRoomFor(entry))) {
      this.#admit(entry);
      return true;
    }
    const group = this.#groups.get(entry.groupName) ?? new Group();
    this.#groups.set(entry.groupName, group);
    group.add(entry);
    if (group.size === 1) this.#schedule(group, entry);
    return false;
  }

  /**
   * Removes a call that has started or failed. `wasQueued` is true if the cluster queued the call for a concurrency
   * permit.
   */
  leave(entry: BacklogEntry, wasQueued: boolean): void {
    const { admitted, older, newer } = entry;
    this.size -= 1;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    entry.older = entry.newer = undefined;
    if (admitted === undefined) this.#unlink(entry);
    else {
      const most = Math.min(this.#maxAdmitted, admitted.concurrency);
      this.#maxAdmitted = wasQueued ? Math.ceil(most / 2) : most + 1;
      this.#admittedCount -= 1;
      this.#admittedLoad = this.#admittedCount === 0 ? 0 : this.#admittedLoad - admitted.load;
    }
    this.admitNext();
  }

  /** Admits calls in the order of their virtual finish times, for as long as there is room. */
  admitNext(): void {
    for (let group = this.#byFinishTime.first; group !== undefined; group = this.#byFinishTime.first) {
      const entry = group.first as BacklogEntry;
      if (!this.#hasRoomFor(entry)) return;
      this.#virtualTime = Math.floor(group.dueMs);
      this.#unlink(entry);
      if (group.first !== undefined) this.#schedule(group, group.first);
      this.#admit(entry);
    }
  }

  #schedule(group: Group, first: BacklogEntry): void {
    const duration = Math.max(1, Math.round(first.demand().load * VIRTUAL_TIME_PER_LOAD));
    this.#byFinishTime.add(group, this.#virtualTime + duration + (this.#arrivals++ % TIE_BREAKERS) / TIE_BREAKERS);
  }

  #unlink(entry: BacklogEntry): void {
    const group = this.#groups.get(entry.groupName) as Group;
    group.remove(entry);
    if (group.size > 0) return;
    this.#byFinishTime.remove(group);
    this.#groups.delete(entry.groupName);
  }

  #hasRoomFor(entry: BacklogEntry): boolean {
    return (
      this.#admittedLoad < FULL_LOAD && this.#admittedCount < Math.min(this.#maxAdmitted, entry.demand().concurrency)
    );
  }

  #admit(entry: BacklogEntry): void {
    entry.admitted = entry.demand();
    this.#admittedCount += 1;
    this.#admittedLoad += entry.admitted.load;
    entry.resolve();
  }
}
