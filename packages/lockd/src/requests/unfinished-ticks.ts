import { LIMITS, originalName } from '@lockd/client/protocol';
import {
  isOpen,
  madeUpNameOf,
  type UnfinishedTick,
  unfinishedNameOf,
  unfinishedTickOf,
} from '@lockd/client/schedule-format';
import type { LockTable } from '../lock-table/lock-table.ts';

/** Records last about this many ticks. */
const MAX_TICKS = 100;

/** Finds the failed ticks that a rerun can still finish. */
export class UnfinishedTicks {
  readonly #table: LockTable;
  /** By the keys of a latch, which only grow. */
  readonly #cache = new WeakMap<object, { size: number; tick: UnfinishedTick | undefined }>();

  constructor(table: LockTable) {
    this.#table = table;
  }

  /** Latest first. `onVisit` is called for each failed tick. */
  of(name: string, nowMs: number, onVisit: () => void): { readonly scheduledAt: number; readonly hasSteps: boolean }[] {
    const failed = [...new Set(this.#table.failedTicks(name))].sort((a, b) => b - a).slice(0, MAX_TICKS);
    return failed.flatMap((scheduledAt) => {
      onVisit();
      const tick = this.#read(unfinishedNameOf(name, scheduledAt));
      const isListed = isOpen(tick, nowMs) && !this.#table.hasLatch(madeUpNameOf(name, scheduledAt));
      return isListed ? { scheduledAt, hasSteps: tick.hasSteps } : [];
    });
  }

  #read(latch: string): UnfinishedTick | undefined {
    const keys = this.#table.latchKeys(latch);
    if (keys === undefined) return undefined;
    let cached = this.#cache.get(keys);
    if (cached?.size !== keys.size) {
      // The same keys as in an `inspect`, so that `lockd why` agrees.
      const latest = [...keys].slice(-LIMITS.maxKeysPerRead).toReversed();
      cached = { size: keys.size, tick: unfinishedTickOf(latest.map(originalName)) };
      this.#cache.set(keys, cached);
    }
    return cached.tick;
  }
}
