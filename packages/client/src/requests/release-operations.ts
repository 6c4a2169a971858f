/**
 * Operations that end a wait or a grant. Each is retried until it is acknowledged or the session ends, so that no lock
 * leaks.
 */
import type { LockdError, LockLost, Refusal } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import { AwaitedOperation, isWorthRetrying, Operation } from '../session/operation.ts';

interface Cancelled {
  readonly handle: number;
  /** Called when the cancel is acknowledged. `value` is 'granted' if the lock was granted before. */
  cancelled(value: unknown): void;
}

/** Ends a wait. */
export class Cancellation extends Operation {
  readonly #request: Cancelled;

  constructor(request: Cancelled) {
    super();
    this.#request = request;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return ['cancel', session, seq, acked, this.#request.handle];
  }

  succeeded(value: unknown): void {
    this.#request.cancelled(value);
  }

  refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal)) return 'retry';
    // Whatever the reason, nothing may stay behind.
    this.#request.cancelled('granted');
    return undefined;
  }

  abandoned(): void {}
}

/** Releases an unwanted grant. If `wasHeld` is false, its caller never received it, and it leaves no reservation. */
export class Discard extends Operation {
  readonly #handle: number;
  readonly #wasHeld: boolean;

  constructor(handle: number, wasHeld: boolean) {
    super();
    this.#handle = handle;
    this.#wasHeld = wasHeld;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return [this.#wasHeld ? 'release' : 'cancel', session, seq, acked, this.#handle];
  }

  succeeded(): void {}

  refused(refusal: Refusal): 'retry' | undefined {
    return isWorthRetrying(refusal) ? 'retry' : undefined;
  }

  abandoned(): void {}
}

interface Released {
  readonly handle: number;
  released(): void;
  /** Called if the server had no such grant any more. Returns the loss, if it was one. */
  releasedBefore(): LockLost | undefined;
}

/** The holder's own release. */
export class Release extends AwaitedOperation<void> {
  readonly #hold: Released;

  constructor(hold: Released) {
    super();
    this.#hold = hold;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return ['release', session, seq, acked, this.#hold.handle];
  }

  succeeded(): void {
    this.#hold.released();
    this.deferred.resolve();
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal)) return 'retry';
    const loss = this.#hold.releasedBefore();
    if (loss === undefined) return super.refused(refusal);
    this.deferred.fail(loss);
    return undefined;
  }

  override abandoned(error: LockdError): void {
    // The session was closed, which releases everything: what was asked for.
    if (error.code === 'LOCKD_CLOSED') this.deferred.resolve();
    else super.abandoned(error);
  }
}
