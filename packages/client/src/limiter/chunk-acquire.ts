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
  /** When the client sent a message that preceded the grant, or its latest re-entry. The `minHold` began after that. */
  readonly grantedAfter: Instant;
}

interface ChunkAcquireSpec {
  readonly wireName: string;
  readonly options: AcquireOptions & { readonly minHoldMs: number };
  readonly isTry: boolean;
  /**
   * The chunk's earlier grant, if any. While that grant lasts, the acquire re-enters it, and so does not have to queue.
   */
  readonly earlier: Grant | undefined;
  onQueued(): void;
  onGranted(grant: Grant): void;
}

/**
 * Ends a grant. With `keepsMinHold`, its permits stay taken until their `minHold` ends. Otherwise they are free at
 * once.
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
 * The acquire of one chunk of a `PermitSet`. Unlike an ordinary acquire, its `minHold` applies from the grant on,
 * without a confirmation from the client. No function runs under these permits, so the session stops tracking them once
 * they are granted, and `close()` does not wait for them.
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

  /** Sends the acquire. Resolves when it is granted or cancelled, and rejects if it is refused. */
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
    // The `minHold` is also sent as the lease, so that the permits of a crashed process need not wait for its session
    // to end.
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
    // For a re-entry, `shares` is the handle of the earlier grant. The re-entry has restarted that grant's `minHold`, so
    // the earlier handle is kept, and the new one is given up.
    if (detail?.shares !== undefined) this.#undo();
    const grantedAfter = session.notBefore(detail?.after ?? this.seq, this) as Instant;
    this.#spec.onGranted({ session, handle: detail?.shares ?? this.seq, grantedAfter });
    this.#answered.resolve();
  }

  refused(refusal: Refusal): undefined {
    // A queued acquire is refused if `setLimits` lowers the limit below its size. The batch should then try again.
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
