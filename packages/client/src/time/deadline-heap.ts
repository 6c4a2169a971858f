import type { Instant } from './clock.ts';

/** An entry of a `DeadlineHeap`. It is in at most one heap. */
export interface HeapEntry {
  /** When the deadline is due, on the monotonic clock. Must not change while the deadline is in a heap. */
  dueMs: number;
  /** The entry's index in its heap, or -1 if it is in none. The heap maintains it. */
  heapIndex: number;
}

/** A callback that runs at `dueMs`, unless it is removed first. */
export interface Deadline extends HeapEntry {
  /** Called when the deadline is due. It has been removed from the heap, and may add itself again. */
  onDue(now: Instant): void;
}

/** A deadline that just calls a function. It is used for timeouts and delays, not for the expiry of leases. */
export class Alarm implements Deadline {
  dueMs = 0;
  heapIndex = -1;
  readonly #callback: (now: Instant) => void;

  constructor(callback: (now: Instant) => void) {
    this.#callback = callback;
  }

  onDue(now: Instant): void {
    this.#callback(now);
  }
}

/** A binary min-heap of deadlines. Each element stores its index, so that removing one is as cheap as adding it. */
export class DeadlineHeap<Entry extends HeapEntry = Deadline> {
  readonly #items: Entry[] = [];

  get size(): number {
    return this.#items.length;
  }

  /** The earliest deadline, or undefined. */
  get first(): Entry | undefined {
    return this.#items[0];
  }

  add(item: Entry, dueMs: number): void {
    this.remove(item);
    item.dueMs = dueMs;
    this.#items.push(item);
    this.#up(item, this.#items.length - 1);
  }

  /** Removes `item`. Does nothing if it is not in this heap. */
  remove(item: Entry): void {
    const index = item.heapIndex;
    if (index < 0 || this.#items[index] !== item) return;
    item.heapIndex = -1;
    const last = this.#items.pop();
    if (last === undefined || last === item) return;
    // Reading outside an array is slow, so this and `#down` check the index first.
    if (index > 0 && (this.#items[(index - 1) >> 1] as Entry).dueMs > last.dueMs) this.#up(last, index);
    else this.#down(last, index);
  }

  /** Removes and returns the earliest deadline that is due. */
  takeDue(nowMs: number): Entry | undefined {
    const first = this.#items[0];
    if (first === undefined || first.dueMs > nowMs) return undefined;
    this.remove(first);
    return first;
  }

  /** Removes and returns up to `count` deadlines, in no order. */
  takeAny(count: number): Entry[] {
    // Removing entries from the end of the array keeps the heap property.
    const items = this.#items.splice(Math.max(0, this.#items.length - count));
    for (const item of items) item.heapIndex = -1;
    return items;
  }

  #up(item: Entry, from: number): void {
    const items = this.#items;
    let index = from;
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      const parent = items[parentIndex] as Entry;
      if (parent.dueMs <= item.dueMs) break;
      items[index] = parent;
      parent.heapIndex = index;
      index = parentIndex;
    }
    items[index] = item;
    item.heapIndex = index;
  }

  #down(item: Entry, from: number): void {
    const items = this.#items;
    const length = items.length;
    let index = from;
    for (;;) {
      let childIndex = index * 2 + 1;
      if (childIndex >= length) break;
      let child = items[childIndex] as Entry;
      const right = childIndex + 1 < length ? (items[childIndex + 1] as Entry) : child;
      if (right.dueMs < child.dueMs) {
        child = right;
        childIndex++;
      }
      if (child.dueMs >= item.dueMs) break;
      items[index] = child;
      child.heapIndex = index;
      index = childIndex;
    }
    items[index] = item;
    item.heapIndex = index;
  }
}
