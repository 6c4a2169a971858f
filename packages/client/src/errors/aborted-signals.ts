/** An aborted signal is kept for this long, because signals that were combined with it may still be in use. */
const KEPT_MS = 3_600_000;
/** This many of the most recently aborted signals are kept without a time limit. */
const ALWAYS_KEPT = 10_000;
/**
 * The most aborted signals that are kept. It equals the number of locks that a client can hold, and so lose at once.
 */
const MAX_KEPT = 200_000;

interface Aborted {
  readonly signal: AbortSignal;
  readonly atMs: number;
}

/**
 * Keeps the signals of lost locks from being garbage-collected. In Node.js 26.1 to 26.8, but not in 26.10, a signal made
 * by `AbortSignal.any` can forget that it has aborted if its source is collected. Signals that have not aborted are
 * kept by the requests of their session.
 */
export class AbortedSignals {
  /** The kept signals in the order in which they aborted, from `#first` on. */
  #kept: (Aborted | undefined)[] = [];
  #first = 0;

  get size(): number {
    return this.#kept.length - this.#first;
  }

  keep(signal: AbortSignal, nowMs: number): void {
    this.#kept.push({ signal, atMs: nowMs });
    while (this.size > ALWAYS_KEPT) {
      const isOld = (this.#kept[this.#first] as Aborted).atMs < nowMs - KEPT_MS;
      if (!isOld && this.size <= MAX_KEPT) break;
      this.#kept[this.#first++] = undefined;
    }
    if (this.#first <= ALWAYS_KEPT) return;
    this.#kept = this.#kept.slice(this.#first);
    this.#first = 0;
  }
}

/** Shared by all clients, because the signal of a lost lock outlives its client. */
export const abortedSignals: AbortedSignals = new AbortedSignals();
