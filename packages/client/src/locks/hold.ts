import { abortedSignals } from '../errors/aborted-signals.ts';
import { markExpected, rejection } from '../errors/deferred.ts';
import {
  finalError,
  type Interruption,
  type LockdError,
  LockLost,
  type LossReason,
  withoutStack,
} from '../errors/errors.ts';
import type { EndReason, ForcedBy, GrantDetail, Outcome } from '../protocol/index.ts';
import type { LeaseRenewer } from '../session/lease-renewer.ts';
import type { AwaitedOperation } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import type { Instant } from '../time/clock.ts';
import type { Deadline } from '../time/deadline-heap.ts';
import { publishHoldEnd, traceHoldStart } from './diagnostics-channels.ts';
import type { Extension, GrantDeadline } from './grant-deadline.ts';
import { Discard, HoldOperation, Release, TimedRelease } from './hold-operations.ts';
import { ListenedSignal } from './listened-signal.ts';
import type { RequestHost } from './request-host.ts';
import type { RequestSpec } from './request-spec.ts';

/** The request that was granted. */
export interface GrantedRequest {
  readonly host: RequestHost;
  readonly session: Session;
  readonly spec: RequestSpec;
  readonly handle: number;
}

/**
 * - `granted`: its caller does not have it yet.
 * - `held`: until it is lost, or its release is acknowledged.
 */
type State = 'granted' | 'held' | 'over';

/**
 * A granted lock: its validity, signals, loss and release. Whether it is held is computed on access. As a heap entry,
 * it represents the grant's deadline.
 */
export class Hold implements Deadline {
  dueMs = 0;
  heapIndex = -1;

  readonly host: RequestHost;
  readonly session: Session;
  readonly spec: RequestSpec;
  readonly handle: number;
  /** The fencing token. A re-entry uses that of its root. */
  token: number;
  /** A permit's slot. Undefined for a lock. */
  readonly slot: number | undefined;
  readonly slots: readonly number[];
  /** The hold that this one shares, if it is a re-entry; otherwise this one. */
  readonly root: Hold;
  isReleased = false;
  /** Whether the program has read the signal, and so is notified of a loss. */
  isSignalGiven = false;
  /** Whether the SDK is running a body under this lock, as in `withLock`. */
  hasBody = false;
  /**
   * Called when the lock is lost. The signal is not enough, because `close()` aborts it while the lock is still held.
   */
  onLost: (() => void) | undefined;

  #state: State = 'granted';
  /** The mode of this handle. A shared re-entry may be part of an exclusive grant. */
  #isShared: boolean;
  /** A re-entry's deadline applies only to that re-entry, and only the client enforces it. */
  readonly #deadline: GrantDeadline | undefined;
  /** Re-entries that share this hold. */
  #sharers: Set<Hold> | undefined;
  #lossReason: LossReason | undefined;
  /** Why the lock expired, if that is known: a node's message that rejected the credentials, or an interruption. */
  #causeOfLoss: string | Interruption | undefined;
  /** Why the server ended the lock while its holder could still rely on it. */
  #lossWhileHeld: LossReason | undefined;
  /** Who took the lock. Only set on a root. */
  #forcedBy: ForcedBy | undefined;
  #isDiscarded = false;
  #lost: ListenedSignal | undefined;
  #wanted: ListenedSignal | undefined;
  #isAskedToStop = false;
  /** Set while the lock counts in this renewer's `listenerCount`. */
  #countedIn: LeaseRenewer | undefined;
  /** When the hold began, on the monotonic clock. Undefined if there were no diagnostics subscribers. */
  #heldFromMs: number | undefined;

  /** `root` is the hold to share, for a re-entry. */
  constructor(
    { host, session, spec, handle }: GrantedRequest,
    token: number,
    detail: GrantDetail | null,
    deadline: GrantDeadline | undefined,
    root: Hold | undefined,
  ) {
    this.host = host;
    this.session = session;
    this.spec = spec;
    this.handle = handle;
    this.token = token;
    this.slot = detail?.slot;
    this.slots = detail?.slots ?? (detail?.slot === undefined ? [] : [detail.slot]);
    this.#isShared = spec.options?.mode === 'shared';
    this.#deadline = deadline;
    this.root = root ?? this;
    if (root === undefined) return;
    root.#sharers ??= new Set();
    root.#sharers.add(this);
  }

  // Start of the hold.

  /** The server has restarted the lease, by a message that was sent at `since`. */
  restarted(since: Instant): void {
    this.#deadline?.restarted(since);
  }

  /** Called when the caller gets the lock. Returns false if the deadline has passed already. */
  begin(): boolean {
    this.#state = 'held';
    if (this.#deadline !== undefined) {
      const now = this.#now();
      if (this.#ownRemainingMs(now) <= 0) {
        this.#expire(now);
        return false;
      }
      this.#scheduleDeadline(now);
    }
    this.#heldFromMs = traceHoldStart(this.host.timers);
    return true;
  }

  /** Called instead of `begin` if the grant ended before its caller had the lock. */
  neverBegan(): void {
    this.root.#sharers?.delete(this);
    this.released();
  }

  // State.

  /** Whether the hold includes this name. An acquire-all has several. */
  isOn(wireName: string): boolean {
    const { wireNames } = this.root.spec;
    return typeof wireNames === 'string' ? wireNames === wireName : wireNames.includes(wireName);
  }

  /** Whether the grant is shared now. An exclusive one becomes shared when only shared re-entries are left. */
  get isShared(): boolean {
    const { root } = this;
    return root.#isShared || (root.isReleased && [...(root.#sharers ?? [])].every((hold) => hold.#isShared));
  }

  /** Whether it is lost or released. */
  get isOver(): boolean {
    return this.isReleased || this.#state === 'over';
  }

  isHeld(now: Instant = this.#now()): boolean {
    return this.#state === 'held' && !this.isReleased && this.remainingMs(now) > 0;
  }

  remainingMs(now: Instant = this.#now()): number {
    if (this.#state !== 'held' || this.isReleased) return 0;
    const { session } = this;
    if (session.isOver || session.renewer === undefined) return 0;
    return Math.max(
      0,
      Math.min(session.renewer.remainingMs(now), this.root.#ownRemainingMs(now), this.#ownRemainingMs(now)),
    );
  }

  #ownRemainingMs(now: Instant): number {
    return this.#deadline?.remainingMs(now) ?? Number.POSITIVE_INFINITY;
  }

  /** Unreleased handles that share this root. */
  get holdCount(): number {
    return (this.isReleased ? 0 : 1) + (this.#sharers?.size ?? 0);
  }

  /** Whether the lock is held and has a `lockDelay`. */
  get wantsDelay(): boolean {
    return this.#state === 'held' && !this.isReleased && (this.root.spec.options?.lockDelayMs ?? 0) > 0;
  }

  get hasOwnLease(): boolean {
    return this.root.#deadline?.hasLease === true || this.#deadline?.hasLease === true;
  }

  // Operations of the holder.

  /** Restarts the lock's own lease. */
  extend(leaseMs: number, now: Instant): Promise<void> {
    if (this.root !== this && this.#deadline?.hasLease === true) {
      this.#deadline.restarted(now, leaseMs);
      this.#scheduleDeadline(now);
      return Promise.resolve();
    }
    // An extension by any re-entry applies to the whole hold.
    const { root } = this;
    const operation = new HoldOperation(this, {
      message: (...header) => ['extend', ...header, this.handle, leaseMs],
      onApplied: () => {
        root.#deadline?.extended(extension, this.session.renewer?.hasGrace === true);
        root.#scheduleDeadline(this.#now());
      },
      // If this leaves more time, the deadline is checked again when it comes.
      onRefused: () => root.#deadline?.notExtended(extension),
    });
    const extension: Extension = { operation, leaseMs, since: now };
    root.#deadline?.extending(extension);
    root.#scheduleDeadline(now);
    return this.#submit(operation);
  }

  upgrade(): Promise<void> {
    const onApplied = (value: unknown): void => {
      const token = (value as { readonly token?: unknown } | null)?.token;
      if (typeof token !== 'number' || !Number.isSafeInteger(token)) return;
      this.root.token = token;
      // An upgrade of a shared grant applies to all its handles.
      for (const hold of this.isShared ? [this.root, ...(this.root.#sharers ?? [])] : [this]) hold.#isShared = false;
    };
    return this.#submit(
      new HoldOperation(this, { message: (...header) => ['upgrade', ...header, this.handle], onApplied }),
    );
  }

  downgrade(): Promise<void> {
    const onApplied = (): void => {
      this.root.#isShared = true;
    };
    return this.#submit(
      new HoldOperation(this, { message: (...header) => ['downgrade', ...header, this.handle], onApplied }),
    );
  }

  #submit(operation: AwaitedOperation<void>): Promise<void> {
    this.session.submitUrgent(operation);
    this.host.flushSoon();
    return operation.deferred.promise;
  }

  /** Releases the lock. Resolves when that is acknowledged. */
  release(): Promise<void> {
    const loss = this.loss('not-applied');
    if (loss !== undefined) {
      this.session.vacate(this);
      return rejection(loss);
    }
    if (this.isReleased) return rejection(this.releasedError());
    return this.#release(new Release(this));
  }

  #release(operation: Release): Promise<void> {
    this.isReleased = true;
    this.#publishEnd(undefined);
    this.#unobserve();
    // Keep the deadline until the response, because a re-entry on its way may still share the hold.
    this.root.#sharers?.delete(this);
    return this.#submit(operation);
  }

  /** The error for calls that need a lock which its holder has released. */
  releasedError(): LockdError {
    return finalError('LOCKD_NOT_HELD', `lock ${JSON.stringify(this.spec.name)} has been released already`);
  }

  /**
   * Releases the lock, and settles when that is done or has taken too long. Failures go to `onReleaseError`. Resolves
   * with the loss if the lock had ended while its holder still relied on it. Never rejects. `isInBackground` means that
   * the program goes on before that.
   */
  async releaseQuietly(isInBackground: boolean): Promise<LockLost | undefined> {
    const { timers, releaseTimeoutMs, calls } = this.host;
    const now = timers.now();
    timers.enforce(now);
    const loss = this.loss('applied', now);
    if (loss !== undefined) this.session.vacate(this);
    if (loss !== undefined || this.isReleased) return loss;
    const release = new TimedRelease(this);
    if (isInBackground) release.backgroundNumber = calls.backgroundReleases.add(this.root.spec.wireNames);
    timers.schedule(release, now.monotonicMs + releaseTimeoutMs);
    try {
      await this.#release(release);
    } catch (error) {
      // The caller gets the loss from `lossWhileHeld`, so it is not also reported as a failed release.
      if (this.lossWhileHeld === undefined) this.host.reportReleaseError(error);
    }
    return this.lossWhileHeld;
  }

  released(): void {
    const { root } = this;
    // While others share its hold, a released root stays for their deadline.
    if (root !== this) this.#finish();
    if (root.isReleased && (root.#sharers?.size ?? 0) === 0) root.#finish();
  }

  /**
   * The server had no such grant any more when the release arrived. Returns the loss, unless the lock's own deadline
   * has passed since the release was sent: then only the release was late.
   */
  releasedBefore(): LockLost | undefined {
    if (this.#state === 'held') this.#noteEnd('unknown');
    this.released();
    return this.#lossWhileHeld === undefined ? undefined : this.#lostError(this.#lossWhileHeld, 'not-applied');
  }

  /**
   * Releases a grant that the client already considers lost. Idempotent; the release is retried until it is
   * acknowledged.
   */
  discard(): void {
    if (this.#isDiscarded || this.isReleased || this.session.isOver) return;
    this.#isDiscarded = true;
    this.session.submitUrgent(new Discard(this.handle, true));
    this.host.flushSoon();
  }

  // Its loss.

  /** The server has ended the grant. */
  ended(reason: EndReason, forcedBy?: ForcedBy): void {
    if (this.#state !== 'held') return;
    this.root.#forcedBy ??= forcedBy;
    // If one of several names was stolen, the server reserves the others until each handle of the hold is given back.
    const isPartlyStolen = reason === 'stolen' && typeof this.root.spec.wireNames !== 'string';
    const handles = isPartlyStolen ? [this, ...(this.#sharers ?? [])] : [];
    this.lose(reason === 'wait-timeout' || reason === 'cancelled' || reason === 'deadlock' ? 'unknown' : reason);
    for (const hold of handles) hold.discard();
  }

  /** Marks the lock as lost, permanently. The signal aborts before this returns. */
  lose(reason: LossReason): void {
    if (this.#state !== 'held') return;
    if (this.isReleased) this.#noteEnd(reason);
    this.#finish();
    if (!this.isReleased) {
      this.#lossReason = reason;
      this.session.lingering?.add(this);
      this.#publishEnd(reason);
      this.#causeOfLoss = this.#causeOf(reason);
      this.#abort(reason);
      this.onLost?.();
    }
    for (const sharer of this.#sharers ?? []) sharer.lose(reason);
    this.root.#sharers?.delete(this);
    this.released();
  }

  #causeOf(reason: LossReason): string | Interruption | undefined {
    const { connector, timers } = this.host;
    if (reason === 'session-expired')
      return connector.authFailure ?? timers.interruptionOf(this.session.ttlMs, this.#now());
    const { leaseMs, options } = this.#deadline === undefined ? this.root.spec : this.spec;
    const limitMs = reason === 'lease-expired' ? leaseMs : reason === 'max-hold' ? options?.maxHoldMs : undefined;
    return limitMs === undefined ? undefined : timers.interruptionOf(limitMs, this.#now());
  }

  /** Returns the loss, if the lock was lost. `outcome` is that of the call that fails with the loss. */
  loss(outcome: Outcome = 'applied', now: Instant = this.#now()): LockLost | undefined {
    if (this.isReleased) return undefined;
    if (this.#lossReason === undefined && this.#state === 'held' && this.remainingMs(now) === 0) {
      this.host.timers.enforce(now);
      // This may be called from a listener for another lock's loss, before this lock was processed.
      if (this.session.endReason !== undefined) this.lose(this.session.endReason);
      // Only the wall clock shows that the deadline has passed, and by too little to make the client check every
      // deadline.
      else if (this.#lossReason === undefined && this.root.#ownRemainingMs(now) <= 0) this.root.#expire(now);
      else if (this.#lossReason === undefined && this.#ownRemainingMs(now) <= 0) this.#expire(now);
    }
    return this.#lossReason === undefined ? undefined : this.#lostError(this.#lossReason, outcome);
  }

  /**
   * Set if the server ended the lock while its holder still relied on it, and the holder has released it since. This
   * happens after a steal, or a suspension that neither clock showed. Another holder may have run concurrently.
   */
  get lossWhileHeld(): LockLost | undefined {
    return this.#lossWhileHeld === undefined ? undefined : this.#lostError(this.#lossWhileHeld, 'applied');
  }

  /** Called if the lock ends after its release was sent, and before that is acknowledged. */
  #noteEnd(reason: LossReason): void {
    switch (reason) {
      case 'client-closed':
      case 'session-expired':
        // This client's own deadline: the cluster was away, and the release late.
        return;
      case 'session-ended':
        if (!this.session.isEndedByService) return;
        break;
      case 'stolen':
      case 'forced':
      case 'revoked':
        break;
      default:
        if (this.root.#ownRemainingMs(this.#now()) <= 0) return;
    }
    this.#lossWhileHeld ??= reason;
  }

  #lostError(reason: LossReason, outcome: Outcome): LockLost {
    const isTaken = reason === 'stolen' || reason === 'forced';
    const forcedBy = isTaken ? this.root.#forcedBy : reason === 'session-ended' ? this.session.endedBy : undefined;
    const loss = new LockLost(reason, this.spec.name, this.root.token, outcome, this.#causeOfLoss, forcedBy);
    return this.isSignalGiven || reason === 'client-closed' ? markExpected(loss) : loss;
  }

  // Its signals.

  /** Aborts when the lock is lost. */
  get signal(): AbortSignal {
    // If nothing has run since the lock was lost, this aborts the existing signal.
    const now = this.#now();
    const loss = this.loss('applied', now);
    if (this.#lost === undefined) {
      this.#lost = new ListenedSignal(this.host.keepContext());
      if (loss !== undefined) this.#abort(loss.reason);
      else if (this.#isAskedToStop) this.#abort('client-closed');
      else if (this.isHeld(now) && this.session.renewer !== undefined) {
        this.#countedIn = this.session.renewer;
        this.#countedIn.listenerCount++;
        this.host.timers.wakeAt(now.monotonicMs + this.remainingMs(now));
      }
    }
    return this.#lost.signal;
  }

  #abort(reason: LossReason): void {
    if (this.#lost === undefined) return;
    abortedSignals.keep(this.#lost.signal, this.#now().monotonicMs);
    // Many locks may be lost at once, and capturing a useless stack trace would take most of the time.
    this.#lost.abort(withoutStack(() => this.#lostError(reason, 'applied')));
  }

  #unobserve(): void {
    if (this.#countedIn !== undefined) this.#countedIn.listenerCount--;
    this.#countedIn = undefined;
  }

  /** Called when the client closes. Aborts the signal, but the lock is held until the work under it has returned. */
  askToStop(): void {
    if (this.#state !== 'held' || this.isReleased) return;
    this.#isAskedToStop = true;
    this.#abort('client-closed');
  }

  /** Whether the program has read the signal, and `close()` has aborted it. */
  get isInterrupted(): boolean {
    return this.isSignalGiven && (this.#isAskedToStop || this.#lossReason === 'client-closed');
  }

  /** The error for work under this lock that `close()` has interrupted. */
  closedLoss(): LockLost {
    return this.#lostError('client-closed', 'applied');
  }

  /** Aborts when another request announces a steal. */
  get wanted(): AbortSignal {
    this.#wanted ??= new ListenedSignal(this.host.keepContext());
    return this.#wanted.signal;
  }

  isWanted(): void {
    this.#wanted ??= new ListenedSignal(this.host.keepContext());
    this.#wanted.abort(undefined);
  }

  // Its deadline.

  onDue(now: Instant): void {
    if (this.#state !== 'held') return;
    if (this.#ownRemainingMs(now) > 0) this.#scheduleDeadline(now);
    else this.#expire(now);
  }

  /** Adds the deadline to the heap. Called again if the wall clock runs ahead of the heap's monotonic clock. */
  #scheduleDeadline(now: Instant): void {
    if (this.#state !== 'held' || this.#deadline === undefined) return;
    // Never use the current moment. If only rounding keeps the deadline from being over, it would be taken from the
    // heap again at once, forever.
    const due = now.monotonicMs + Math.max(this.#deadline.remainingMs(now), 0.001);
    const { timers } = this.host;
    timers.leases.add(this, due);
    timers.wakeAt(due);
  }

  /** Ends the hold because its own lease or `maxHold` has passed. */
  #expire(now: Instant): void {
    const reason = (this.#deadline?.leaseRemainingMs(now) ?? 0) <= 0 ? 'lease-expired' : 'max-hold';
    // After this hold was released, others may still share it.
    const delayed = [this, ...(this.#sharers ?? [])].find((hold) => hold.wantsDelay);
    this.lose(reason);
    // Do not discard the grant: the server would count that as a release, and skip the lock delay. It will expire the
    // grant itself shortly. A re-entry is discarded, because the server does not know its deadline.
    if (delayed !== undefined && this.root === this) this.session.lostWithDelay(delayed.handle);
    else this.discard();
  }

  #finish(): void {
    if (this.#state === 'over') return;
    this.#state = 'over';
    this.#unobserve();
    this.host.timers.leases.remove(this);
    this.session.requests.delete(this.handle);
  }

  #publishEnd(reason: LossReason | undefined): void {
    if (this.#heldFromMs === undefined) return;
    const heldMs = this.#now().monotonicMs - this.#heldFromMs;
    publishHoldEnd({ name: this.spec.name, heldMs, token: this.root.token }, reason);
  }

  #now(): Instant {
    return this.host.timers.now();
  }
}
