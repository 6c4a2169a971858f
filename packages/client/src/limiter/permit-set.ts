import type { ClientCore } from '../core/client-core.ts';
import { closedError } from '../errors/errors.ts';
import { LIMITER_METADATA, rateMark } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { ChunkAcquire, endGrant, type Grant } from './chunk-acquire.ts';
import type { RateLimit } from './rate-limit.ts';

/** The part of a permit set that one acquire takes. */
interface Chunk {
  readonly permits: number;
  grant: Grant | undefined;
}

/**
 * Permits of one rate that are acquired together, to cover a given cost. The lock table keeps them taken for
 * `rate.minHoldMs` after their grant, even if the session ends. Only `cancel` and `trim` free them earlier.
 */
export class PermitSet {
  readonly rate: RateLimit;
  readonly #core: ClientCore;
  /** The chunks that `trim` has not cancelled, largest first. */
  #chunks: readonly Chunk[];
  #acquires: readonly ChunkAcquire[] = [];
  #acquireCount = 0;

  constructor(core: ClientCore, rate: RateLimit, cost: number) {
    this.#core = core;
    this.rate = rate;
    this.#chunks = rate.chunkSizesFor(cost).map((permits) => ({ permits, grant: undefined }));
  }

  get permits(): number {
    return this.#chunks.reduce((sum, { permits }) => sum + permits, 0);
  }

  /** Whether a chunk is waiting in the semaphore's queue. */
  get isQueued(): boolean {
    return this.#acquires.some((acquire) => acquire.needsUpdates);
  }

  /** The earliest `grantedAfter` of the chunks. Undefined unless every chunk is granted. */
  get grantedAfter(): Instant | undefined {
    if (this.#chunks.some(({ grant }) => grant === undefined)) return undefined;
    return this.#chunks
      .map(({ grant }) => (grant as Grant).grantedAfter)
      .reduce((a, b) => (b.monotonicMs < a.monotonicMs ? b : a));
  }

  /**
   * Acquires all chunks. A chunk that is already granted is re-entered. The re-entry restarts the chunk's `minHold`,
   * and makes its permits fresh again. Resolves when all chunks are granted, or after `cancel`.
   */
  async acquire(isTry: boolean, onQueued: () => void, labels?: Readonly<Record<string, string>>): Promise<void> {
    if (this.#core.isClosing) throw closedError('not-applied');
    const { rate } = this;
    // A re-entry restarts the `minHold` only if it requests a longer `minHold` than before, so each acquire adds a
    // millisecond.
    const minHoldMs = rate.minHoldMs + this.#acquireCount++;
    const metadata = { [LIMITER_METADATA.start]: rateMark(rate), ...labels };
    this.#acquires = this.#chunks.map((chunk) => {
      const { permits: count, grant: earlier } = chunk;
      const options = { permits: rate.permits, count, minHoldMs, metadata };
      const onGranted = (grant: Grant): void => void (chunk.grant = grant);
      return new ChunkAcquire(this.#core, { wireName: rate.wireName, options, isTry, earlier, onQueued, onGranted });
    });
    await Promise.all(this.#acquires.map((acquire) => acquire.send()));
    this.#acquires = [];
  }

  /** Frees all permits at once, and withdraws the pending acquires. No call may have started on these permits. */
  cancel(): void {
    for (const acquire of this.#acquires) acquire.cancel();
    this.#endGrants(false);
  }

  /**
   * Cancels chunks, largest first, and returns the number of permits freed. A chunk is cancelled only if `canFree`
   * returns true for the chunk's permits plus the permits freed so far.
   */
  trim(canFree: (permits: number) => boolean): number {
    let freed = 0;
    this.#chunks = this.#chunks.filter(({ permits, grant }) => {
      if (!canFree(freed + permits)) return true;
      freed += permits;
      if (grant !== undefined) endGrant(this.#core, grant, false);
      return false;
    });
    return freed;
  }

  /** Releases the permits. They stay taken, as reservations, until their `minHold` ends. */
  release(): void {
    this.#endGrants(true);
  }

  #endGrants(keepsMinHold: boolean): void {
    for (const chunk of this.#chunks) {
      if (chunk.grant !== undefined) endGrant(this.#core, chunk.grant, keepsMinHold);
      chunk.grant = undefined;
    }
  }
}
