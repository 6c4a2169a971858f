import type { Link } from './link.ts';

/** Bounds of the silence timeout, which is a sixth of the TTL. One round trip is added to it. */
const MIN_SILENCE_MS = 500;
const MAX_SILENCE_MS = 5000;
/**
 * After this time without a response, the client probes another node but keeps the link. It is one election timeout; up
 * to 20% of jitter is added.
 */
export const SUSPECT_MS = 500;
/**
 * The client does the same if the link's node knows no leader for this long, because perhaps only that node is cut off.
 * Longer than an election.
 */
const LEADERLESS_MS = 1500;
/**
 * While the link's node knows no leader, every third probe dials the link's own address again. Behind a load balancer
 * it may reach another node.
 */
const OWN_TURN = 3;
/** Longest time between two probes. The time doubles up to this. */
const PROBE_MAX_MS = 4000;

/**
 * Decides when a silent or leaderless link is suspect, when to probe other nodes, and when to close it. `mayMove` means
 * that closing the link would lose nothing.
 */
export class FailureDetector {
  readonly #random: () => number;
  #silenceMs = MAX_SILENCE_MS;
  #suspectMs = SUSPECT_MS;
  #leaderlessSinceMs: number | undefined;
  /** Probes since the link became suspect, and when the next one is due. */
  #probeCount = 0;
  #probeAtMs = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  set ttlMs(ttlMs: number) {
    this.#silenceMs = Math.min(MAX_SILENCE_MS, Math.max(MIN_SILENCE_MS, ttlMs / 6));
  }

  /** There is a new link. */
  begin(knowsLeader: boolean, nowMs: number): void {
    this.resetProbes();
    this.#suspectMs = SUSPECT_MS * (1 + this.#random() / 5);
    this.#leaderlessSinceMs = knowsLeader ? undefined : nowMs;
  }

  /** Called when the link's node announces a leader change. */
  leaderChanged(knowsLeader: boolean, nowMs: number): void {
    this.#leaderlessSinceMs = knowsLeader ? undefined : (this.#leaderlessSinceMs ?? nowMs);
  }

  /** When a silent link is given up. */
  givenUpAtMs(link: Link, mayMove: boolean): number {
    return link.answerDueMs + this.#timeoutMs(mayMove);
  }

  /**
   * Twice as long if something would be lost with the link, because it may recover. Not longer, because the lease runs
   * on.
   */
  #timeoutMs(mayMove: boolean): number {
    return mayMove ? this.#silenceMs : 2 * this.#silenceMs;
  }

  isSuspect(link: Link, mayMove: boolean, nowMs: number): boolean {
    return this.#suspectAtMs(link, mayMove) <= nowMs;
  }

  #suspectAtMs(link: Link, mayMove: boolean): number {
    const leastMs = mayMove ? 0 : this.#timeoutMs(mayMove);
    return Math.min(
      link.answerDueMs + Math.max(this.#suspectMs, leastMs),
      (this.#leaderlessSinceMs ?? Number.POSITIVE_INFINITY) + Math.max(LEADERLESS_MS, leastMs),
    );
  }

  /** When the link is next closed, suspected or probed. */
  dueMs(link: Link, mayMove: boolean, nowMs: number): number {
    const suspectAtMs = this.#suspectAtMs(link, mayMove);
    const nextMs = suspectAtMs > nowMs || !this.isProbing ? suspectAtMs : this.#probeAtMs;
    return Math.min(nextMs, this.givenUpAtMs(link, mayMove));
  }

  get isProbing(): boolean {
    return this.#probeCount > 0;
  }

  /** Resets the backoff, so that the next probe is due immediately. */
  resetProbes(): void {
    this.#probeCount = 0;
  }

  /** Whether a probe is due. If so, the next one is due later. */
  takeProbe(nowMs: number): boolean {
    if (this.isProbing && this.#probeAtMs > nowMs) return false;
    this.#probeCount++;
    this.#probeAtMs = nowMs + Math.min(PROBE_MAX_MS, SUSPECT_MS * 2 ** this.#probeCount) * (0.75 + this.#random() / 2);
    return true;
  }

  /** Whether the current probe goes to the link's own address. */
  get isOwnTurn(): boolean {
    return this.#leaderlessSinceMs !== undefined && this.#probeCount % OWN_TURN === 0;
  }
}
