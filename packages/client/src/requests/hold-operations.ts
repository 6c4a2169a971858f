/** Operations of a holder on a grant that it keeps. */
import type { LockdError, LockLost, LossReason, Refusal } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import { AwaitedOperation, isWorthRetrying, Operation } from '../session/operation.ts';
import type { Instant } from '../time/clock.ts';

/** The hold that an operation is about. */
interface ChangedHold {
  readonly handle: number;
  isHeld(): boolean;
  lose(reason: LossReason): void;
  /** Returns the loss, if the lock was lost, as the error of a call with this outcome. */
  loss(outcome: 'not-applied'): LockLost | undefined;
  extended(extension: Extension): void;
  notExtended(extension: Extension): void;
  upgraded(token: number): void;
  downgraded(): void;
}

abstract class HoldOperation extends AwaitedOperation<void> {
  protected readonly hold: ChangedHold;

  constructor(hold: ChangedHold) {
    super();
    this.hold = hold;
  }

  /** Resolves the operation, or rejects it if the lock was lost meanwhile. */
  protected settle(): void {
    const loss = this.hold.loss('not-applied');
    if (loss === undefined) this.deferred.resolve();
    else this.deferred.fail(loss);
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal) && this.hold.isHeld()) return 'retry';
    // The operation came too late. The server no longer knows why the lock ended.
    if (refusal.code === 'LOCKD_NOT_HELD') this.hold.lose('unknown');
    const loss = this.hold.loss('not-applied');
    if (loss === undefined) return super.refused(refusal);
    this.deferred.fail(loss);
    return undefined;
  }

  override abandoned(error: LockdError): void {
    // The lock was lost with the session, so the error must not be retryable.
    const loss = error.code === 'LOCKD_SESSION_EXPIRED' ? this.hold.loss('not-applied') : undefined;
    super.abandoned(loss ?? error);
  }
}

export class Extension extends HoldOperation {
  readonly leaseMs: number;
  /** The new lease counts from this moment, which is no later than any sending of the operation. */
  readonly since: Instant;

  constructor(hold: ChangedHold, leaseMs: number, since: Instant) {
    super(hold);
    this.leaseMs = leaseMs;
    this.since = since;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return ['extend', session, seq, acked, this.hold.handle, this.leaseMs];
  }

  succeeded(): void {
    this.hold.extended(this);
    this.settle();
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    const next = super.refused(refusal);
    if (next === undefined) this.hold.notExtended(this);
    return next;
  }
}

export class Downgrade extends HoldOperation {
  message(session: number, seq: number, acked: number): ClientMessage {
    return ['downgrade', session, seq, acked, this.hold.handle];
  }

  succeeded(): void {
    this.hold.downgraded();
    this.settle();
  }
}

export class Upgrade extends HoldOperation {
  message(session: number, seq: number, acked: number): ClientMessage {
    return ['upgrade', session, seq, acked, this.hold.handle];
  }

  succeeded(value: unknown): void {
    const token = (value as { readonly token?: unknown } | null)?.token;
    if (typeof token === 'number' && Number.isSafeInteger(token)) this.hold.upgraded(token);
    this.settle();
  }
}

interface Confirmed {
  readonly handle: number;
  /** Called when the grant is confirmed. If that has restarted the lease, the lease counts from `since`. */
  confirmed(since: Instant | undefined): void;
  /** Called if the grant had ended before it could be confirmed. */
  notConfirmed(refusal: Refusal): void;
}

/**
 * Acknowledges a grant before the caller receives it. If `leaseMs` is set, it also restarts the lock's own lease, of
 * which an unknown part has elapsed.
 */
export class Confirmation extends Operation {
  readonly #request: Confirmed;
  readonly #leaseMs: number | undefined;

  constructor(request: Confirmed, leaseMs: number | undefined) {
    super();
    this.#request = request;
    this.#leaseMs = leaseMs;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    const { handle } = this.#request;
    return this.#leaseMs === undefined
      ? ['confirm', session, seq, acked, handle]
      : ['extend', session, seq, acked, handle, this.#leaseMs];
  }

  succeeded(): void {
    this.#request.confirmed(this.#leaseMs === undefined ? undefined : this.firstSentAt);
  }

  refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal)) return 'retry';
    this.#request.notConfirmed(refusal);
    return undefined;
  }

  abandoned(): void {}
}
