import { DeadlineHeap, type HeapEntry } from '@lockd/client/node';

/** `cleanUp` does nothing until more than this many deadlines in the heap have been cancelled. */
const ENDED_KEPT = 1000;
/** Entries that one call of `cleanUp` checks. This takes up to about 10 ms. */
const CHECKED_AT_ONCE = 20_000;

/**
 * Deadlines in the order of `dueMs`. The leader keeps no reference from a grant to its deadline, so cancelled deadlines
 * stay in the heap until `cleanUp`.
 */
export class DeadlineQueue<Entry extends HeapEntry> {
  #entries = new DeadlineHeap<Entry>();
  /** A second heap, of the entries that `cleanUp` has yet to check. */
  #unchecked = new DeadlineHeap<Entry>();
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
    return this.#entries.size + this.#unchecked.size;
  }

  get first(): Entry | undefined {
    return this.#earlier.first;
  }

  add(entry: Entry): void {
    this.#changes.count++;
    this.#entries.add(entry, entry.dueMs);
  }

  takeFirst(): Entry | undefined {
    this.#changes.count++;
    return this.#earlier.takeDue(Number.POSITIVE_INFINITY);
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
    if (this.#unchecked.size === 0) {
      if (this.#endedCount <= ENDED_KEPT || this.#endedCount * 2 <= this.#entries.size) return;
      this.#endedCount = 0;
      this.#unchecked = this.#entries;
      this.#entries = new DeadlineHeap();
    }
    this.#changes.count++;
    for (const entry of this.#unchecked.takeAny(CHECKED_AT_ONCE)) if (isKept(entry)) this.add(entry);
  }

  clear(): void {
    this.#changes.count++;
    this.#entries = new DeadlineHeap();
    this.#unchecked = new DeadlineHeap();
    this.#endedCount = 0;
  }

  /** Whichever of `#entries` and `#unchecked` has the entry that is due first. */
  get #earlier(): DeadlineHeap<Entry> {
    const { first } = this.#unchecked;
    const checkedMs = this.#entries.first?.dueMs ?? Number.POSITIVE_INFINITY;
    return first !== undefined && first.dueMs <= checkedMs ? this.#unchecked : this.#entries;
  }
}
