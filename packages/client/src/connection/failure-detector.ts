import type { Link } from './link.ts';

/**
 * Bounds of the time without a response after which a connection is closed. That time is a sixth of the session TTL,
 * plus one round trip.
 */
const MIN_SILENCE_MS = 500;
const MAX_SILENCE_MS = 5000;
/**
 * After this time without a response, the client probes another node but keeps its connection. The time is one election
 * timeout; up to 20% of jitter is added.
 */
export const SUSPECT_MS = 500;
/**
 * The client probes another node if the connected node knows no leader for this long, because perhaps only that node is
 * partitioned. The time is longer than an election.
 */
const LEADERLESS_MS = 1500;
/**
 * While the connected node knows no leader, every third probe dials the same address again. Behind a load balancer,
 * that may reach another node.
 */
const PROBES_PER_REDIAL = 3;
/** The upper bound of the exponential backoff between two probes. */
const PROBE_MAX_MS = 4000;
const MAX_BACKOFF = 8;
const STUCK_MS = 5000;

/**
 * Decides when a connection whose node is silent or has no leader is suspected of failure, when to probe other nodes,
 * and when to close it. `mayMove` means that closing the connection would lose no locks.
 */
export class FailureDetector {
  readonly #random: () => number;
  #silenceMs = MAX_SILENCE_MS;
  #suspectMs = SUSPECT_MS;
  #leaderlessSinceMs: number | undefined;
  /** The number of probes since the connection was first suspected of failure, and when the next probe is due. */
  #probeCount = 0;
  #probeAtMs = 0;
  /**
   * Multiplies the timeouts. It doubles whenever a node that has a leader completes the handshake, but is too slow with
   * the session. That needs a log write, and each further attempt would need another.
   */
  backoff = 1;
  /** When the first of those attempts became overdue. */
  #slowSinceMs: number | undefined;
  /** Whether they have been failing for so long that a log write must be stuck. */
  isAttachStuck = false;
  /** Whether the connection is suspected until its next frame, without waiting for a silence. */
  isDoubted = false;

  constructor(random: () => number) {
    this.#random = random;
  }

  set ttlMs(ttlMs: number) {
    this.#silenceMs = Math.min(MAX_SILENCE_MS, Math.max(MIN_SILENCE_MS, ttlMs / 6));
  }

  /** Resets the detector for a new active connection. */
  begin(knowsLeader: boolean, nowMs: number): void {
    this.resetProbes();
    this.isDoubted = false;
    this.#suspectMs = SUSPECT_MS * (1 + this.#random() / 5);
    this.#leaderlessSinceMs = knowsLeader ? undefined : nowMs;
  }

  /** Called when the client leaves a connection that is still open. */
  left(link: Link, nowMs: number): void {
    const wasSlow = this.#leaderlessSinceMs === undefined && link.answerDueMs + SUSPECT_MS <= nowMs;
    if (!wasSlow || link.hasHadSession) return;
    this.backoff = Math.min(MAX_BACKOFF, 2 * this.backoff);
    // One attempt alone may have met a node that froze after the handshake.
    this.isAttachStuck = nowMs - (this.#slowSinceMs ?? nowMs) >= STUCK_MS;
    this.#slowSinceMs ??= link.answerDueMs;
  }

  /** Called when a session was opened or attached. */
  succeeded(link: Link): void {
    link.hasHadSession = true;
    this.backoff = 1;
    this.#slowSinceMs = undefined;
    this.isAttachStuck = false;
  }

  /** Called when the connected node announces a leader change. */
  leaderChanged(knowsLeader: boolean, nowMs: number): void {
    this.#leaderlessSinceMs = knowsLeader ? undefined : (this.#leaderlessSinceMs ?? nowMs);
  }

  /** Returns the time at which the connection is closed if its node stays silent. */
  givenUpAtMs(link: Link, mayMove: boolean): number {
    return link.answerDueMs + this.timeoutMs(mayMove) * this.backoff;
  }

  /**
   * Returns how long a node may stay silent before its connection is closed. The time is doubled if closing would lose
   * locks. Waiting even longer would risk the expiry of the session.
   */
  timeoutMs(mayMove: boolean): number {
    return mayMove ? this.#silenceMs : 2 * this.#silenceMs;
  }

  isSuspect(link: Link, mayMove: boolean, nowMs: number): boolean {
    return this.#suspectAtMs(link, mayMove) <= nowMs;
  }

  #suspectAtMs(link: Link, mayMove: boolean): number {
    if (this.isDoubted && mayMove) return link.silentSinceMs ?? Number.POSITIVE_INFINITY;
    const leastMs = mayMove ? 0 : this.timeoutMs(mayMove);
    return Math.min(
      link.answerDueMs + Math.max(this.#suspectMs, leastMs) * this.backoff,
      (this.#leaderlessSinceMs ?? Number.POSITIVE_INFINITY) + Math.max(LEADERLESS_MS, leastMs),
    );
  }

  /**
   * Returns the next time at which the connection must be closed, be suspected of failure, or cause a probe of another
   * node.
   */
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

  /** Returns whether a probe is due. If so, schedules the next probe with exponential backoff. */
  takeProbe(nowMs: number): boolean {
    if (this.isProbing && this.#probeAtMs > nowMs) return false;
    this.#probeCount++;
    this.#probeAtMs = nowMs + Math.min(PROBE_MAX_MS, SUSPECT_MS * 2 ** this.#probeCount) * (0.75 + this.#random() / 2);
    return true;
  }

  /**
   * Whether the current probe should dial the connected address again: only the connection is doubted, or the address
   * may be that of a load balancer, and reach another node.
   */
  get isRedialDue(): boolean {
    if (this.isDoubted) return this.#probeCount === 1;
    return this.#leaderlessSinceMs !== undefined && this.#probeCount % PROBES_PER_REDIAL === 0;
  }
}
