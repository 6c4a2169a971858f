/**
 * Nonces of ended sessions, so that a late duplicate of an `open` never revives a session. Only the newest are kept, and `watermark` covers the rest. An `open`
 * carries the index that its sender had seen before (`openedAfter`), and its session can only have ended after that. So an `open` whose sender had seen the
 * watermark cannot be a duplicate from a forgotten session.
 */
export class EndedNonces {
  readonly #max: number;
  /** Index at which each session ended, by nonce. It ascends, because a Map keeps the order of insertion. */
  readonly #ended: Map<string, number> = new Map();
  /** One iterator for all calls. A new one would step over all deleted entries, which a Map keeps for a while. */
  readonly #oldest = this.#ended.entries();
  /** Index at which the newest forgotten session ended. */
  watermark = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(nonce: string): boolean {
    return this.#ended.has(nonce);
  }

  /** Adds a nonce. If that is one too many, forgets the oldest one and returns it. */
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
