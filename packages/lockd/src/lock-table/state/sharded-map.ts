const SHARDS = 256;
/** Up to this many entries are in one Map. More are spread over the shards. */
const FEW = 4096;
/** Few entries are copied to a new Map after this many deletions, plus four for each entry. */
const MIN_DELETIONS = 4096;
/** 2^32 divided by the golden ratio. The highest bits of a product with it depend on all bits of the other factor. */
const SPREAD = 0x9e3779b1;

/**
 * A Map for millions of entries. One such Map blocks the thread for 50 ms and more when it grows or compacts its
 * deleted entries, so this class uses many small Maps. Few entries share one Map, because small Maps that are often
 * empty shrink and grow each time.
 *
 * A Map in the old generation keeps deleted entries alive until the next full garbage collection (see the SDK's
 * `ChurnMap`). So few entries regularly move to a new Map, also from the shards.
 */
export class ShardedMap<Key extends string | number, Value> {
  /** The single Map. Undefined while the entries are spread over shards. */
  #few: Map<Key, Value> | undefined = new Map();
  #shards: Map<Key, Value>[] = [];
  #size = 0;
  #deletions = 0;

  get size(): number {
    return this.#size;
  }

  get(key: Key): Value | undefined {
    return this.#mapOf(key).get(key);
  }

  has(key: Key): boolean {
    return this.#mapOf(key).has(key);
  }

  set(key: Key, value: Value): void {
    if (this.#few !== undefined && this.#size >= FEW) this.#spread(this.#few);
    const map = this.#mapOf(key);
    const before = map.size;
    this.#size += map.set(key, value).size - before;
  }

  delete(key: Key): boolean {
    if (!this.#mapOf(key).delete(key)) return false;
    if (--this.#size < FEW && ++this.#deletions >= MIN_DELETIONS + 4 * this.#size) this.#gather();
    return true;
  }

  /**
   * Yields the values in no particular order. The map may change meanwhile: entries that are there all the time are
   * visited. Entries that were added, or even deleted or replaced, may be visited.
   */
  *values(): Generator<Value, void, void> {
    for (const map of this.maps()) yield* map.values();
  }

  /**
   * Returns the underlying Maps, for callers that need faster iteration than `values` offers. The Maps may change
   * during the iteration, as described at `values`. The array of shards stays the same while they are in use.
   */
  maps(): readonly ReadonlyMap<Key, Value>[] {
    return this.#few === undefined ? this.#shards : [this.#few];
  }

  #spread(few: Map<Key, Value>): void {
    // Do not clear the old Map: an iterator may still be reading it.
    this.#few = undefined;
    for (let shard = 0; shard < SHARDS; shard++) this.#shards.push(new Map());
    for (const [key, value] of few) this.#mapOf(key).set(key, value);
  }

  #gather(): void {
    const few = new Map<Key, Value>();
    for (const map of this.maps()) for (const [key, value] of map) few.set(key, value);
    this.#few = few;
    // Do not clear the old shards either.
    this.#shards = [];
    this.#deletions = 0;
  }

  #mapOf(key: Key): Map<Key, Value> {
    return this.#few ?? (this.#shards[this.shardOf(key)] as Map<Key, Value>);
  }

  /** Position in `maps()` of the Map for this key. */
  shardOf(key: Key): number {
    if (this.#few !== undefined) return 0;
    const hash = typeof key === 'number' ? key : hashOf(key);
    const share = (Math.imul(hash, SPREAD) >>> 8) / 2 ** 24;
    // Make the shards unequal, with twice as many keys in the last as in the first. Equal shards would all resize at
    // almost the same time.
    return Math.floor((SHARDS * share * (4 - share)) / 3);
  }
}

/** Reads every character, because names often share both their start and their end. */
function hashOf(text: string): number {
  let hash = 0;
  for (let position = 0; position < text.length; position++)
    hash = (Math.imul(hash, 31) + text.charCodeAt(position)) | 0;
  return hash;
}
