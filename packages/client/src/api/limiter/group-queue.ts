import { Deferred } from '../../errors/deferred.ts';

/**
 * The calls of one group of a limiter, on one client. Only a few of them ask the cluster at a time. So its queue stays
 * short, and groups take turns there.
 */
export class GroupQueue {
  readonly #waiting = new Set<Deferred<void>>();
  /** A new iterator would have to skip all deleted entries, which V8 keeps in a Set for a while. */
  readonly #oldest = this.#waiting.values();
  #askingCount = 0;
  #maxAsking = 1;

  /** The number of calls that wait for their turn to ask. */
  get backlog(): number {
    return this.#waiting.size;
  }

  get isIdle(): boolean {
    return this.#askingCount === 0;
  }

  /** Returns undefined if the call may ask at once. A call must `leave` once its turn has come. */
  enter(mayOvertake: boolean): Deferred<void> | undefined {
    if (mayOvertake || this.#askingCount < this.#maxAsking) {
      this.#askingCount += 1;
      return undefined;
    }
    const turn = new Deferred<void>();
    this.#waiting.add(turn);
    return turn;
  }

  /** Rejects a turn that has not come yet. */
  cancel(turn: Deferred<void>, reason: unknown): void {
    if (this.#waiting.delete(turn)) turn.fail(reason);
  }

  /** While permits are free, up to `mostAsking` calls ask at once, so that the time of a commit does not limit them. */
  leave(wasQueued: boolean, mostAsking: number): void {
    this.#maxAsking = wasQueued ? Math.ceil(this.#maxAsking / 2) : Math.min(this.#maxAsking + 1, mostAsking);
    this.#askingCount -= 1;
    while (this.#askingCount < this.#maxAsking && this.#waiting.size > 0) {
      const turn = this.#oldest.next().value as Deferred<void>;
      this.#waiting.delete(turn);
      this.#askingCount += 1;
      turn.resolve();
    }
  }
}
