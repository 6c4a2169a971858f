import { Acquire } from './acquire.ts';
import type { Operation } from './operation.ts';

/**
 * A FIFO queue of unsent operations. Cancelled (withdrawn) operations are skipped and not counted, and are removed in
 * bulk when there are many.
 */
export class OperationQueue {
  #items: (Operation | undefined)[] = [];
  #head = 0;
  #withdrawn = 0;
  /** The number of queued operations that a caller awaits. */
  awaitedCount = 0;

  get length(): number {
    return this.#items.length - this.#head - this.#withdrawn;
  }

  push(operation: Operation): void {
    if (operation.isWithdrawn) return;
    operation.isQueued = true;
    if (operation.isAwaited) this.awaitedCount++;
    this.#items.push(operation);
  }

  waiting(): readonly Operation[] {
    return this.#items.filter((operation) => operation !== undefined && !operation.isWithdrawn) as Operation[];
  }

  /** Removes and returns the acquires. The other operations stay, in their order. */
  takeAcquires(): Acquire[] {
    const acquires: Acquire[] = [];
    const others: Operation[] = [];
    for (let next = this.shift(true); next !== undefined; next = this.shift(true)) {
      if (next instanceof Acquire) acquires.push(next);
      else others.push(next);
    }
    for (const other of others) this.push(other);
    return acquires;
  }

  /**
   * Updates the counts after a queued operation has been marked as cancelled (`isWithdrawn`). Call it once for each.
   */
  withdrawOne({ isAwaited }: Operation): void {
    if (isAwaited) this.awaitedCount--;
    this.#withdrawn++;
    if (this.#withdrawn > 1024 && this.#withdrawn > this.length) {
      this.#items = this.#items.filter((operation) => operation?.isWithdrawn === false);
      this.#head = 0;
      this.#withdrawn = 0;
    }
  }

  /**
   * Removes and returns the first operation. Returns undefined if the queue is empty, or if that operation must wait
   * for an earlier write and `isForced` is false.
   */
  shift(isForced = false): Operation | undefined {
    while (this.#head < this.#items.length) {
      const operation = this.#items[this.#head] as Operation;
      if (!isForced && !operation.isWithdrawn && operation.barrier?.isPassed === false) return undefined;
      this.#items[this.#head++] = undefined;
      if (this.#head === this.#items.length) {
        this.#items = [];
        this.#head = 0;
      } else if (this.#head > 1024 && this.#head * 2 > this.#items.length) {
        this.#items = this.#items.slice(this.#head);
        this.#head = 0;
      }
      operation.isQueued = false;
      if (!operation.isWithdrawn) {
        if (operation.isAwaited) this.awaitedCount--;
        return operation;
      }
      this.#withdrawn--;
    }
    return undefined;
  }
}
