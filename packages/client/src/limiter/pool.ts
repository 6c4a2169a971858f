import type { Block } from './block.ts';
import type { Quota } from './quota.ts';

/**
 * Costs that one client has spent of a rate, and the blocks that cover them. A later block outlasts an earlier one, so
 * its spare room can cover earlier costs too. That is how refunds go back, and how small costs share a permit.
 */
export class Pool {
  readonly quota: Quota;
  /** Oldest first. */
  readonly #blocks: Block[] = [];
  #permits = 0;
  #cost = 0;

  constructor(quota: Quota) {
    this.quota = quota;
  }

  get isEmpty(): boolean {
    return this.#blocks.length === 0;
  }

  /** A time before the grant of the oldest block, on the monotonic clock. The pool must not be empty. */
  get oldestSinceMs(): number {
    return sinceMs(this.#blocks[0] as Block);
  }

  /** The block covers `cost` by itself. */
  add(block: Block, cost: number): void {
    this.#blocks.splice(this.#blocks.findLastIndex((other) => sinceMs(other) <= sinceMs(block)) + 1, 0, block);
    this.#permits += block.permits;
    this.#cost += cost;
    this.free(0);
  }

  /** Frees the oldest permits, as far as the others cover the remaining costs. */
  free(cost: number): void {
    this.#cost -= cost;
    for (let oldest = this.#blocks[0]; oldest !== undefined; oldest = this.#blocks[0]) {
      const freed = oldest.trim((permits) => this.quota.worthOf(this.#permits - permits) >= this.#cost);
      this.#permits -= freed;
      if (oldest.permits > 0) return;
      this.#blocks.shift();
    }
  }

  /**
   * Leaves blocks to the leader's timer, with as many costs as they can cover. No cost may change afterwards. What remains
   * is no newer than the oldest block, which stays if it has room to spare, unless `isFinal`.
   */
  release(isFinal: boolean): void {
    const isFull = this.quota.worthOf(this.#permits) <= this.#cost;
    for (const block of this.#blocks.splice(isFull || isFinal ? 0 : 1)) {
      this.#permits -= block.permits;
      this.#cost -= this.quota.worthOf(block.permits);
      block.release();
    }
    if (this.isEmpty) this.#cost = 0;
  }

  /** Call this after `release`. */
  moveTo(other: Pool): void {
    for (const block of this.#blocks.splice(0)) other.add(block, this.#cost);
  }
}

function sinceMs({ since }: Block): number {
  return since?.monotonicMs ?? 0;
}
