import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { DeadlineHeap, type HeapEntry } from '../time/deadline-heap.ts';

/** Converts a call's `load` into the integer units of virtual time, by which `Backlog` orders the groups. */
const VIRTUAL_TIME_PER_LOAD = 10_000;
/**
 * Orders groups that have the same virtual finish time. Each group's time gets the fraction `arrivals / TIE_BREAKERS`
 * added, so that the group which arrived first is admitted first.
 */
const TIE_BREAKERS = 2 ** 20;
/**
 * The backlog stops admitting calls when the `load` of the admitted ones adds up to this. It stands for 1, with a
 * tolerance for floating-point errors in the sum.
 */
const FULL_LOAD = 0.999;

/** What the backlog must know about a call to admit it. */
export interface Demand {
  /** The limiter's `concurrency`, which also bounds the number of admitted calls. */
  readonly concurrency: number;
  /**
   * The call's estimate as a fraction of the rate's `maxRequestedCost`, for the rate where that fraction is largest.
   */
  readonly load: number;
}

/**
 * One call in the backlog. Its promise resolves when the call is admitted. The entries of a group form a linked list,
 * so that a cancelled entry is removed, and its memory freed, at once.
 */
export class BacklogEntry extends Deferred<void> {
  readonly groupName: string;
  /** Returns the call's present demand, which `setLimits` can change while the call waits. */
  readonly demand: () => Demand;
  previous: BacklogEntry | undefined;
  next: BacklogEntry | undefined;
  /** The demand with which the call was admitted. Undefined until then. */
  admitted: Demand | undefined;
  /** When the call was made, on the monotonic clock, and the calls of any group that were made before and after it. */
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
  /** The virtual finish time of the group's first call. It is not in milliseconds: `DeadlineHeap` dictates the name. */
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
 * Calls of one limiter that wait in this process. The backlog admits only a few of them at a time, and only an admitted
 * call sends requests to the cluster.
 *
 * The order is that of fair queuing. The first call of each group has a virtual finish time: the backlog's virtual time
 * when the call became first, plus the call's load. The call with the earliest finish time is admitted next, and the
 * virtual time advances to that finish time. So all waiting groups are admitted the same load.
 */
export class Backlog {
  /** The number of calls that have entered and not left, whether they are admitted or not. */
  size = 0;
  /** The first of those calls. */
  oldest: BacklogEntry | undefined;
  #newest: BacklogEntry | undefined;
  readonly #groups = new Map<string, Group>();
  readonly #byFinishTime = new DeadlineHeap<Group>();
  #virtualTime = 0;
  #arrivals = 0;
  #admittedCount = 0;
  #admittedLoad = 0;
  /**
   * The most calls that may be admitted at once. It grows while concurrency permits are free, so that the time of a
   * commit does not limit the throughput. It shrinks while they are not, so that a new group finds few calls ahead of
   * it in the cluster's queue.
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
   * Removes a call that has started or failed. `wasQueued` is true if the cluster queued it for a concurrency permit.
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
