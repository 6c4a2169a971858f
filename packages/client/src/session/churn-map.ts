const MIN_DELETIONS = 4096;

/**
 * A `Map` for entries that come and go at a high rate.
 *
 * V8 links each outgrown table of a `Map` to its successor. Once one table is in the old generation, that chain keeps
 * every later table and its entries alive until the next full garbage collection. Copying the entries to a new `Map`
 * ends the chain, which makes scavenges several times cheaper.
 */
export class ChurnMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  /** Returns whether there was an entry. Takes amortized constant time. */
  delete(key: Key): boolean {
    if (!this.#map.delete(key)) return false;
    if (++this.#deletions >= MIN_DELETIONS + 4 * this.#map.size) {
      this.#map = new Map(this.#map);
      this.#deletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#map = new Map();
  }

  /** Returns the values in insertion order. The iterator may miss changes that are made while it is in use. */
  values(): IterableIterator<Value> {
    return this.#map.values();
  }
}
