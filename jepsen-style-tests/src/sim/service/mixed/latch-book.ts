import { Violation } from '../../world/violation.ts';

/**
 * The fraction of its retention time (`keep`) for which a countdown latch certainly stays open, whatever the nodes'
 * clock drift.
 */
const SURE = 0.9;

interface KnownLatch {
  readonly count: number;
  readonly keepNs: number;
  /** When a client first called `countDown()` with each key. */
  readonly sentNs: Map<string, number>;
  /** When a client first learned that the latch is open. */
  openNs: number;
}

/**
 * Checks what clients observe of countdown latches: a latch opens only after enough distinct keys were counted down,
 * and then stays open for at least its retention time (`keep`).
 */
export class LatchBook {
  readonly #latches = new Map<string, KnownLatch>();
  readonly #reset = new Set<string>();

  /** Records that a client is about to reset the latch, which may therefore be closed at any later time. */
  resets(name: string): void {
    this.#reset.add(name);
  }

  /** Records that a client is about to call `countDown(key)` on the latch. */
  counts(name: string, count: number, keepMs: number, key: string, nowNs: number): void {
    const latch = this.#latches.get(name) ?? { count, keepNs: keepMs * 1e6, sentNs: new Map(), openNs: Infinity };
    this.#latches.set(name, latch);
    if (!latch.sentNs.has(key)) latch.sentNs.set(key, nowNs);
  }

  /**
   * Checks a client's observation that the countdown latch is open: `countDown()` must have been called with enough
   * distinct keys.
   */
  isOpen(name: string, nowNs: number): void {
    const latch = this.#latches.get(name);
    if (latch === undefined || latch.sentNs.size < latch.count)
      throw new Violation('latches', `${name} is open, and only ${latch?.sentNs.size ?? 0} keys were counted`);
    latch.openNs = Math.min(latch.openNs, nowNs);
  }

  /**
   * Checks a response that the countdown latch is closed, to a request sent at `askedNs`. It is a violation if the
   * latch was already seen open and its retention time (`keep`) has not passed.
   */
  isClosed(name: string, askedNs: number, nowNs: number): void {
    const latch = this.#latches.get(name);
    if (latch === undefined || askedNs <= latch.openNs || this.#reset.has(name)) return;
    const openedNs = [...latch.sentNs.values()].sort((a, b) => a - b)[latch.count - 1] as number;
    if (nowNs < openedNs + SURE * latch.keepNs)
      throw new Violation(
        'latches',
        `${name} is closed ${(nowNs - openedNs) / 1e9} s after it had enough keys, and was to stay open for ${latch.keepNs / 1e9} s`,
      );
  }
}
