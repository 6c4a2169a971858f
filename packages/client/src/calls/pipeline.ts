import type { ClusterIdCheck } from '../connection/cluster-id-check.ts';
import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { countAsHandled, Deferred } from '../errors/deferred.ts';
import {
  closedError,
  expiredError,
  finalError,
  type LockdError,
  overloadedError,
  type Refusal,
  refusalError,
  unsupportedError,
} from '../errors/errors.ts';
import { LIMITS, type Outcome } from '../protocol/index.ts';
import { isWorthRetrying } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import { type Call, CallOperation, type CallResult, type CallSpec, outcomeOf } from './call.ts';
import { PendingRequests, type RequestsHost } from './pending-requests.ts';
import { type Barrier, PendingWrites, type WireNames } from './pending-writes.ts';
import {
  CALLS,
  type CallKind,
  type CallPolicy,
  type CallType,
  type Feature,
  type Fields,
  INTERNAL_READ,
} from './table.ts';

/** Delay before a request is repeated after a transient refusal. Operations use the delays of their session. */
const RETRY_MS = 100;
const WATCH_RETRY_MS = 250;
/** The node ends a wait. The client allows this much longer for that response, or `requestTimeout` if it is shorter. */
const END_OF_WAIT_MS = 1000;

/** The pipeline's interface to its client. */
export interface PipelineHost extends RequestsHost {
  readonly session: Session;
  readonly requestTimeoutMs: number;
  readonly maxPending: number;
  /** The cluster level, as far as the client knows it. */
  readonly level: number;
  /** False until a client that connects in the background has a session, and has checked its endpoints. */
  readonly isReady: boolean;
  /** Whether the endpoints are known to belong to one cluster. */
  readonly isOneCluster: boolean;
  /** Its `refusal` is set if they belong to two. */
  readonly clusterIdCheck: ClusterIdCheck | undefined;
  readonly isClosing: boolean;
  /** Whether an operation would be sent before the end of the session. This stays true while `close` is delayed. */
  readonly acceptsOperations: boolean;
  /** Makes `close` keep the session open until `work` has settled, within its timeout. */
  delayClose(work: Promise<unknown>): void;
  noResponse(timeoutMs: number, outcome: Outcome): LockdError;
}

/**
 * The path of every call. Its row in `table.ts` decides what each stage does:
 *
 * 1. Admit it, unless the client is closing, its signal has aborted, or too many calls are pending.
 * 2. Hold it until the cluster is known and earlier writes are acknowledged. Then check the cluster level. A held call
 *    is in no queue, so it cannot block the write that it waits for.
 * 3. Send it under a request ID, or as an operation of the session.
 * 4. Repeat it after a transient failure.
 * 5. Settle it with the response, or at its deadline, its signal or `close()`. Nothing is sent for it afterwards: an
 *    operation that was queued during an outage could undo what other clients have done since.
 */
export class CallPipeline {
  readonly backgroundReleases: PendingWrites<Call>;
  readonly requests: PendingRequests;
  /** Throws LOCKD_CLOSED if only running bodies may call, and the caller is none. Returns whether it is one. */
  checkCaller: () => boolean = () => false;

  readonly #host: PipelineHost;
  readonly #pending = new Set<Call>();
  readonly #held = new Set<Call>();
  /** The held calls that `resume` checks. The others wait at a barrier, which adds them when it passes. */
  readonly #due = new Set<Call>();
  readonly #orderedOperations = new PendingWrites(this.#due);
  readonly #counts = new Map<CallKind | undefined, number>();
  #cleanupCount = 0;
  #lastNumber = 0;
  #watches: 'open' | 'draining' | 'ended' = 'open';
  /** Resolves when no call is left that `close` waits for. */
  #finished: Deferred<void> | undefined;
  readonly #finishing = new Set<Call>();

  constructor(host: PipelineHost) {
    this.#host = host;
    this.backgroundReleases = new PendingWrites(this.#due);
    this.requests = new PendingRequests(host);
  }

  /** Whether a caller waits for a response. */
  get isAwaited(): boolean {
    return this.#pending.size > this.#cleanupCount;
  }

  /** Resolves with the response. `fields` may be a function of the rest of `spec.waitMs`. */
  call<Type extends CallType>(
    type: Type,
    fields: Fields<Type> | ((waitMs: number) => Fields<Type>),
    spec: CallSpec = {},
  ): Promise<unknown> {
    return this.#promised(type, CALLS[type], typeof fields === 'function' ? fields : () => fields, spec);
  }

  /** A read that the client makes for itself. It is never held. */
  read<Type extends 'inspect' | 'status'>(type: Type, fields: Fields<Type>): Promise<unknown> {
    return this.#promised(type, INTERNAL_READ, () => fields, {});
  }

  /** A call on a held lock. `send` submits its operation, which continues if the call times out or is aborted. */
  onHeldLock(type: CallType, send: () => Promise<void>, spec: CallSpec): Promise<void> {
    return this.#promised(type, CALLS[type], send, spec) as Promise<void>;
  }

  /** Starts a watch, and returns a function that drops it. May call `result` before it returns. */
  watch(fields: Fields<'watch'>, spec: CallSpec, result: CallResult): () => void {
    try {
      const call = this.#begin('watch', CALLS.watch, () => fields, spec, result);
      return () => void this.#remove(call);
    } catch (error) {
      result.fail(error);
      return () => {};
    }
  }

  #promised(type: CallType, policy: CallPolicy, request: Call['request'], spec: CallSpec): Promise<unknown> {
    const deferred = new Deferred<unknown>();
    const fail = (error: unknown): void => {
      // The caller aborted the call, so an unhandled rejection is not worth reporting.
      if (spec.signal?.aborted === true) countAsHandled(deferred.promise);
      deferred.fail(error);
    };
    try {
      this.#begin(type, policy, request, spec, { resolve: deferred.resolve, fail });
    } catch (error) {
      fail(error);
    }
    return deferred.promise;
  }

  #begin(type: CallType, policy: CallPolicy, request: Call['request'], spec: CallSpec, result: CallResult): Call {
    const isInside = policy.drain === 'bodies' ? this.checkCaller() : spec.isInside === true;
    if (policy.lane === 'watch' && this.endsWatch(isInside)) throw closedError('not-applied');
    this.admit(policy, spec.signal);
    const { timers } = this.#host;
    const now = timers.now();
    const isOrdered = policy.isOrdered === true;
    const call: Call = {
      number: ++this.#lastNumber,
      type,
      policy,
      spec,
      request,
      result,
      startMs: now.monotonicMs,
      isInside,
      barriers: [
        this.releaseBarrier(policy, spec.names),
        isOrdered && policy.lane === 'read' ? this.#orderedOperations.barrier() : undefined,
      ],
      quotaBarrier: type === 'keyed-acquire' ? this.backgroundReleases.barrier() : undefined,
      orderNumber: isOrdered && policy.lane === 'session' ? this.#orderedOperations.add([]) : 0,
      operation: undefined,
      id: 0,
      sentMs: now.monotonicMs,
      sentWaitMs: 0,
      uncertainCount: 0,
      lastRefusal: undefined,
      deadline: undefined,
      repeat: undefined,
      onAbort: () => {
        timers.enforceNow();
        this.#fail(call, spec.signal?.reason);
      },
    };
    this.#pending.add(call);
    this.#count(call, 1);
    const timeoutMs = this.#timeoutOf(call);
    if (Number.isFinite(timeoutMs))
      call.deadline = timers.alarmIn(timeoutMs, now, () => this.#timeOut(call, timeoutMs));
    if (spec.signal !== undefined) onAbort(spec.signal, call);
    if (this.#host.isClosing && policy.close === 'await') this.#finishBeforeClose(call);
    // A watch fails no sooner than the end of the turn, so that a catch-and-retry loop cannot starve timers and sockets.
    const isWatch = policy.lane === 'watch';
    // An operation must not overtake one whose barrier has just passed.
    const mustQueue = this.#due.size > 0 && (isOrdered || (policy.lane === 'session' && policy.after !== 'nothing'));
    if (isWatch || mustQueue || this.#waitsForCluster(policy) || barrierOf(call) !== undefined) this.#hold(call);
    else this.#send(call);
    return call;
  }

  // Admit.

  /** Throws unless a new call may begin. `count` is the number of pending calls of its kind. */
  admit(policy: CallPolicy, signal: AbortSignal | undefined, count: number = this.#countOf(policy)): void {
    const host = this.#host;
    // A lock of a closed client is lost, and the call reports that.
    const isOnHeldLock = policy.lane === 'lock' && policy.close === 'send';
    if (host.isClosing && !isOnHeldLock && !(policy.close === 'await' && host.acceptsOperations))
      throw closedError('not-applied');
    if (signal?.aborted === true) throw signal.reason;
    if (host.clusterIdCheck?.refusal !== undefined && this.#waitsForCluster(policy)) throw host.clusterIdCheck.refusal;
    const kind = policy.counts;
    if (kind === undefined || (kind === 'early operations' && host.isReady)) return;
    if (kind === 'watches' && count >= LIMITS.maxWatches) {
      const message = `this client already has ${LIMITS.maxWatches} watches: end some of them, or use another client`;
      throw finalError('LOCKD_LIMIT', message);
    }
    if (kind !== 'watches' && count >= host.maxPending)
      throw overloadedError(
        `${count} ${kind} of this client are pending: wait for earlier ones, or raise \`maxPending\``,
      );
  }

  #countOf({ counts }: CallPolicy): number {
    return this.#counts.get(counts) ?? 0;
  }

  #count({ policy, spec }: Call, change: 1 | -1): void {
    this.#counts.set(policy.counts, this.#countOf(policy) + change);
    if (spec.isCleanup === true) this.#cleanupCount += change;
  }

  #timeoutOf({ policy, spec }: Call): number {
    const { requestTimeoutMs, isReady } = this.#host;
    const { timeoutMs, waitMs = 0, isCleanup } = spec;
    if (timeoutMs !== undefined) return timeoutMs;
    if (waitMs > 0) return waitMs + Math.min(requestTimeoutMs, END_OF_WAIT_MS);
    // The end of its session bounds an operation without a timeout, but the first session may never open.
    const isBounded = policy.timeout === 'requestTimeout' || (policy.lane === 'session' && !isReady);
    return isBounded && isCleanup !== true ? requestTimeoutMs : Number.POSITIVE_INFINITY;
  }

  // Hold.

  /** Returns the barrier behind which a call observes the background releases that are pending now. */
  releaseBarrier({ after }: CallPolicy, names: WireNames | undefined): Barrier<Call> | undefined {
    return after === 'nothing' ? undefined : this.backgroundReleases.barrier(after === 'own-names' ? names : undefined);
  }

  /** Returns LOCKD_UNSUPPORTED if the cluster's level is too low. Older nodes would ignore or reject the feature. */
  levelError(feature: Feature | undefined): LockdError | undefined {
    const { level, isReady } = this.#host;
    return feature !== undefined && isReady && level < feature[0]
      ? unsupportedError(feature[1], feature[0], level)
      : undefined;
  }

  #waitsForCluster({ needs }: CallPolicy): boolean {
    const { isReady, isOneCluster } = this.#host;
    return needs !== 'nothing' && !(isReady && (isOneCluster || needs === 'first-session'));
  }

  #hold(call: Call): void {
    this.#held.add(call);
    this.#due.add(call);
    this.#host.flushSoon();
  }

  /** Sends the held calls that may go on, in the order in which they were made. */
  resume(): void {
    if (this.#due.size === 0) return;
    const free: Call[] = [];
    for (const call of this.#due) {
      if (this.#waitsForCluster(call.policy)) continue;
      this.#due.delete(call);
      const barrier = barrierOf(call);
      if (barrier === undefined) free.push(call);
      else barrier.waiters.add(call);
    }
    for (const call of free.sort((one, other) => one.number - other.number))
      if (this.#held.delete(call)) this.#send(call);
  }

  // Send.

  #send(call: Call): void {
    const host = this.#host;
    const { lane, feature } = call.policy;
    const unsupported = this.levelError(feature);
    if (unsupported !== undefined) this.#fail(call, unsupported);
    else if (lane === 'lock') {
      call.uncertainCount++;
      (call.request(0) as Promise<unknown>).then(
        (value) => this.answered(call, value),
        (error: unknown) => this.#fail(call, error),
      );
    } else if (lane !== 'session') this.requests.add(call);
    else if (!host.acceptsOperations) this.#fail(call, closedError(outcomeOf(call)));
    else {
      call.operation = new CallOperation(host.session, call, this);
      host.session.submitUrgent(call.operation);
      host.flushSoon();
    }
  }

  // Repeat.

  /** Handles the refusal of a request ID. Returns whether it belongs to a call. */
  requestRefused(id: number, refusal: Refusal): boolean {
    const call = this.requests.find(id);
    if (call === undefined) return false;
    this.requests.forget(call);
    if (refusal.outcome === 'not-applied') call.uncertainCount--;
    if (refusal.code === 'LOCKD_OVERLOADED' && refusal.retryable && call.quotaBarrier !== undefined) {
      // The releases may make room. Once is enough.
      call.barriers = [call.quotaBarrier];
      call.quotaBarrier = undefined;
      this.#hold(call);
    } else if (this.refused(call, refusal) === 'retry')
      this.requests.addLater(call, call.policy.lane === 'watch' ? WATCH_RETRY_MS : RETRY_MS);
    return true;
  }

  refused(call: Call, refusal: Refusal): 'retry' | undefined {
    if (this.#pending.has(call) && isRepeatedAfter(call, refusal)) {
      // The session does not report when it sends an operation again.
      if (call.operation === undefined) call.lastRefusal = refusal;
      return 'retry';
    }
    this.#fail(call, refusalError(refusal));
    return undefined;
  }

  abandoned(call: Call, error: LockdError): void {
    const outcome = outcomeOf(call);
    const repeat = repeatOf(call);
    if (error.code !== 'LOCKD_SESSION_EXPIRED') this.#fail(call, error);
    else if (repeat === 'always' || (repeat === 'if-not-applied' && outcome === 'not-applied')) this.#sendAgain(call);
    else this.#fail(call, expiredError(outcome));
  }

  /** Sends a call again as a new operation. It is held first, because its session may be ending right now. */
  #sendAgain(call: Call): void {
    if (!this.#pending.has(call)) return;
    if (outcomeOf(call) === 'unknown') call.uncertainCount++;
    call.operation = undefined;
    this.#hold(call);
  }

  // Settle.

  /** Handles the response to a request ID. */
  requestAnswered(id: number, value: unknown): void {
    const call = this.requests.find(id);
    if (call !== undefined) this.answered(call, value);
  }

  answered(call: Call, value: unknown): void {
    if (!this.#pending.has(call)) call.spec.onLateResponse?.(value);
    else if (call.spec.onResponse?.(value, Math.floor(call.sentMs - call.startMs)) === 'more') this.#sendAgain(call);
    else {
      this.requests.forget(call);
      this.#remove(call);
      call.result.resolve(value);
    }
  }

  #timeOut(call: Call, timeoutMs: number): void {
    const { lastRefusal } = call;
    const outcome = outcomeOf(call);
    this.#fail(
      call,
      lastRefusal === undefined
        ? this.#host.noResponse(Math.ceil(timeoutMs), outcome)
        : refusalError({ ...lastRefusal, outcome }),
    );
  }

  #fail(call: Call, error: unknown): void {
    // First, so that `close` waits for the release that this may add.
    if (this.#pending.has(call) && outcomeOf(call) === 'unknown') call.spec.onUncertain?.(call.operation);
    if (this.#remove(call)) call.result.fail(error);
  }

  /** Returns whether the call was pending. */
  #remove(call: Call): boolean {
    if (!this.#pending.delete(call)) return false;
    const { policy, operation, deadline } = call;
    this.#count(call, -1);
    this.#held.delete(call);
    this.#due.delete(call);
    barrierOf(call)?.waiters.delete(call);
    if (policy.lane === 'session') operation?.session.withdraw(operation);
    else if (policy.lane !== 'lock') this.requests.remove(call);
    if (deadline !== undefined) this.#host.timers.waits.remove(deadline);
    offAbort(call.spec.signal, call);
    this.#orderedOperations.settled(call.orderNumber);
    if (this.#finishing.delete(call) && this.#finishing.size === 0) this.#finished?.resolve();
    return true;
  }

  // Events that end many calls.

  /** Fails each call for which `errorOf` returns an error. An operation that was sent is left to its session. */
  #failWhere(errorOf: (call: Call) => LockdError | false | undefined): void {
    for (const call of [...this.#pending]) {
      const isSent = call.policy.lane === 'lock' ? !this.#held.has(call) : (call.operation?.seq ?? 0) !== 0;
      const error = isSent ? undefined : errorOf(call);
      if (error !== undefined && error !== false) this.#fail(call, error);
    }
  }

  /** Called when the level is known for the first time, or may have fallen because of a successor cluster. */
  failUnsupported(): void {
    this.#failWhere(({ policy }) => this.levelError(policy.feature));
  }

  failForTwoClusters(error: LockdError): void {
    this.#failWhere(({ policy }) => this.#waitsForCluster(policy) && error);
  }

  /** Begins the drain: cancels the acquires and watches, except those of running bodies. */
  drain(): void {
    if (this.#watches === 'open') this.#watches = 'draining';
    this.#failAsClosed((call) => call.policy.close === 'cancel' && !call.isInside);
  }

  /** Ends all watches, and all later ones. */
  endWatches(): void {
    this.#watches = 'ended';
    this.#failAsClosed(({ policy }) => policy.lane === 'watch');
  }

  /** Whether `close()` has ended the watches with this `isInside`. */
  endsWatch(isInside: boolean): boolean {
    return this.#watches === 'ended' || (this.#watches === 'draining' && !isInside);
  }

  /** Ends the calls that a closing client does not finish, and delays the end of the session for the others. */
  close(): void {
    this.endWatches();
    this.#failAsClosed(({ policy }) => policy.close === 'cancel' || policy.close === 'fail');
    for (const call of this.#pending) {
      const isInSession = call.operation !== undefined || (call.policy.lane === 'lock' && !this.#held.has(call));
      if (call.policy.close === 'await' || !isInSession) this.#finishBeforeClose(call);
    }
  }

  #finishBeforeClose(call: Call): void {
    if (this.#finishing.size === 0) {
      this.#finished = new Deferred();
      this.#host.delayClose(this.#finished.promise);
    }
    this.#finishing.add(call);
  }

  /** Called when the client has stopped, after its session has abandoned its operations. */
  stop(): void {
    this.endWatches();
    this.#failAsClosed(() => true);
  }

  #failAsClosed(isEnded: (call: Call) => boolean): void {
    this.#failWhere((call) => isEnded(call) && closedError(outcomeOf(call)));
  }
}

/** The first barrier of a call that has not passed. */
function barrierOf({ barriers }: Call): Barrier<Call> | undefined {
  return barriers.find((barrier) => barrier?.isPassed === false);
}

function repeatOf({ policy, spec }: Call): CallPolicy['repeat'] {
  return spec.timeoutMs === undefined || policy.repeat === 'always' ? policy.repeat : 'if-not-applied';
}

function isRepeatedAfter(call: Call, refusal: Refusal): boolean {
  const { policy, spec } = call;
  if (policy.lane === 'watch') return refusal.retryable;
  // The node has ended one part of a longer wait.
  if (refusal.code === 'LOCKD_BUSY')
    return call.sentWaitMs > 0 && call.sentMs + call.sentWaitMs < call.startMs + (spec.waitMs ?? 0) - 1;
  // An acquire that may be queued already keeps its place.
  if (refusal.code === 'LOCKD_OVERLOADED' && policy.failsAtOverload === true && call.uncertainCount === 0) return false;
  return repeatOf(call) !== 'never' && isWorthRetrying(refusal);
}
