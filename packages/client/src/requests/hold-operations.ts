/** Operations of a holder on a grant that it keeps. */
import { type LockdError, type LockLost, type LossReason, type Refusal, refusalError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import { AwaitedOperation, isWorthRetrying, Operation } from '../session/operation.ts';
import type { Instant } from '../time/clock.ts';

/** The hold that an operation is about. */
interface ChangedHold {
  isHeld(): boolean;
  lose(reason: LossReason): void;
  /** Returns the loss, if the lock was lost, as the error of a call with this outcome. */
  loss(outcome: 'not-applied'): LockLost | undefined;
}

interface Change {
  message(session: number, seq: number, acked: number): ClientMessage;
  onApplied(value: unknown): void;
  onRefused?(): void;
}

/** An extension, upgrade or downgrade. It rejects with the loss if the lock is lost before its response. */
export class HoldOperation extends AwaitedOperation<void> {
  readonly #hold: ChangedHold;
  readonly #change: Change;

  constructor(hold: ChangedHold, change: Change) {
    super();
    this.#hold = hold;
    this.#change = change;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return this.#change.message(session, seq, acked);
  }

  succeeded(value: unknown): void {
    this.#change.onApplied(value);
    const loss = this.#hold.loss('not-applied');
    if (loss === undefined) this.deferred.resolve();
    else this.deferred.fail(loss);
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal) && this.#hold.isHeld()) return 'retry';
    // The operation came too late. The server no longer knows why the lock ended.
    if (refusal.code === 'LOCKD_NOT_HELD') this.#hold.lose('unknown');
    this.deferred.fail(this.#hold.loss('not-applied') ?? refusalError(refusal));
    this.#change.onRefused?.();
    return undefined;
  }

  override abandoned(error: LockdError): void {
    // The lock was lost with the session, so the error must not be retryable.
    const loss = error.code === 'LOCKD_SESSION_EXPIRED' ? this.#hold.loss('not-applied') : undefined;
    super.abandoned(loss ?? error);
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
