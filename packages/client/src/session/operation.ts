import { Deferred } from '../errors/deferred.ts';
import { type LockdError, type Refusal, refusalError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';

/**
 * A request of a session that the cluster applies at most once. After a reconnect, it is resent with the same sequence
 * number and content. `seq` is 0 until the session first sends it.
 */
export abstract class Operation {
  seq = 0;
  /** When the operation was first sent. A lease that it starts on the server cannot have begun earlier. */
  firstSentAt: Instant | undefined;
  /** When the operation was last sent, on the monotonic clock. */
  lastSentMs = 0;
  /** Whether the operation was sent more than once. Its response may then describe an old event. */
  isRepeated = false;
  /** Whether the operation was cancelled before it was sent. The queue then skips it. */
  isWithdrawn = false;
  /** Whether the operation waits in a queue of its session. */
  isQueued = false;
  /**
   * An earlier write that must be acknowledged first. Until then, neither this operation nor those behind it in its
   * queue are sent.
   */
  barrier: { readonly isPassed: boolean } | undefined;

  /**
   * Whether a caller awaits the response with no timeout other than the end of the session. Such an operation keeps the
   * process alive.
   */
  readonly isAwaited: boolean = false;

  abstract message(session: number, seq: number, acked: number): ClientMessage;
  abstract succeeded(value: unknown): void;
  /**
   * Called if the server rejected the operation without applying it. Returning `retry` makes the session resend it
   * later under a new sequence number.
   */
  abstract refused(refusal: Refusal): 'retry' | undefined;
  /** Called if the session is over, or the client closed, before a response came. */
  abstract abandoned(error: LockdError): void;
}

/** An operation whose result a caller awaits through `deferred`. */
export abstract class AwaitedOperation<Value> extends Operation {
  override readonly isAwaited: boolean = true;
  readonly deferred: Deferred<Value> = new Deferred<Value>();

  override refused(refusal: Refusal): 'retry' | undefined {
    this.deferred.fail(refusalError(refusal));
    return undefined;
  }

  override abandoned(error: LockdError): void {
    this.deferred.fail(error);
  }
}

/**
 * Whether the error is transient, because the cluster has no leader or is overloaded, so that the operation should be
 * retried.
 */
export function isWorthRetrying(refusal: Refusal): boolean {
  return refusal.retryable && (refusal.code === 'LOCKD_NO_QUORUM' || refusal.code === 'LOCKD_OVERLOADED');
}

/** An operation that needs no client-side state besides its promise, such as `close` or `set-limit`. */
export class PlainOperation extends AwaitedOperation<unknown> {
  readonly #build: (session: number, seq: number, acked: number) => ClientMessage;

  constructor(build: (session: number, seq: number, acked: number) => ClientMessage) {
    super();
    this.#build = build;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return this.#build(session, seq, acked);
  }

  succeeded(value: unknown): void {
    this.deferred.resolve(value);
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    return isWorthRetrying(refusal) ? 'retry' : super.refused(refusal);
  }
}
