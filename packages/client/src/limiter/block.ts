import type { ClientCore } from '../core/client-core.ts';
import { closedError } from '../errors/errors.ts';
import { LIMITER_METADATA, rateMark } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { BlockRequest, endGrant, type Grant } from './block-request.ts';
import type { Quota } from './quota.ts';

/** One acquire. */
interface Piece {
  readonly count: number;
  grant: Grant | undefined;
}

/**
 * Permits of a rate that are taken together. The lock table keeps them for `quota.minHoldMs` after their grant, whatever
 * happens to the session. Only `cancel` and `trim` free them earlier.
 */
export class Block {
  readonly quota: Quota;
  readonly #core: ClientCore;
  /** Largest first. */
  #pieces: readonly Piece[];
  #requests: readonly BlockRequest[] = [];
  #askCount = 0;

  constructor(core: ClientCore, quota: Quota, cost: number) {
    this.#core = core;
    this.quota = quota;
    this.#pieces = quota.piecesFor(cost).map((count) => ({ count, grant: undefined }));
  }

  get permits(): number {
    return this.#pieces.reduce((sum, { count }) => sum + count, 0);
  }

  get isQueued(): boolean {
    return this.#requests.some((request) => request.needsUpdates);
  }

  /** A time before the last grant of each permit. Undefined unless it has them all. */
  get since(): Instant | undefined {
    if (this.#pieces.some(({ grant }) => grant === undefined)) return undefined;
    return this.#pieces
      .map(({ grant }) => (grant as Grant).since)
      .reduce((a, b) => (b.monotonicMs < a.monotonicMs ? b : a));
  }

  /** Takes the permits, or makes them fresh again. Also resolves at `cancel`. */
  async ask(isTry: boolean, onQueued: () => void): Promise<void> {
    if (this.#core.isClosing) throw closedError('not-applied');
    const { quota } = this;
    // The lock table restarts the `minHold` at a re-entry only for a longer one.
    const minHoldMs = quota.minHoldMs + this.#askCount++;
    const metadata = { [LIMITER_METADATA.start]: rateMark(quota) };
    this.#requests = this.#pieces.map((piece) => {
      const { count, grant: earlier } = piece;
      const options = { permits: quota.permits, count, minHoldMs, metadata };
      const onGranted = (grant: Grant): void => void (piece.grant = grant);
      return new BlockRequest(this.#core, { wireName: quota.wireName, options, isTry, earlier, onQueued, onGranted });
    });
    await Promise.all(this.#requests.map((request) => request.send()));
    this.#requests = [];
  }

  /** Frees the permits at once, or stops asking for them. */
  cancel(): void {
    for (const request of this.#requests) request.cancel();
    this.#end(false);
  }

  /** Frees as many permits as `isSpare` allows. Returns their number. */
  trim(isSpare: (permits: number) => boolean): number {
    let freed = 0;
    this.#pieces = this.#pieces.filter(({ count, grant }) => {
      if (!isSpare(freed + count)) return true;
      freed += count;
      if (grant !== undefined) endGrant(this.#core, grant, false);
      return false;
    });
    return freed;
  }

  /** Leaves the permits to the leader's timer. */
  release(): void {
    this.#end(true);
  }

  #end(isUsed: boolean): void {
    for (const piece of this.#pieces) {
      if (piece.grant !== undefined) endGrant(this.#core, piece.grant, isUsed);
      piece.grant = undefined;
    }
  }
}
