import { Deferred } from '../../errors/deferred.ts';

/**
 * A place in a `GroupQueue`, which resolves when its call may ask. A Set would keep the cancelled places for as long as
 * an iterator stands before them.
 */
export class Place extends Deferred<void> {
  earlier: Place | undefined;
  later: Place | undefined;
  isWaiting = true;
}

/**
 * The calls of one group of a limiter, on one client. Only a few of them ask the cluster at a time. So its queue stays
 * short, and groups take turns there.
 */
export class GroupQueue {
  /** The number of calls that may not ask yet. */
  backlog = 0;
  #first: Place | undefined;
  #last: Place | undefined;
  #askingCount = 0;
  #maxAsking = 1;

  get isIdle(): boolean {
    return this.#askingCount === 0;
  }

  /** Returns undefined if the call may ask at once. A call must `leave` once it has been allowed to ask. */
  enter(mayOvertake: boolean): Place | undefined {
    if (mayOvertake || this.#askingCount < this.#maxAsking) {
      this.#askingCount += 1;
      return undefined;
    }
    const place = new Place();
    place.earlier = this.#last;
    if (this.#last === undefined) this.#first = place;
    else this.#last.later = place;
    this.#last = place;
    this.backlog += 1;
    return place;
  }

  /** Rejects the call of this place, if it is still waiting. */
  cancel(place: Place, reason: unknown): void {
    if (!place.isWaiting) return;
    this.#remove(place);
    place.fail(reason);
  }

  /** While permits are free, up to `mostAsking` calls ask at once, so that the time of a commit does not limit them. */
  leave(wasQueued: boolean, mostAsking: number): void {
    this.#maxAsking = wasQueued ? Math.ceil(this.#maxAsking / 2) : Math.min(this.#maxAsking + 1, mostAsking);
    this.#askingCount -= 1;
    while (this.#askingCount < this.#maxAsking && this.#first !== undefined) {
      const place = this.#first;
      this.#remove(place);
      this.#askingCount += 1;
      place.resolve();
    }
  }

  #remove(place: Place): void {
    const { earlier, later } = place;
    if (earlier === undefined) this.#first = later;
    else earlier.later = later;
    if (later === undefined) this.#last = earlier;
    else later.earlier = earlier;
    place.earlier = place.later = undefined;
    place.isWaiting = false;
    this.backlog -= 1;
  }
}
