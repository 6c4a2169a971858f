import { Deferred } from '../errors/deferred.ts';
import { type LockdError, type Refusal, refusalError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';

/**
 * One numbered request of a session: sent, repeated after a reconnect with the same number and content, answered once.
 * `seq` is 0 until the session gives it a number, which it does when it first sends it.
 */
export abstract class Operation {
  seq = 0;
  /** When the operation was first sent. Whatever it starts on the server cannot have begun before. */
  firstSentAt: Instant | undefined;
  /** When the operation was last sent, on the monotonic clock. */
  lastSentMs = 0;
  /** Whether the operation was sent more than once. Its response may then describe an old event. */
  isRepeated = false;
  /** Whether the operation was given up before it was sent. The queue skips it then. */
  isWithdrawn = false;
  /** Whether the operation waits in a queue of its session. */
  isQueued = false;
  /** Until this has passed, the operation is not sent, and neither are those behind it in its queue. */
  barrier: { readonly isPassed: boolean } | undefined;

  /** Whether somebody waits for the response, and nothing but the end of the session bounds that. */
  readonly isAwaited: boolean = false;

  abstract message(session: number, seq: number, acked: number): ClientMessage;
  abstract succeeded(value: unknown): void;
  /**
   * Called if the operation was refused, without effect. `retry` asks the session to send it again later under a new
   * number.
   */
  abstract refused(refusal: Refusal): 'retry' | undefined;
  /** Called if the session is over, or the client closed, before a response came. */
  abstract abandoned(error: LockdError): void;
}

/** An operation that somebody awaits. Releases and cancels are tried again for as long as the session lives. */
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

/** Whether the cluster could not serve just now, and the operation has had no effect. */
export function isWorthRetrying(refusal: Refusal): boolean {
  return refusal.retryable && (refusal.code === 'LOCKD_NO_QUORUM' || refusal.code === 'LOCKD_OVERLOADED');
}

/** An operation with nothing to keep: `close`, `complete`, `set-limit`. */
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
