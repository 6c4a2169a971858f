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

  /** Like `values`, with the keys. */
  entries(): IterableIterator<[Key, Value]> {
    return this.#map.entries();
  }
}

/** A `Set` for objects that come and go at a high rate. It iterates like `ChurnMap.values`. */
export class ChurnSet<Value extends object> {
  readonly #values = new ChurnMap<Value, Value>();

  get size(): number {
    return this.#values.size;
  }

  has(value: Value): boolean {
    return this.#values.get(value) !== undefined;
  }

  add(value: Value): void {
    this.#values.set(value, value);
  }

  delete(value: Value): boolean {
    return this.#values.delete(value);
  }

  clear(): void {
    this.#values.clear();
  }

  [Symbol.iterator](): IterableIterator<Value> {
    return this.#values.values();
  }
}
