/** Keeps the losses of one spread from hiding all others. The nodes and the dashboard share this. */

import type { PastHold } from '@lockd/client/protocol';
import { spreadOfHold } from './lock-role.ts';

/** The fraction of the rows that each spread is guaranteed. */
const SHARE_OF_SPREAD = 0.1;

/**
 * Selects up to `limit` losses, which are offered latest first. Beyond its latest few, the losses of a spread's items get
 * only the rows that no other loss needs.
 */
export class LossQuota {
  readonly #limit: number;
  readonly #counts = new Map<string, number>();
  readonly #rows: { readonly loss: PastHold; readonly isSpare: boolean }[] = [];
  #spareCount = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Whether no earlier loss can be selected. */
  get isFull(): boolean {
    return this.#rows.length - this.#spareCount >= this.#limit;
  }

  /** `spread` is set for the lock of an item. `read` is called only if the loss may be selected, and may return none. */
  offer(spread: string | undefined, read: () => PastHold | undefined): void {
    const count = spread === undefined ? 0 : (this.#counts.get(spread) ?? 0);
    const isSpare = count >= Math.max(1, Math.floor(SHARE_OF_SPREAD * this.#limit));
    if (this.isFull || (isSpare && this.#rows.length >= this.#limit)) return;
    const loss = read();
    if (loss === undefined) return;
    if (spread !== undefined) this.#counts.set(spread, count + 1);
    this.#rows.push({ loss, isSpare });
    if (isSpare) this.#spareCount++;
    if (this.#rows.length <= this.#limit) return;
    this.#rows.splice(
      this.#rows.findLastIndex((row) => row.isSpare),
      1,
    );
    this.#spareCount--;
  }

  /** Latest first. */
  get holds(): PastHold[] {
    return this.#rows.map(({ loss }) => loss);
  }
}

/** Applies a `LossQuota` to losses that are sorted latest first. */
export function latestLosses(holds: readonly PastHold[], limit: number): PastHold[] {
  const quota = new LossQuota(limit);
  for (const hold of holds) quota.offer(spreadOfHold(hold), () => hold);
  return quota.holds;
}
