import { Deferred } from '../../errors/deferred.ts';

/** A place in a `GroupQueue`. A Set would keep the cancelled places for as long as an iterator stands before them. */
export class Turn extends Deferred<void> {
  earlier: Turn | undefined;
  later: Turn | undefined;
  isWaiting = true;
}

/**
 * The calls of one group of a limiter, on one client. Only a few of them ask the cluster at a time. So its queue stays
 * short, and groups take turns there.
 */
export class GroupQueue {
  /** The number of calls that wait for their turn to ask. */
  backlog = 0;
  #first: Turn | undefined;
  #last: Turn | undefined;
  #askingCount = 0;
  #maxAsking = 1;

  get isIdle(): boolean {
    return this.#askingCount === 0;
  }

  /** Returns undefined if the call may ask at once. A call must `leave` once its turn has come. */
  enter(mayOvertake: boolean): Turn | undefined {
    if (mayOvertake || this.#askingCount < this.#maxAsking) {
      this.#askingCount += 1;
      return undefined;
    }
    const turn = new Turn();
    turn.earlier = this.#last;
    if (this.#last === undefined) this.#first = turn;
    else this.#last.later = turn;
    this.#last = turn;
    this.backlog += 1;
    return turn;
  }

  /** Rejects a turn that has not come yet. */
  cancel(turn: Turn, reason: unknown): void {
    if (!turn.isWaiting) return;
    this.#remove(turn);
    turn.fail(reason);
  }

  /** While permits are free, up to `mostAsking` calls ask at once, so that the time of a commit does not limit them. */
  leave(wasQueued: boolean, mostAsking: number): void {
    this.#maxAsking = wasQueued ? Math.ceil(this.#maxAsking / 2) : Math.min(this.#maxAsking + 1, mostAsking);
    this.#askingCount -= 1;
    while (this.#askingCount < this.#maxAsking && this.#first !== undefined) {
      const turn = this.#first;
      this.#remove(turn);
      this.#askingCount += 1;
      turn.resolve();
    }
  }

  #remove(turn: Turn): void {
    const { earlier, later } = turn;
    if (earlier === undefined) this.#first = later;
    else earlier.later = later;
    if (later === undefined) this.#last = earlier;
    else later.earlier = earlier;
    turn.earlier = turn.later = undefined;
    turn.isWaiting = false;
    this.backlog -= 1;
  }
}
