/**
 * Nonces of ended sessions, so that a late duplicate of an `open` never revives a session. Only the newest are kept,
 * and `watermark` covers the rest. An `open` carries the last log index that its client had seen (`openedAfter`), and
 * its session can only end after that index. So an `open` with `openedAfter` at or above the watermark cannot be a
 * duplicate from a forgotten session.
 */
export class EndedNonces {
  readonly #max: number;
  /** Index at which each session ended, by nonce. It ascends, because a Map keeps the order of insertion. */
  readonly #ended: Map<string, number> = new Map();
  /**
   * Reused across calls to find the oldest entry. A new iterator would have to skip all deleted entries, which V8 keeps
   * in a Map for a while.
   */
  readonly #oldest = this.#ended.entries();
  /** Log index at which the most recently evicted session had ended. */
  watermark = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(nonce: string): boolean {
    return this.#ended.has(nonce);
  }

  /** Adds a nonce. If the capacity is exceeded, evicts the oldest nonce and returns it. */
  add(nonce: string, index: number): readonly [nonce: string, index: number] | undefined {
    this.#ended.set(nonce, index);
    if (this.#ended.size <= this.#max) return undefined;
    const oldest = this.#oldest.next().value as [string, number];
    const [oldestNonce, endedAt] = oldest;
    this.#ended.delete(oldestNonce);
    this.watermark = endedAt;
    return oldest;
  }

  entries(): IterableIterator<[string, number]> {
    return this.#ended.entries();
  }

  get size(): number {
    return this.#ended.size;
  }
}
