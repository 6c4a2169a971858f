/** Counts the permits held on a semaphore, grouped by the limit that each request specified. */
export class LimitTally {
  readonly #counts: Map<number, number> = new Map();
  /** The keys of `#counts`, descending. */
  #limits: number[] = [];

  /** Taken permits, of all limits together. */
  taken = 0;

  /** The smallest limit among the held permits, or Infinity if none is held. */
  get smallest(): number {
    return this.#limits.at(-1) ?? Number.POSITIVE_INFINITY;
  }

  /** The largest limit among the held permits, or 0 if none is held. */
  get largest(): number {
    return this.#limits[0] ?? 0;
  }

  add(limit: number, count: number): void {
    this.taken += count;
    const before = this.#counts.get(limit);
    this.#counts.set(limit, (before ?? 0) + count);
    if (before !== undefined) return;
    // A first `splice` would allocate room for 17 limits, and most semaphores have one.
    if (this.#limits.length === 0) this.#limits = [limit];
    else this.#limits.splice(this.#placeOf(limit), 0, limit);
  }

  remove(limit: number, count: number): void {
    this.taken -= count;
    const left = (this.#counts.get(limit) ?? 0) - count;
    if (left > 0) {
      this.#counts.set(limit, left);
      return;
    }
    if (this.#counts.delete(limit)) this.#limits.splice(this.#placeOf(limit), 1);
  }

  /** Sets the semaphore limit of every held permit to `limit`. */
  replaceAll(limit: number): void {
    if (this.taken === 0) return;
    this.#counts.clear();
    this.#counts.set(limit, this.taken);
    this.#limits = [limit];
  }

  /**
   * Returns the position of `limit` in the descending list `#limits`, which is the number of larger limits in the list.
   */
  #placeOf(limit: number): number {
    let low = 0;
    let high = this.#limits.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#limits[middle] as number) > limit) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
