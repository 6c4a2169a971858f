import type { ClientCore } from '../core/client-core.ts';
import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { type LockdError, noQuorumError, type Refusal, refusalError } from '../errors/errors.ts';
import { Discard } from '../locks/hold-operations.ts';
import { type AcquireOptions, type ClientMessage, type GrantDetail, LIMITS } from '../protocol/index.ts';
import { Acquire } from '../session/acquire.ts';
import type { Session } from '../session/session.ts';
import type { Instant } from '../time/clock.ts';

/** The lock table's grant of one chunk of permits. */
export interface Grant {
  readonly session: Session;
  readonly handle: number;
  /**
   * A time that is known to precede the grant, or the grant's latest re-entry. So the `minHold` began after this time.
   */
  readonly grantedAfter: Instant;
}

interface ChunkAcquireSpec {
  readonly wireName: string;
  readonly options: AcquireOptions & { readonly minHoldMs: number };
  readonly isTry: boolean;
  /**
   * The chunk's earlier grant, if any. If the earlier grant still lasts, the acquire re-enters it instead of queuing.
   */
  readonly earlier: Grant | undefined;
  onQueued(): void;
  onGranted(grant: Grant): void;
}

/**
 * Ends a grant. With `keepsMinHold`, the permits are released, and stay taken until their `minHold` ends. Otherwise
 * they are cancelled, and are free at once.
 */
export function endGrant(
  core: ClientCore,
  { session, handle }: Omit<Grant, 'grantedAfter'>,
  keepsMinHold: boolean,
): void {
  if (session.isOver || !core.acceptsOperations) return;
  session.submitUrgent(new Discard(handle, keepsMinHold));
  core.flushSoon();
}

/**
 * The acquire of one chunk of a `PermitSet`. The chunk's `minHold` applies as soon as it is granted, whereas an
 * ordinary acquire needs the client's confirmation first. No function runs under a chunk's permits, so the session
 * stops tracking them at the grant. `close()` therefore does not wait for them.
 */
export class ChunkAcquire extends Acquire {
  readonly hasHold = false;
  readonly wantsDelay = false;
  readonly isReentry: boolean;
  needsUpdates = false;
  readonly #core: ClientCore;
  readonly #spec: ChunkAcquireSpec;
  readonly #answered = new Deferred<void>();
  #session: Session;
  #isOver = false;

  constructor(core: ClientCore, spec: ChunkAcquireSpec) {
    super();
    this.#core = core;
    this.#spec = spec;
    this.#session = core.session;
    this.isReentry = spec.earlier?.session === core.session;
    countAsHandled(this.#answered.promise);
  }

  /** Sends the acquire. Resolves when the acquire is granted or cancelled, and rejects if the cluster refuses it. */
  send(): Promise<void> {
    this.#session.submit(this);
    this.#core.flushSoon();
    return this.#answered.promise;
  }

  /** Withdraws the acquire. Has no effect once the permits are granted. */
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
    // The `minHold` is also sent as the lease, so that a crashed process's permits are freed even if its session lasts
    // longer.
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
    // For a re-entry, `shares` is the handle of the earlier grant. The re-entry has restarted the earlier grant's
    // `minHold`, so the chunk keeps the earlier handle, and cancels the new handle.
    if (detail?.shares !== undefined) this.#undo();
    const grantedAfter = session.notBefore(detail?.after ?? this.seq, this) as Instant;
    this.#spec.onGranted({ session, handle: detail?.shares ?? this.seq, grantedAfter });
    this.#answered.resolve();
  }

  refused(refusal: Refusal): undefined {
    // The cluster refuses a queued acquire if `setLimits` lowers the semaphore's limit below the chunk's size. Mark the
    // refusal as retryable, so that the batch tries again.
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
