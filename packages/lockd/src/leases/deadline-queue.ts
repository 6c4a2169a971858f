/** An entry of a heap, which orders its entries by `dueMs`. */
export interface Timed {
  readonly dueMs: number;
}

/** `cleanUp` does nothing until more than this many deadlines in the heap have been cancelled. */
const ENDED_KEPT = 1000;
/** Entries that one call of `cleanUp` checks. This takes up to about 10 ms. */
const CHECKED_AT_ONCE = 20_000;

/**
 * Binary min-heap of deadlines by `dueMs`. Adding an entry and taking the first entry are O(log n). Cancelled deadlines
 * stay in the heap until `cleanUp`.
 */
export class DeadlineHeap<Entry extends Timed> {
  #entries: Entry[] = [];
  /** A second heap, of the entries that `cleanUp` has yet to check. */
  #unchecked: Entry[] = [];
  /** Estimated number of cancelled deadlines that are still in the heap. */
  #endedCount = 0;
  readonly #changes: { count: number };

  /**
   * Each change of the heap raises `changes.count`, so that the owner of several heaps can cache what it derives from
   * them.
   */
  constructor(changes: { count: number } = { count: 0 }) {
    this.#changes = changes;
  }

  get size(): number {
    return this.#entries.length + this.#unchecked.length;
  }

  get first(): Entry | undefined {
    return this.#unchecked.length === 0 ? this.#entries[0] : this.#earlier[0];
  }

  add(entry: Entry): void {
    this.#changes.count++;
    this.#entries.push(entry);
    siftUp(this.#entries);
  }

  takeFirst(): Entry | undefined {
    this.#changes.count++;
    const entries = this.#earlier;
    const first = entries[0];
    const last = entries.pop();
    if (last !== undefined && entries.length > 0) {
      entries[0] = last;
      siftDown(entries);
    }
    return first;
  }

  /** Records that one of the entries has ended early. */
  noteEnded(): void {
    this.#changes.count++;
    this.#endedCount++;
  }

  /**
   * Drops the entries for which `isKept` returns false, once more than half of the deadlines may be cancelled. A large
   * heap takes several calls.
   */
  cleanUp(isKept: (entry: Entry) => boolean): void {
    if (this.#unchecked.length === 0) {
      if (this.#endedCount <= ENDED_KEPT || this.#endedCount * 2 <= this.#entries.length) return;
      this.#endedCount = 0;
      this.#unchecked = this.#entries;
      this.#entries = [];
    }
    this.#changes.count++;
    // Removing entries from the end of the array keeps the heap property.
    for (const entry of this.#unchecked.splice(-CHECKED_AT_ONCE)) if (isKept(entry)) this.add(entry);
  }

  clear(): void {
    this.#changes.count++;
    this.#entries = [];
    this.#unchecked = [];
    this.#endedCount = 0;
  }

  /** Whichever of `#entries` and `#unchecked` has the entry that is due first. */
  get #earlier(): Entry[] {
    if (this.#unchecked.length === 0) return this.#entries;
    const checkedMs = this.#entries[0]?.dueMs ?? Number.POSITIVE_INFINITY;
    return (this.#unchecked[0] as Entry).dueMs <= checkedMs ? this.#unchecked : this.#entries;
  }
}

/** Moves the last entry up until the heap property holds. */
function siftUp(entries: Timed[]): void {
  let position = entries.length - 1;
  const entry = entries[position] as Timed;
  while (position > 0) {
    const above = (position - 1) >> 1;
    const parent = entries[above] as Timed;
    if (parent.dueMs <= entry.dueMs) break;
    entries[position] = parent;
    position = above;
  }
  entries[position] = entry;
}

/** Moves the root entry down until the heap property holds. */
function siftDown(entries: Timed[]): void {
  let position = 0;
  const entry = entries[position] as Timed;
  for (;;) {
    let below = 2 * position + 1;
    if (below >= entries.length) break;
    if (below + 1 < entries.length && (entries[below + 1] as Timed).dueMs < (entries[below] as Timed).dueMs) below++;
    const child = entries[below] as Timed;
    if (child.dueMs >= entry.dueMs) break;
    entries[position] = child;
    position = below;
  }
  entries[position] = entry;
}
