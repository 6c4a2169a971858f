import { CALLS } from '../calls/table.ts';
import { type AbortTarget, offAbort, onAbort } from '../errors/abort-relay.ts';
import { countAsHandled, Deferred } from '../errors/deferred.ts';
import { type LockdError, type LossReason, type Refusal, refusalError, unauthorizedError } from '../errors/errors.ts';
import { shownHolder } from '../errors/shown.ts';
import type { ClientMessage, EndReason, ForcedBy, GrantDetail, HolderInfo, Outcome } from '../protocol/index.ts';
import { Acquire } from '../session/acquire.ts';
import { isWorthRetrying, Operation, PlainOperation } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import type { Instant } from '../time/clock.ts';
import type { Deadline } from '../time/deadline-heap.ts';
import type { Answers } from './answers.ts';
import type { Blocker } from './blockers.ts';
import { forgottenLocks } from './forgotten-locks.ts';
import { GrantDeadline } from './grant-deadline.ts';
import { GrantTimeBound } from './grant-time-bound.ts';
import { Hold } from './hold.ts';
import { Discard } from './hold-operations.ts';
import type { RequestHost } from './request-host.ts';
import {
  endError,
  endedEarlyError,
  firstWireName,
  type OwnLock,
  type RequestSpec,
  rewordRefusal,
  selfDeadlockError,
  unansweredError,
  waitTimeoutError,
} from './request-spec.ts';

/**
 * After a wait has timed out, the request stays open for this long. The response to its cancel tells whether the lock was
 * granted in the meantime.
 */
const CANCEL_ANSWER_MS = 1000;
/** How long before its timeout a request looks up its blocker, so that the response arrives in time. */
const ASK_BEFORE_MS = 250;
/**
 * If a semaphore has another limit than the one asked for, the request is sent again at once this many times, and after
 * that at intervals.
 */
const MAX_QUICK_LIMITS = 3;

const SETTLED: Deferred<unknown> = new Deferred<unknown>();

/**
 * `pending`: unsent or unanswered. `waiting`: queued. `confirming`: granted, but the client must first acknowledge the
 * grant or restart its lease. `held`: the caller has the lock, and `Hold` takes over. `over`: rejected or cancelled, or
 * the grant ended before the caller received it.
 */
type State = 'pending' | 'waiting' | 'confirming' | 'held' | 'over';

/**
 * A lock request, until its caller has the lock or an error. As a heap entry, it represents the request's next timeout.
 */
export class LockRequest extends Acquire implements Deadline, AbortTarget {
  dueMs = 0;
  heapIndex = -1;

  readonly host: RequestHost;
  readonly spec: RequestSpec;
  session: Session;
  deferred: Deferred<unknown> = new Deferred<unknown>();

  readonly #answers: Answers<unknown>;
  #state: State = 'pending';
  /** The lock, from its grant on. */
  #hold: Hold | undefined;
  /** When the wait times out, on the monotonic clock. */
  #timeoutAtMs = 0;
  /** When the server must have answered, on the monotonic clock. */
  #answerUntilMs = Number.POSITIVE_INFINITY;
  /** When waiting for a lock of the request's own caller counts as a deadlock, on the monotonic clock. */
  #stuckFromMs = Number.POSITIVE_INFINITY;
  /** When the request looks up its blocker, on the monotonic clock. */
  #askFromMs = Number.POSITIVE_INFINITY;
  #blocker: Blocker | undefined;
  /** The semaphore's current limit, if it is smaller than the requested one. */
  #limit: number | undefined;
  #limitsTried = 0;
  /** Whether a background release was pending at the call. Its lock counts for the quota until it is applied. */
  #followsRelease = false;
  #isCancelled = false;
  #isDiscarded = false;
  /** Whether the wait has timed out, and the response to the cancel will decide the outcome. */
  #isTimedOut = false;
  /** Set while the request waits with a `maxHold`. */
  #grantTimeBound: GrantTimeBound | undefined;

  constructor(host: RequestHost, session: Session, spec: RequestSpec, answers: Answers<unknown>) {
    super();
    this.host = host;
    this.session = session;
    this.spec = spec;
    this.#answers = answers;
  }

  get handle(): number {
    return this.seq;
  }

  /** The lock, once its caller has it. */
  get hold(): Hold | undefined {
    return this.#state === 'held' ? this.#hold : undefined;
  }

  get isReentry(): boolean {
    return this.spec.options?.reenter !== undefined;
  }

  get hasHold(): boolean {
    return this.#hold !== undefined;
  }

  get needsUpdates(): boolean {
    if (this.#state === 'held') return this.#hold?.isOver === false;
    return !this.#isCancelled && this.#state !== 'over' && this.#state !== 'pending';
  }

  get wantsDelay(): boolean {
    return this.#hold?.wantsDelay === true;
  }

  /** Starts the wait deadline, and listens to the user's signal. If `wait` is 0, only the timeout applies. */
  begin(now: Instant, requestTimeoutMs: number): void {
    const { waitMs, answerMs, ownHold, signal } = this.spec;
    this.#timeoutAtMs = now.monotonicMs + (waitMs === 0 ? (answerMs ?? requestTimeoutMs) : waitMs);
    if (answerMs !== undefined) this.#answerUntilMs = now.monotonicMs + answerMs;
    if (ownHold !== undefined) this.#stuckFromMs = now.monotonicMs + ownHold.timeoutMs;
    if (waitMs > 0 && !this.spec.isEndless && this.spec.options?.latch === undefined)
      this.#askFromMs = this.#timeoutAtMs - Math.min(ASK_BEFORE_MS, waitMs / 2);
    this.#scheduleCheck(now);
    if (signal !== undefined) onAbort(signal, this);
    // A request that only waits may overtake a release, because it then queues behind it. A re-entry shares a held lock.
    const { options, wireNames } = this.spec;
    const onlyWaits = waitMs > 0 && options?.steal === undefined && options?.skipIfRunning === undefined;
    if (!onlyWaits && !this.isReentry) this.barrier = this.host.calls.releaseBarrier(CALLS.acquire, wireNames);
    this.#followsRelease = !this.host.calls.backgroundReleases.isEmpty && !this.isReentry;
  }

  moveTo(session: Session, error: LockdError): boolean {
    const { options } = this.spec;
    if (options?.reenter !== undefined || options?.holding !== undefined) {
      this.abandoned(error);
      return false;
    }
    this.session = session;
    return true;
  }

  override message(session: number, seq: number, acked: number): ClientMessage {
    const { wireNames, waitMs } = this.spec;
    const leaseMs = this.spec.leaseMs ?? null;
    const options = this.#limit === undefined ? this.spec.options : { ...this.spec.options, permits: this.#limit };
    return typeof wireNames === 'string'
      ? ['acquire', session, seq, acked, wireNames, waitMs, leaseMs, options]
      : ['acquire-all', session, seq, acked, wireNames, waitMs, leaseMs, options];
  }

  // Messages from the server.

  isWaiting(): void {
    if (this.#state !== 'pending') return;
    this.#state = 'waiting';
    this.#answerUntilMs = Number.POSITIVE_INFINITY;
    this.session.requests.set(this.seq, this);
    this.spec.onWaiting?.();
    // The check for a self-deadlock finds nothing if it is due before this answer.
    if (this.#stuckFromMs < this.dueMs && !this.#isCancelled) this.host.timers.schedule(this, this.#stuckFromMs);
    const maxHoldMs = this.spec.options?.maxHoldMs;
    const { renewer } = this.session;
    if (maxHoldMs !== undefined && renewer !== undefined && !this.#isCancelled)
      this.#grantTimeBound = new GrantTimeBound(this, renewer, maxHoldMs);
  }

  granted(token: number, detail: GrantDetail | null, isImmediate: boolean, isLeadersPush: boolean): void {
    if (this.#isCancelled || this.#state === 'over') {
      // Granted at the last moment, so release it.
      this.#rejectWithTimeout('unknown');
      this.#discard();
      return;
    }
    if (this.#hold === undefined) this.#take(token, detail, isImmediate, isLeadersPush);
    else if (detail?.wanted === true) this.#hold.isWanted();
  }

  #take(token: number, detail: GrantDetail | null, isImmediate: boolean, isLeadersPush: boolean): void {
    this.session.requests.set(this.seq, this);
    const root = detail?.shares === undefined ? undefined : this.#rootOf(detail.shares);
    if (detail?.shares !== undefined && root === undefined) {
      // The hold that it was to share has ended here while the response travelled, and will end at the server in a
      // moment.
      this.#discard();
      this.#finish();
      this.deferred.fail(endedEarlyError(this.spec));
      return;
    }
    const leaseMs = (root === undefined ? detail?.leaseMs : undefined) ?? this.spec.leaseMs;
    const maxHoldMs = this.spec.options?.maxHoldMs;
    let deadline: GrantDeadline | undefined;
    if (leaseMs !== undefined || maxHoldMs !== undefined) {
      const firstSentAt = this.firstSentAt as Instant;
      const since = isImmediate
        ? firstSentAt
        : (this.session.notBefore(detail?.after ?? this.seq, this) ?? firstSentAt);
      const maxHoldSince = this.#grantTimeBound?.notBefore(since, isLeadersPush) ?? since;
      const hasGrace = this.session.renewer?.hasGrace === true;
      deadline = new GrantDeadline(leaseMs, since, maxHoldMs, maxHoldSince, hasGrace);
    }
    this.#hold = new Hold(this, token, detail, deadline, root);
    if (detail?.wanted === true) this.#hold.isWanted();
    this.#leaveQueue();
    // The grant was made earlier, so an unknown part of the lease has elapsed. Restart the lease before the caller
    // receives the lock.
    const isRestarted = leaseMs !== undefined && root === undefined && !isImmediate;
    if (isRestarted || detail?.unconfirmed === true) {
      this.#state = 'confirming';
      this.session.submitUrgent(new Confirmation(this, isRestarted ? leaseMs : undefined));
      this.host.flushSoon();
      return;
    }
    this.#succeed(this.#hold);
  }

  /** Returns the hold to share with this handle, or undefined if it is over. */
  #rootOf(handle: number): Hold | undefined {
    const holder = this.session.requests.get(handle);
    return holder instanceof LockRequest ? holder.#hold?.root : undefined;
  }

  /** Called when the grant is confirmed. If that has restarted the lease, the lease counts from `since`. */
  confirmed(since: Instant | undefined): void {
    if (this.#state !== 'confirming' || this.#hold === undefined) return;
    if (since !== undefined) this.#hold.restarted(since);
    this.#succeed(this.#hold);
  }

  /** Called if the grant had ended before it could be confirmed. */
  notConfirmed(refusal: Refusal): void {
    if (this.#state !== 'confirming') return;
    this.#discard();
    this.#finish();
    this.deferred.fail(refusal.code === 'LOCKD_NOT_HELD' ? endedEarlyError(this.spec) : refusalError(refusal));
  }

  #succeed(hold: Hold): void {
    this.#state = 'held';
    this.#rest();
    if (hold.begin()) this.deferred.resolve(this.#answers.held(hold));
    else this.deferred.fail(endedEarlyError(this.spec));
    // The promise would keep the lock's object for as long as the lock is held, even if the program has forgotten it.
    this.deferred = SETTLED;
  }

  isWanted(): void {
    this.#hold?.isWanted();
  }

  ended(reason: EndReason, forcedBy?: ForcedBy): void {
    if (this.#state === 'held') {
      this.#hold?.ended(reason, forcedBy);
      return;
    }
    if (this.#state === 'over') return;
    const { onceKey, latch } = this.spec.options ?? {};
    const mayBeDone = onceKey !== undefined || latch !== undefined;
    if (reason === 'unknown' && this.#state === 'waiting' && !this.#isCancelled && mayBeDone) {
      // The request reached the front while the client was disconnected, and the job was done or the latch open.
      // Sending it again returns that result.
      this.#leaveQueue();
      this.session.requests.delete(this.seq);
      this.#askAnew();
      return;
    }
    if (reason === 'wait-timeout') {
      this.#resolveBusy();
      const own = this.#ownLock;
      if (own !== undefined && !this.#isCancelled) this.deferred.fail(selfDeadlockError(own));
    }
    if (reason === 'wait-timeout' || reason === 'cancelled') this.#rejectWithTimeout('not-applied');
    const wasConfirming = this.#state === 'confirming';
    this.#finish();
    if (!this.#isCancelled)
      this.deferred.fail(wasConfirming ? endedEarlyError(this.spec) : endError(reason, this.spec, this.#blocker));
  }

  /** Sends the request again with a new number, because the current one has its response. */
  #askAnew(): void {
    this.seq = 0;
    this.isRepeated = false;
    this.#state = 'pending';
    this.session.submit(this);
    this.host.flushSoon();
  }

  /** The response `ok` to an acquire: the job has completed or is skipped, or the latch is open. */
  override succeeded(value: unknown): void {
    if (this.#state === 'over' || this.#state === 'held') return;
    const isSkipped = (value as { readonly skipped?: unknown } | null)?.skipped === true;
    // A wait that has just timed out has not been rejected yet, and this result is more useful.
    if (!this.#isCancelled || this.#isTimedOut) this.deferred.resolve(isSkipped ? this.#answers.skipped : undefined);
    this.#finish();
  }

  override refused(refusal: Refusal): 'retry' | undefined {
    if (this.#state === 'over' || this.#state === 'held') return undefined;
    const outlastsOutage = this.spec.waitMs > 0 || this.spec.answerMs !== undefined;
    if (!this.#isCancelled && outlastsOutage && refusal.code === 'LOCKD_NO_QUORUM' && refusal.retryable) {
      this.#state = 'pending';
      return 'retry';
    }
    if (!this.#isCancelled && this.#followsRelease && refusal.code === 'LOCKD_OVERLOADED' && refusal.retryable) {
      // Once is enough, because later acquires of this client queue behind this one.
      this.#followsRelease = false;
      this.barrier = this.host.calls.backgroundReleases.barrier();
      this.#askAnew();
      return undefined;
    }
    const limit = refusal.detail?.limit;
    if (!this.#isCancelled && refusal.code === 'LOCKD_CONFLICT' && limit !== undefined) return this.#agreeOn(limit);
    this.#finish();
    if (this.#isCancelled) return undefined;
    this.#noteHolder(refusal.detail?.holder);
    const isBusy = refusal.code === 'LOCKD_BUSY' || refusal.code === 'LOCKD_DEADLOCK';
    if (isBusy && this.#answers.busy !== undefined) {
      const { holder, because, retryAfterMs } = refusal.detail ?? {};
      this.deferred.resolve(this.#answers.busy({ holder: holder && shownHolder(holder), because, retryAfterMs }));
    } else {
      this.deferred.fail(refusalError(rewordRefusal(refusal, this.spec, this.host.prefix, this.session.id)));
    }
    return undefined;
  }

  /**
   * Handles the response that the semaphore has another limit, for example during a deploy that changes it. The smaller
   * limit counts, and nobody is refused.
   */
  #agreeOn(limit: number): 'retry' | undefined {
    const wanted = this.spec.options?.permits ?? limit;
    this.#limit = limit < wanted ? limit : undefined;
    if (limit > wanted) {
      const name = firstWireName(this.spec.wireNames);
      const lowering = new PlainOperation((session, seq, acked) => ['set-limit', session, seq, acked, name, wanted]);
      // If this fails, the next response carries the current limit.
      countAsHandled(lowering.deferred.promise);
      this.session.submitUrgent(lowering);
    }
    this.#state = 'pending';
    if (++this.#limitsTried > MAX_QUICK_LIMITS) return 'retry';
    this.#askAnew();
    return undefined;
  }

  override abandoned(error: LockdError): void {
    if (this.#state === 'over' || this.#state === 'held') return;
    this.#finish();
    if (!this.#isCancelled) this.deferred.fail(error);
  }

  // The end of the wait.

  /** Called when the user's signal aborts. */
  onAbort(): void {
    this.host.timers.enforceNow();
    countAsHandled(this.deferred.promise);
    this.cancel(this.spec.signal?.reason);
  }

  /**
   * Rejects with `reason` at once, and takes the request back at the server in the background. Has no effect once the
   * lock is held.
   */
  cancel(reason: unknown): void {
    if (this.#state === 'held' || this.#state === 'over') return;
    this.#rest();
    this.deferred.fail(reason);
    this.#withdraw();
  }

  #withdraw(): void {
    if (this.#isCancelled) return;
    if (this.seq === 0) {
      this.#state = 'over';
      this.session.withdraw(this);
      return;
    }
    this.#isCancelled = true;
    this.#leaveQueue();
    if (this.#state === 'confirming') {
      this.#discard();
      this.#finish();
    } else {
      this.session.submitUrgent(new Discard(this.seq, false, (value) => this.#cancelled(value)));
    }
    this.host.flushSoon();
  }

  /** Called when the cancel is acknowledged. `value` is 'granted' if the lock was granted before. */
  #cancelled(value: unknown): void {
    if (value === 'granted') this.#discard();
    else this.#rejectWithTimeout('not-applied');
    if (this.#state !== 'pending') this.#finish();
  }

  lose(reason: LossReason): void {
    this.#hold?.lose(reason);
  }

  relinquish(error: LockdError): void {
    if (this.#state === 'held') this.#hold?.discard();
    else this.cancel(error);
  }

  /** Releases a grant that its caller never received. Idempotent; the release is retried until it is acknowledged. */
  #discard(): void {
    if (this.#isDiscarded || this.session.isOver) return;
    this.#isDiscarded = true;
    this.session.submitUrgent(new Discard(this.seq, false));
    this.host.flushSoon();
  }

  #finish(): void {
    if (this.#state === 'over') return;
    this.#state = 'over';
    this.#rejectWithTimeout('unknown');
    this.#leaveQueue();
    this.#rest();
    if (this.seq !== 0) this.session.requests.delete(this.seq);
    this.#hold?.neverBegan();
  }

  /** Removes the timeout and the abort listener. */
  #rest(): void {
    this.host.timers.waits.remove(this);
    offAbort(this.spec.signal, this);
  }

  #leaveQueue(): void {
    this.#grantTimeBound?.stop();
    this.#grantTimeBound = undefined;
  }

  // Timeouts.

  #scheduleCheck(now: Instant): void {
    let dueMs = this.#timeoutAtMs;
    for (const ms of [this.#answerUntilMs, this.#stuckFromMs, this.#askFromMs])
      if (ms > now.monotonicMs) dueMs = Math.min(dueMs, ms);
    this.host.timers.schedule(this, dueMs);
  }

  onDue(now: Instant): void {
    if (this.#isTimedOut) {
      // If the lookup of the blocker was answered, the cluster is only slow.
      this.#rejectWithTimeout('unknown', this.#blocker === undefined ? this.host.connector.silence : undefined);
      return;
    }
    if (this.#askFromMs <= now.monotonicMs) this.#findBlocker();
    const isUnanswered = this.#state === 'pending' && this.#answerUntilMs <= now.monotonicMs;
    const own = this.#ownLock;
    const isStuck = own !== undefined && this.#stuckFromMs <= now.monotonicMs;
    if (now.monotonicMs < this.#timeoutAtMs && !isUnanswered && !isStuck) {
      this.#scheduleCheck(now);
      return;
    }
    if (own !== undefined) {
      this.cancel(selfDeadlockError(own));
      return;
    }
    if (this.#state !== 'pending') this.#resolveBusy();
    const { connector } = this.host;
    if (this.#state === 'waiting' && this.#answers.busy === undefined && connector.link !== undefined) {
      this.#isTimedOut = true;
      this.#withdraw();
      this.host.timers.schedule(this, now.monotonicMs + CANCEL_ANSWER_MS);
      return;
    }
    const outcome = this.seq === 0 ? 'not-applied' : 'unknown';
    const { authFailure, silence } = connector;
    if (authFailure !== undefined) this.cancel(unauthorizedError(authFailure, outcome));
    else if (this.#state === 'pending') this.cancel(unansweredError(this.spec, outcome, silence));
    else
      this.cancel(waitTimeoutError(this.spec, outcome, undefined, connector.link === undefined ? silence : undefined));
  }

  #findBlocker(): void {
    this.#askFromMs = Number.POSITIVE_INFINITY;
    const { blockers, prefix, connector } = this.host;
    if (this.#state !== 'waiting' || connector.link === undefined) return;
    const lookup = blockers.find(this.spec.wireNames, this.session.id, prefix).then(async (blocker) => {
      this.#blocker = blocker;
      this.#noteHolder(blocker?.holder);
      // A session that has no other request holds nothing, so it is in no cycle.
      if (blocker !== undefined && this.session.requests.size > 1)
        this.#blocker = await blockers.withCycle(blocker, this.session.id, prefix);
    });
    countAsHandled(lookup);
  }

  /** Called with the holder of the name, if that is known. */
  #noteHolder(holder: HolderInfo | undefined): void {
    if (holder?.session !== this.session.id) return;
    const request = this.session.requests.get(holder.handle);
    // A release may be on its way.
    if (request instanceof LockRequest && request.hold?.isHeld() === true) forgottenLocks.isInTheWay(request.hold);
  }

  /** The lock that the request waits for, if the body that made it holds one. */
  get #ownLock(): OwnLock | undefined {
    if (this.#state !== 'waiting') return undefined;
    const now = this.host.timers.now();
    return this.spec.ownHold?.locks.find(({ hold }) => hold.isHeld(now));
  }

  /**
   * Rejects for a caller whose wait has timed out. Does so once. `unknown` means that the lock may have been granted
   * for a moment.
   */
  #rejectWithTimeout(outcome: Outcome, silence?: string): void {
    if (!this.#isTimedOut) return;
    this.#isTimedOut = false;
    this.#rest();
    this.deferred.fail(waitTimeoutError(this.spec, outcome, this.#blocker, silence));
  }

  /** A try that waited in the queue to the end has found the name busy. What comes later changes nothing. */
  #resolveBusy(): void {
    const { busy } = this.#answers;
    if (busy === undefined || this.spec.isEndless) return;
    const { holder, because, retryAfterMs } = this.#blocker ?? {};
    this.deferred.resolve(busy({ holder, because, retryAfterMs }));
  }
}

/**
 * Acknowledges a grant before the caller receives it. If `leaseMs` is set, it also restarts the lock's own lease, of
 * which an unknown part has elapsed.
 */
class Confirmation extends Operation {
  readonly #request: LockRequest;
  readonly #leaseMs: number | undefined;

  constructor(request: LockRequest, leaseMs: number | undefined) {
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
