import { usableMs } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';

/** Renewals on their way whose sending is remembered; older ones cannot matter any more. */
const MAX_UNANSWERED = 64;

/**
 * Longest time between two renewals, even if the TTL is long. A client that waits for a lock sends nothing else, and
 * notices a dead connection only by a renewal without a response.
 */
const MAX_INTERVAL_MS = 10_000;

/** Time allowed for notifying one listener of a loss: five times what it takes on an idle machine. */
const NOTIFY_MS = 0.05;
/**
 * Largest share of the lease reserved for notifying listeners. With very many listeners, the last may be notified too
 * late.
 */
const MAX_NOTIFY_SHARE = 0.25;

export type LeaseState = 'held' | 'suspect' | 'lost';

/**
 * When a session must be renewed and how long it can be relied on: a state machine over (now, acknowledgement).
 * `lost` is final; the caller stops asking then.
 */
export class LeaseRenewer {
  readonly #ttlMs: number;
  /** Whether leaders added a grace period to leases at the last acknowledgement; see `usableMs`. */
  #hasGrace: boolean;
  readonly #defaultIntervalMs: number;
  #intervalMs: number;
  /** For each interval, the number of callers that want it. */
  readonly #requestedIntervals = new Map<number, number>();
  /** When the last message was sent that is known to have (re)started the session's lease. */
  #since: Instant;
  #lastSentAt: Instant;
  /** When the first renewal since the last response was sent. */
  #unansweredSince: Instant | undefined;
  #stamp = 0;
  /** How many listeners must be notified of a loss. The session counts as lost correspondingly earlier. */
  listenerCount = 0;
  readonly #sent = new Map<number, Instant>();

  /** `since` is when the `open` was sent, which starts the lease like a renewal. */
  constructor(ttlMs: number, since: Instant, hasGrace: boolean) {
    this.#ttlMs = ttlMs;
    this.#hasGrace = hasGrace;
    this.#defaultIntervalMs = Math.min(ttlMs / 3, MAX_INTERVAL_MS);
    this.#intervalMs = this.#defaultIntervalMs;
    this.#since = since;
    this.#lastSentAt = since;
  }

  /** When the last acknowledged renewal was sent. */
  get since(): Instant {
    return this.#since;
  }

  get hasGrace(): boolean {
    return this.#hasGrace;
  }

  get #usableMs(): number {
    const mostMs = usableMs(this.#ttlMs, this.#hasGrace);
    return mostMs - Math.min(this.listenerCount * NOTIFY_MS, mostMs * MAX_NOTIFY_SHARE);
  }

  get #suspectAfterMs(): number {
    return Math.min(this.#ttlMs / 2, this.#usableMs);
  }

  /**
   * Renews at least this often, until `withdrawInterval` is called with the same interval. A `maxHold` counts from a renewal, which
   * should therefore be recent.
   */
  requestInterval(intervalMs: number): void {
    this.#requestedIntervals.set(intervalMs, (this.#requestedIntervals.get(intervalMs) ?? 0) + 1);
    this.#intervalMs = Math.min(this.#intervalMs, intervalMs);
  }

  withdrawInterval(intervalMs: number): void {
    const others = (this.#requestedIntervals.get(intervalMs) ?? 0) - 1;
    if (others > 0) {
      this.#requestedIntervals.set(intervalMs, others);
      return;
    }
    this.#requestedIntervals.delete(intervalMs);
    if (intervalMs > this.#intervalMs) return;
    this.#intervalMs = this.#defaultIntervalMs;
    for (const wantedMs of this.#requestedIntervals.keys()) this.#intervalMs = Math.min(this.#intervalMs, wantedMs);
  }

  /**
   * Time of the next renewal on the monotonic clock, as seen now. After a suspension there is less time left than that
   * clock shows. A renewal without a response is repeated sooner, because its frame may be lost with a connection.
   */
  dueMs(now: Instant): number {
    const intervalMs = this.#unansweredSince === undefined ? this.#intervalMs : this.#intervalMs / 3;
    return now.monotonicMs + intervalMs - elapsedMs(this.#lastSentAt, now);
  }

  /** Whether a renewal has been without a response for long enough to be repeated. */
  isUnanswered(now: Instant): boolean {
    return this.#unansweredSince !== undefined && elapsedMs(this.#unansweredSince, now) >= this.#intervalMs / 3;
  }

  /** Notes that a renewal is sent now, and returns its stamp. */
  renew(now: Instant): number {
    const stamp = ++this.#stamp;
    this.#lastSentAt = now;
    this.#unansweredSince ??= now;
    this.#sent.set(stamp, now);
    this.#sent.delete(stamp - MAX_UNANSWERED);
    return stamp;
  }

  /** Handles the acknowledgement of the renewal with this stamp. An older or unknown one changes nothing. */
  acknowledged(stamp: number, hasGrace: boolean): void {
    const sentAt = this.#sent.get(stamp);
    if (sentAt === undefined) return;
    this.#hasGrace = hasGrace;
    this.#since = sentAt;
    for (const known of this.#sent.keys()) {
      if (known > stamp) break;
      this.#sent.delete(known);
    }
    if (stamp === this.#stamp) this.#unansweredSince = undefined;
  }

  state(now: Instant): LeaseState {
    const elapsed = elapsedMs(this.#since, now);
    if (elapsed >= this.#usableMs) return 'lost';
    return elapsed >= this.#suspectAfterMs ? 'suspect' : 'held';
  }

  /** Milliseconds until `lost`; never negative. */
  remainingMs(now: Instant): number {
    return Math.max(0, this.#usableMs - elapsedMs(this.#since, now));
  }

  /** Milliseconds until `state` changes, if no acknowledgement comes. */
  changesInMs(now: Instant): number {
    const elapsed = elapsedMs(this.#since, now);
    return (elapsed >= this.#suspectAfterMs ? this.#usableMs : this.#suspectAfterMs) - elapsed;
  }
}
