import { offAbort, onAbort } from '../errors/abort-relay.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, LockdError, type Refusal, refusalError } from '../errors/errors.ts';
import type { ClientMessage, Outcome } from '../protocol/index.ts';
import { isWorthRetrying } from '../session/operation.ts';
import type { Alarm } from '../time/deadline-heap.ts';
import type { TimerQueue } from '../time/timer-queue.ts';

/** The cluster level that keyed locks need. */
export const KEYED_LEVEL = 3;

/**
 * A long wait is repeated at this interval, which keeps its place. The node adds a sixth of a request's wait to the
 * lease, so short requests keep the lease close to what was asked for.
 */
const REPEAT_WAIT_MS = 50_000;
/** Each request waits this long at most, so that its repeat arrives in time even during a failover. */
const LONGEST_WAIT_MS = 60_000;
/** Delay after a retryable refusal. */
const RETRY_MS = 100;

export interface KeyedCallsHost {
  readonly timers: TimerQueue;
  nextId(): number;
  flushSoon(): void;
  /** Makes the error for a request without a response. */
  noResponse(timeoutMs: number, outcome: Outcome): LockdError;
}

export interface KeyedCallSpec {
  build(id: number, waitMs: number): ClientMessage;
  /** How long to wait for the lock. It may be infinite. */
  readonly waitMs: number;
  /** How long the whole call may take. It may be infinite. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Whether no caller waits for the call, so that it does not keep the process alive. */
  readonly isCleanup?: boolean;
  /** For an acquire. Closing the client ends acquires, and lets other calls finish. */
  readonly acquire?: {
    /** Whether a running body made the call. */
    readonly isInside: boolean;
    /** While this returns true, the request is not sent. */
    readonly isHeldBack: (() => boolean) | undefined;
    /** Whether a background release from before the call is pending. Its lock still counts for the quota. */
    readonly isReleasing: (() => boolean) | undefined;
    /** Called if the call fails, and a request that it sent may be granted anyway. */
    onUncertain(): void;
  };
}

export interface KeyedResponse {
  readonly value: unknown;
  /** Time from the call to the sending of the request that was answered. */
  readonly sentAfterMs: number;
}

interface Call {
  readonly spec: KeyedCallSpec;
  readonly deferred: Deferred<KeyedResponse>;
  readonly startMs: number;
  /** The latest request. Responses to earlier ones are ignored. */
  id: number;
  sentMs: number;
  sentWaitMs: number;
  /** The result of `isReleasing` when the latest request was sent. */
  followsRelease: boolean;
  /** Requests whose effect is unknown. */
  uncertainCount: number;
  lastRefusal: Refusal | undefined;
  timeout: Alarm | undefined;
  repeat: Alarm | undefined;
  onAbort(): void;
}

/** Calls for keyed locks. They are safe to repeat, so each is sent until it has a response or times out. */
export class KeyedCalls {
  readonly #host: KeyedCallsHost;
  readonly #calls = new Set<Call>();
  readonly #unsent = new Set<Call>();
  readonly #sent = new Map<number, Call>();
  #cleanupCount = 0;
  #idle: Deferred<void> | undefined;

  constructor(host: KeyedCallsHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#calls.size;
  }

  /** Whether a caller waits for a response. */
  get isAwaited(): boolean {
    return this.#calls.size > this.#cleanupCount;
  }

  get hasUnsent(): boolean {
    return this.#unsent.size > 0;
  }

  /** Rejects with the node's refusal, with LOCKD_NO_QUORUM after `timeoutMs`, or with the signal's reason. */
  add(spec: KeyedCallSpec): Promise<KeyedResponse> {
    const { timers } = this.#host;
    const now = timers.now();
    const call: Call = {
      spec,
      deferred: new Deferred(),
      startMs: now.monotonicMs,
      id: 0,
      sentMs: 0,
      sentWaitMs: 0,
      followsRelease: false,
      uncertainCount: 0,
      lastRefusal: undefined,
      timeout: undefined,
      repeat: undefined,
      onAbort: () => {
        timers.enforceNow();
        this.#fail(call, spec.signal?.reason);
      },
    };
    if (Number.isFinite(spec.timeoutMs)) call.timeout = timers.alarmIn(spec.timeoutMs, now, () => this.#timeOut(call));
    if (spec.signal !== undefined) onAbort(spec.signal, call);
    this.#calls.add(call);
    if (spec.isCleanup === true) this.#cleanupCount++;
    this.#sendSoon(call);
    return call.deferred.promise;
  }

  /** Called when there is a new connection. */
  repeatAll(): void {
    for (const call of this.#sent.values()) this.#unsent.add(call);
    this.#sent.clear();
  }

  /** Appends the requests that are due. */
  take(out: ClientMessage[]): void {
    if (this.#unsent.size === 0) return;
    const { timers } = this.#host;
    const now = timers.now();
    let hasWait = false;
    for (const call of this.#unsent) {
      const { spec } = call;
      if (spec.acquire?.isHeldBack?.() === true) continue;
      this.#unsent.delete(call);
      const restMs = spec.waitMs === 0 ? 0 : Math.max(1, Math.ceil(call.startMs + spec.waitMs - now.monotonicMs));
      this.#forgetRequest(call);
      call.id = this.#host.nextId();
      call.sentMs = now.monotonicMs;
      call.sentWaitMs = Math.min(restMs, LONGEST_WAIT_MS);
      call.followsRelease = spec.acquire?.isReleasing?.() === true;
      call.uncertainCount++;
      call.lastRefusal = undefined;
      if (restMs > LONGEST_WAIT_MS) call.repeat = timers.alarmIn(REPEAT_WAIT_MS, now, () => this.#sendSoon(call));
      this.#sent.set(call.id, call);
      out.push(spec.build(call.id, call.sentWaitMs));
      hasWait ||= restMs > 0;
    }
    // A wait has no response until it ends, and the connector gives up a node that leaves a frame without any.
    if (hasWait) out.push(['status', this.#host.nextId()]);
  }

  /** Returns whether the response belongs to a call. */
  answered(id: number, value: unknown): boolean {
    const call = this.#sent.get(id);
    if (call === undefined) return false;
    this.#remove(call);
    call.deferred.resolve({ value, sentAfterMs: Math.floor(call.sentMs - call.startMs) });
    return true;
  }

  /** Returns whether the refusal belongs to a call. */
  refused(id: number, refusal: Refusal): boolean {
    const call = this.#sent.get(id);
    if (call === undefined) return false;
    const { timers } = this.#host;
    if (refusal.outcome === 'not-applied') call.uncertainCount--;
    if (!isRepeatedAfter(call, refusal)) {
      this.#fail(call, refusalError(refusal));
      return true;
    }
    this.#forgetRequest(call);
    call.lastRefusal = refusal;
    call.repeat = timers.alarmIn(RETRY_MS, timers.now(), () => this.#sendSoon(call));
    return true;
  }

  /** Ends the acquires, except those of running bodies if `keepsInside`. */
  cancelAcquires(keepsInside: boolean): void {
    for (const call of [...this.#calls]) {
      const { acquire } = call.spec;
      if (acquire !== undefined && !(keepsInside && acquire.isInside)) this.#fail(call, closedError(outcomeOf(call)));
    }
  }

  /** Resolves when no call is left. */
  whenIdle(): Promise<void> {
    if (this.#calls.size === 0) return Promise.resolve();
    this.#idle ??= new Deferred();
    return this.#idle.promise;
  }

  /** Ends all calls, and sends nothing more for them. Without `error`, the client has closed. */
  failAll(error?: LockdError): void {
    for (const call of [...this.#calls]) {
      this.#remove(call);
      call.deferred.fail(error ?? closedError(outcomeOf(call)));
    }
  }

  #timeOut(call: Call): void {
    const { lastRefusal, spec } = call;
    const outcome = outcomeOf(call);
    this.#fail(
      call,
      lastRefusal === undefined
        ? this.#host.noResponse(spec.timeoutMs, outcome)
        : refusalError({ ...lastRefusal, outcome }),
    );
  }

  #sendSoon(call: Call): void {
    this.#unsent.add(call);
    this.#host.flushSoon();
  }

  #fail(call: Call, error: unknown): void {
    // First, so that the client does not count as idle before the release that this may add.
    if (call.uncertainCount > 0) call.spec.acquire?.onUncertain();
    this.#remove(call);
    if (error instanceof LockdError) call.deferred.fail(error);
    else call.deferred.reject(error);
  }

  #forgetRequest(call: Call): void {
    this.#sent.delete(call.id);
    if (call.repeat !== undefined) this.#host.timers.waits.remove(call.repeat);
    call.repeat = undefined;
  }

  #remove(call: Call): void {
    this.#forgetRequest(call);
    this.#unsent.delete(call);
    if (this.#calls.delete(call) && call.spec.isCleanup === true) this.#cleanupCount--;
    if (call.timeout !== undefined) this.#host.timers.waits.remove(call.timeout);
    offAbort(call.spec.signal, call);
    if (this.#calls.size === 0) this.#idle?.resolve();
  }
}

function isRepeatedAfter(call: Call, refusal: Refusal): boolean {
  const { spec } = call;
  if (refusal.code === 'LOCKD_BUSY') return call.sentMs + call.sentWaitMs < call.startMs + spec.waitMs - 1;
  // Like other acquires, a new one fails at a quota or limit. One that may be queued already keeps its place.
  const isNewAcquire = spec.acquire !== undefined && call.uncertainCount === 0;
  if (refusal.code === 'LOCKD_OVERLOADED' && isNewAcquire && !call.followsRelease) return false;
  return isWorthRetrying(refusal);
}

function outcomeOf({ uncertainCount }: Call): Outcome {
  return uncertainCount > 0 ? 'unknown' : 'not-applied';
}
