import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { DeadlineHeap, type HeapEntry } from '../time/deadline-heap.ts';

/** A call with a `load` of 1 moves its group back by so many turns. */
const TURNS_PER_LOAD = 10_000;
/** The fraction of a turn keeps groups with the same turn in their order of arrival. */
const FRACTIONS = 2 ** 20;
/** A sum of loads has rounding errors. */
const FULL_LOAD = 0.999;

/** What a call needs. `setLimits` can change it while the call waits. */
export interface Demand {
  readonly concurrency: number;
  /** Its share of what one client may ask of the rates at once. */
  readonly load: number;
}

/**
 * The place of a call, which resolves when it may ask the cluster. The places of a group are linked, because a Set would
 * keep the cancelled ones for as long as an iterator stands before them.
 */
export class Place extends Deferred<void> {
  readonly groupName: string;
  readonly demand: () => Demand;
  earlier: Place | undefined;
  later: Place | undefined;
  /** Set once the call may ask. */
  admitted: Demand | undefined;

  constructor(groupName: string, demand: () => Demand) {
    super();
    countAsHandled(this.promise);
    this.groupName = groupName;
    this.demand = demand;
  }
}

/** The calls of one group that may not ask yet. `dueMs` is the turn of the first. */
class Group implements HeapEntry {
  dueMs = 0;
  heapIndex = -1;
  size = 0;
  first: Place | undefined;
  #last: Place | undefined;

  add(place: Place): void {
    place.earlier = this.#last;
    if (this.#last === undefined) this.first = place;
    else this.#last.later = place;
    this.#last = place;
    this.size += 1;
  }

  remove(place: Place): void {
    const { earlier, later } = place;
    if (earlier === undefined) this.first = later;
    else earlier.later = later;
    if (later === undefined) this.#last = earlier;
    else later.earlier = earlier;
    place.earlier = place.later = undefined;
    this.size -= 1;
  }
}

/**
 * The calls of one limiter that wait on one client. Only a few ask the cluster at a time, however many groups there are.
 * The groups take turns, in proportion to the costs of their calls.
 */
export class Backlog {
  /** The number of calls, including those that ask. */
  size = 0;
  readonly #groups = new Map<string, Group>();
  readonly #turns = new DeadlineHeap<Group>();
  #turn = 0;
  #arrivals = 0;
  #askingCount = 0;
  #askingLoad = 0;
  #maxAsking = Number.POSITIVE_INFINITY;

  /** The number of the group's calls that may not ask yet. */
  sizeOf(groupName: string): number {
    return this.#groups.get(groupName)?.size ?? 0;
  }

  /** Returns whether the call may ask at once. It must `leave` in any case. */
  enter(place: Place, mayOvertake: boolean): boolean {
    this.size += 1;
    if (mayOvertake || (this.#groups.size === 0 && this.#hasRoomFor(place))) {
      this.#admit(place);
      return true;
    }
    const group = this.#groups.get(place.groupName) ?? new Group();
    this.#groups.set(place.groupName, group);
    group.add(place);
    if (group.size === 1) this.#giveTurn(group, place);
    return false;
  }

  /**
   * `wasQueued` means that the call had to wait for a permit. While permits are free, many calls ask at once, so that the
   * time of a commit does not limit them. Otherwise few do, so that a new group soon has its turn.
   */
  leave(place: Place, wasQueued: boolean): void {
    const { admitted } = place;
    this.size -= 1;
    if (admitted === undefined) this.#unlink(place);
    else {
      const most = Math.min(this.#maxAsking, admitted.concurrency);
      this.#maxAsking = wasQueued ? Math.ceil(most / 2) : most + 1;
      this.#askingCount -= 1;
      this.#askingLoad = this.#askingCount === 0 ? 0 : this.#askingLoad - admitted.load;
    }
    this.admitNext();
  }

  admitNext(): void {
    for (let group = this.#turns.first; group !== undefined; group = this.#turns.first) {
      const place = group.first as Place;
      if (!this.#hasRoomFor(place)) return;
      this.#turn = Math.floor(group.dueMs);
      this.#unlink(place);
      if (group.first !== undefined) this.#giveTurn(group, group.first);
      this.#admit(place);
    }
  }

  #giveTurn(group: Group, first: Place): void {
    const turns = Math.max(1, Math.round(first.demand().load * TURNS_PER_LOAD));
    this.#turns.add(group, this.#turn + turns + (this.#arrivals++ % FRACTIONS) / FRACTIONS);
  }

  #unlink(place: Place): void {
    const group = this.#groups.get(place.groupName) as Group;
    group.remove(place);
    if (group.size > 0) return;
    this.#turns.remove(group);
    this.#groups.delete(place.groupName);
  }

  #hasRoomFor(place: Place): boolean {
    return this.#askingLoad < FULL_LOAD && this.#askingCount < Math.min(this.#maxAsking, place.demand().concurrency);
  }

  #admit(place: Place): void {
    place.admitted = place.demand();
    this.#askingCount += 1;
    this.#askingLoad += place.admitted.load;
    place.resolve();
  }
}
