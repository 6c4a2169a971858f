import type { ClientCore } from '../core/client-core.ts';
import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { type LockdError, noQuorumError, type Refusal, refusalError } from '../errors/errors.ts';
import { Discard } from '../locks/hold-operations.ts';
import { type AcquireOptions, type ClientMessage, type GrantDetail, LIMITS } from '../protocol/index.ts';
import { Acquire } from '../session/acquire.ts';
import type { Session } from '../session/session.ts';
import type { Instant } from '../time/clock.ts';

/** Permits that the lock table has granted. */
export interface Grant {
  readonly session: Session;
  readonly handle: number;
  /** A time before their `minHold` last began. */
  readonly since: Instant;
}

export interface BlockRequestSpec {
  readonly wireName: string;
  readonly options: AcquireOptions & { readonly minHoldMs: number };
  readonly isTry: boolean;
  /** An earlier grant of the same permits. While that lasts, the request re-enters it, and does not queue. */
  readonly earlier: Grant | undefined;
  onQueued(): void;
  onGranted(grant: Grant): void;
}

/** Frees permits at once, or with `isUsed` leaves them to the leader's timer. */
export function endGrant(core: ClientCore, { session, handle }: Omit<Grant, 'since'>, isUsed: boolean): void {
  if (session.isOver || !core.acceptsOperations) return;
  session.submitUrgent(new Discard(handle, isUsed));
  core.flushSoon();
}

/**
 * One acquire for a `Block`. It asks for no confirmation, so the `minHold` applies from the grant on. No work runs under
 * the permits, so the session does not follow their state afterwards, and `close()` does not wait for them.
 */
export class BlockRequest extends Acquire {
  readonly hasHold = false;
  readonly wantsDelay = false;
  readonly isReentry: boolean;
  needsUpdates = false;
  readonly #core: ClientCore;
  readonly #spec: BlockRequestSpec;
  readonly #answered = new Deferred<void>();
  #session: Session;
  #isOver = false;

  constructor(core: ClientCore, spec: BlockRequestSpec) {
    super();
    this.#core = core;
    this.#spec = spec;
    this.#session = core.session;
    this.isReentry = spec.earlier?.session === core.session;
    countAsHandled(this.#answered.promise);
  }

  /** Resolves at the grant, or at `cancel`. */
  send(): Promise<void> {
    this.#session.submit(this);
    this.#core.flushSoon();
    return this.#answered.promise;
  }

  /** Has no effect once the permits are granted. */
  cancel(): void {
    if (this.#isOver) return;
    if (this.seq === 0) this.#session.withdraw(this);
    else this.#undo();
    this.#end();
    this.#answered.resolve();
  }

  #undo(): void {
    endGrant(this.#core, { session: this.#session, handle: this.seq }, false);
  }

  #end(): void {
    this.#isOver = true;
    if (this.needsUpdates) this.#session.requests.delete(this.seq);
    this.needsUpdates = false;
  }

  message(session: number, seq: number, acked: number): ClientMessage {
    const { wireName, options, isTry, earlier } = this.#spec;
    const sent = this.isReentry && earlier !== undefined ? { ...options, reenter: [earlier.handle] } : options;
    // The lease frees the permits of a crashed process before its session has expired.
    return ['acquire', session, seq, acked, wireName, isTry ? 0 : LIMITS.maxDurationMs, options.minHoldMs, sent];
  }

  isWaiting(): void {
    if (this.#isOver || this.needsUpdates) return;
    this.needsUpdates = true;
    this.#session.requests.set(this.seq, this);
    this.#spec.onQueued();
  }

  granted(_token: number, detail: GrantDetail | null): void {
    if (this.#isOver) return;
    const session = this.#session;
    this.#end();
    // A re-entry has passed its `minHold` on to the earlier grant.
    if (detail?.shares !== undefined) this.#undo();
    const since = session.notBefore(detail?.after ?? this.seq, this) as Instant;
    this.#spec.onGranted({ session, handle: detail?.shares ?? this.seq, since });
    this.#answered.resolve();
  }

  refused(refusal: Refusal): undefined {
    // A waiting request is refused if `setLimits` has left fewer permits than it asks for.
    this.abandoned(refusalError(this.needsUpdates ? { ...refusal, retryable: true } : refusal));
  }

  ended(): void {
    this.abandoned(noQuorumError('the request has left the queue', 'unknown'));
  }

  abandoned(error: LockdError): void {
    this.#end();
    this.#answered.reject(error);
  }

  relinquish(error: LockdError): void {
    this.#answered.reject(error);
    this.cancel();
  }

  moveTo(session: Session, error: LockdError): boolean {
    if (this.isReentry) this.abandoned(error);
    else this.#session = session;
    return !this.isReentry;
  }

  sentLimitOf(): number {
    return 0;
  }

  succeeded(): void {}
  noteRefusal(): void {}
  isWanted(): void {}
  lose(): void {}
}
