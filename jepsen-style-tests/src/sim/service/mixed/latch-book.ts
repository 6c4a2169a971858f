import { Violation } from '../../world/violation.ts';

/** The fraction of `keep` for which a latch certainly stays open, whatever the nodes' clock drift. */
const SURE = 0.9;

interface KnownLatch {
  readonly count: number;
  readonly keepNs: number;
  /** When each key was first sent. */
  readonly sentNs: Map<string, number>;
  /** When a client first learned that the latch is open. */
  openNs: number;
}

/**
 * What all clients have seen of latches. A latch opens no sooner than enough keys were sent, and then stays open for
 * `keep` at least.
 */
export class LatchBook {
  readonly #latches = new Map<string, KnownLatch>();
  readonly #reset = new Set<string>();

  /** A client is about to reset the latch. It may be closed at any later time. */
  resets(name: string): void {
    this.#reset.add(name);
  }

  /** A client is about to count `key`. */
  counts(name: string, count: number, keepMs: number, key: string, nowNs: number): void {
    const latch = this.#latches.get(name) ?? { count, keepNs: keepMs * 1e6, sentNs: new Map(), openNs: Infinity };
    this.#latches.set(name, latch);
    if (!latch.sentNs.has(key)) latch.sentNs.set(key, nowNs);
  }

  /** A client has learned that the latch is open. */
  isOpen(name: string, nowNs: number): void {
    const latch = this.#latches.get(name);
    if (latch === undefined || latch.sentNs.size < latch.count)
      throw new Violation('latches', `${name} is open, and only ${latch?.sentNs.size ?? 0} keys were counted`);
    latch.openNs = Math.min(latch.openNs, nowNs);
  }

  /** A client that asked at `askedNs` has learned that the latch is closed. */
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
