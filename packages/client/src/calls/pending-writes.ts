/** A canonical name, or several. */
export type WireNames = string | readonly string[];

/** Returns true while a call must not be sent. */
export type Barrier = () => boolean;

/**
 * Unacknowledged writes that later calls must observe: the releases that `withLock` did not wait for (`awaitRelease:
 * false`), or the commands of the Redis adapter. Sending them first is not enough: a read bypasses the log, and a write
 * that is retried takes effect later.
 */
export class PendingWrites {
  /** The names of each pending write, by ascending number. */
  readonly #pending = new Map<number, WireNames>();
  readonly #countByName = new Map<string, number>();
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#pending.size === 0;
  }

  /** Returns the number to pass to `settled`. */
  add(names: WireNames): number {
    this.#pending.set(++this.#lastNumber, names);
    this.#count(names, 1);
    return this.#lastNumber;
  }

  /** Called when the write has a final response, or its session is over. */
  settled(number: number): void {
    const names = this.#pending.get(number);
    if (names === undefined) return;
    this.#pending.delete(number);
    this.#count(names, -1);
  }

  /**
   * Returns a function that is true until all writes that are pending now have settled. Returns undefined if none is
   * pending, or if `names` is given and none of them is being written.
   */
  barrier(names?: WireNames): Barrier | undefined {
    if (this.#pending.size === 0) return undefined;
    if (names !== undefined && ![names].flat().some((name) => this.#countByName.has(name))) return undefined;
    const last = this.#lastNumber;
    return () => (this.#pending.keys().next().value ?? Number.POSITIVE_INFINITY) <= last;
  }

  #count(names: WireNames, change: 1 | -1): void {
    if (typeof names !== 'string') {
      for (const name of names) this.#count(name, change);
      return;
    }
    const count = (this.#countByName.get(names) ?? 0) + change;
    if (count === 0) this.#countByName.delete(names);
    else this.#countByName.set(names, count);
  }
}
