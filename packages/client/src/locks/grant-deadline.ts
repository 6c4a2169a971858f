import { usableMs } from '../protocol/index.ts';
import type { Operation } from '../session/operation.ts';
import type { Instant } from '../time/clock.ts';
import { elapsedMs } from '../time/lease-clock.ts';

export interface Extension {
  readonly operation: Operation;
  readonly leaseMs: number;
  /** The new lease counts from this moment, which is no later than any sending of the operation. */
  readonly since: Instant;
}

/** The deadline of a grant independent of its session: its own lease, which extensions restart, or its `maxHold`. */
export class GrantDeadline {
  readonly #maxHoldMs: number | undefined;
  readonly #maxHoldSince: Instant;
  #leaseMs: number | undefined;
  #leaseSince: Instant;
  /** Whether leaders add a grace period to leases; see `usableMs`. */
  #hasGrace: boolean;
  /** Number of the last extension that was answered. */
  #leaseSeq = 0;
  /** Extensions without a response. The server may already count by any of them. */
  #extensions: readonly Extension[] = [];
  /** Extensions that were put off, and answered after a later one. The server may count by any of them. */
  #late: readonly Extension[] = [];

  /** Each length counts from a moment before the server began to count. Undefined means that there is no such end. */
  constructor(
    leaseMs: number | undefined,
    leaseSince: Instant,
    maxHoldMs: number | undefined,
    maxHoldSince: Instant,
    hasGrace: boolean,
  ) {
    this.#leaseMs = leaseMs;
    this.#leaseSince = leaseSince;
    this.#maxHoldMs = maxHoldMs;
    this.#maxHoldSince = maxHoldSince;
    this.#hasGrace = hasGrace;
  }

  get hasLease(): boolean {
    return this.#leaseMs !== undefined;
  }

  /** The lease was restarted at `since`. It keeps its length, unless it is a lease that only this client keeps. */
  restarted(since: Instant, leaseMs: number | undefined = this.#leaseMs): void {
    this.#leaseMs = leaseMs;
    this.#leaseSince = since;
  }

  /**
   * An extension is about to be sent. If it makes the lease shorter, that counts at once: the server may end the grant
   * by it, even if the response is lost.
   */
  extending(extension: Extension): void {
    if (this.#leaseMs !== undefined) this.#extensions = [...this.#extensions, extension];
  }

  /**
   * An extension was answered. If there are several, the latest one counts. An extension that was refused for a while
   * keeps its number, and may be carried out after later ones.
   */
  extended(extension: Extension, hasGrace: boolean): void {
    const { seq, firstSentAt } = extension.operation;
    this.#hasGrace = hasGrace;
    this.#extensions = this.#extensions.filter((other) => other !== extension);
    if (seq < this.#leaseSeq) {
      this.#late = [...this.#late, extension];
      return;
    }
    this.#late = [];
    this.#leaseSeq = seq;
    this.#leaseMs = extension.leaseMs;
    this.#leaseSince = firstSentAt as Instant;
  }

  notExtended(extension: Extension): void {
    this.#extensions = this.#extensions.filter((other) => other !== extension);
  }

  leaseRemainingMs(now: Instant): number {
    if (this.#leaseMs === undefined) return Number.POSITIVE_INFINITY;
    let remaining = usableMs(this.#leaseMs, this.#hasGrace) - elapsedMs(this.#leaseSince, now);
    for (const { leaseMs, since } of [...this.#extensions, ...this.#late]) {
      remaining = Math.min(remaining, usableMs(leaseMs, this.#hasGrace) - elapsedMs(since, now));
    }
    return remaining;
  }

  /** Milliseconds until the grant ends; 0 or less once it has ended. */
  remainingMs(now: Instant): number {
    const remaining = this.leaseRemainingMs(now);
    if (this.#maxHoldMs === undefined) return remaining;
    return Math.min(remaining, usableMs(this.#maxHoldMs, this.#hasGrace) - elapsedMs(this.#maxHoldSince, now));
  }
}
