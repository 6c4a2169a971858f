/**
 * Operations that end a wait or a grant. Each is retried until it is acknowledged or the session ends, so that no lock
 * leaks.
 */
import { type LockdError, type LockLost, type Refusal, releaseTimeoutError } from '../errors/errors.ts';
import type { ClientMessage } from '../protocol/index.ts';
import { AwaitedOperation, isWorthRetrying, Operation } from '../session/operation.ts';
import type { Deadline } from '../time/deadline-heap.ts';
import type { RequestHost } from './request-host.ts';

/**
 * Ends an unwanted wait or grant. If `wasHeld` is false, its caller never received the lock, and it leaves no
 * reservation. `onDone` receives the response, which is 'granted' if the lock was granted before.
 */
export class Discard extends Operation {
  readonly #handle: number;
  readonly #wasHeld: boolean;
  readonly #onDone: ((value: unknown) => void) | undefined;

  constructor(handle: number, wasHeld: boolean, onDone?: (value: unknown) => void) {
    super();
    this.#handle = handle;
    this.#wasHeld = wasHeld;
    this.#onDone = onDone;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    return [this.#wasHeld ? 'release' : 'cancel', session, seq, acked, this.#handle];
  }

  succeeded(value: unknown): void {
    this.#onDone?.(value);
  }

  refused(refusal: Refusal): 'retry' | undefined {
    if (isWorthRetrying(refusal)) return 'retry';
    // Whatever the reason, nothing may stay behind.
    this.#onDone?.('granted');
    return undefined;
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

interface QuietlyReleased extends Released {
  readonly host: Pick<RequestHost, 'timers' | 'releaseTimeoutMs' | 'calls'>;
  readonly spec: { readonly name: string };
}

/**
 * The release at the end of a body or block. It rejects after `releaseTimeout`, and continues. As a heap entry, it
 * represents that timeout.
 */
export class TimedRelease extends Release implements Deadline {
  dueMs = 0;
  heapIndex = -1;
  /** Its number among the background releases, if it is one. */
  backgroundNumber: number | undefined;

  readonly #hold: QuietlyReleased;

  constructor(hold: QuietlyReleased) {
    super(hold);
    this.#hold = hold;
  }

  onDue(): void {
    const { host, spec } = this.#hold;
    const what = `the release of ${JSON.stringify(spec.name)} was not acknowledged`;
    this.deferred.fail(releaseTimeoutError(what, 'it continues in the background', host.releaseTimeoutMs));
  }

  override succeeded(): void {
    this.#settle();
    super.succeeded();
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    if (!isWorthRetrying(refusal)) this.#settle();
    return super.refused(refusal);
  }

  override abandoned(error: LockdError): void {
    this.#settle();
    super.abandoned(error);
  }

  #settle(): void {
    const { timers, calls } = this.#hold.host;
    timers.waits.remove(this);
    if (this.backgroundNumber !== undefined) calls.backgroundReleases.settled(this.backgroundNumber);
  }
}
