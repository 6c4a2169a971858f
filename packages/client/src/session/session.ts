import type { LockdError, LossReason, Refusal } from '../errors/errors.ts';
import {
  type ClientMessage,
  type EndReason,
  type ForcedBy,
  type GrantDetail,
  LIMITS,
  ProtocolError,
  type RequestState,
} from '../protocol/index.ts';
import { REQUEST_STATE, STATE } from '../protocol/positions.ts';
import type { Instant } from '../time/clock.ts';
import { laterOf } from '../time/lease-clock.ts';
import { Acquire } from './acquire.ts';
import { ChurnMap } from './churn-map.ts';
import { LeaseRenewer, type LeaseState } from './lease-renewer.ts';
import { isWorthRetrying, type Operation } from './operation.ts';
import { OperationQueue } from './operation-queue.ts';

const WINDOW = LIMITS.window;
const MASK = WINDOW - 1;
/** Handles in the first `ask` on a connection. Each later one has twice as many, up to `maxHandlesPerAsk`. */
const FIRST_ASK = 64;

/**
 * One session: what was sent, what was answered, what is held. No IO and no clock: `take` says what to send, the
 * methods named after messages take what came, and the caller flushes.
 *
 * Invariant: `acked < every unanswered seq < nextSeq <= acked + WINDOW + 1`.
 */
export class Session {
  /** Id that the server gave the session; 0 until it is open. */
  id = 0;
  readonly nonce: string;
  /** Epoch of the newest attachment that was asked for. Opening is the first. */
  epoch = 1;
  ttlMs: number;
  /** Log index that the client had seen when it first sent `open`. Every repetition of that `open` has the same one. */
  openedAfter: number | undefined;
  openSentAt: Instant | undefined;
  /** Whether the session is open or attached on the current connection, so that operations may be sent. */
  isAttached = false;
  /** Whether `opened` was emitted. A session whose response came too late is replaced without any event. */
  isAnnounced = false;
  /** When the attach or open that is pending was sent. */
  attachSentMs: number | undefined;
  /** Highest log index that the client had seen when it sent the attach. The attach comes after it in the log. */
  attachedAfter = 0;
  /** Request id of the attach or open that is pending; 0 for an attach in the hello. */
  attachId = 0;
  /** Why the grants of this session were lost. Undefined until the session is over. */
  endReason: LossReason | undefined;
  /** Whether the server ended the session at a time when this client could still rely on it. */
  isEndedByService = false;
  /** Whether the cluster has responded that the session does not exist. See `SessionManager.confirmEnd`. */
  isEndConfirmed = false;
  /** When the cluster was last asked that. */
  probedMs: number = Number.NEGATIVE_INFINITY;
  /** The session's own `close`, the one operation that is sent after its end. */
  closing: Operation | undefined;
  /** Set if an operator is ending the session: the lost locks that the program has not released yet. */
  lingering: Set<object> | undefined;
  /** That operator. */
  endedBy: ForcedBy | undefined;
  /** Called when the last lingering lock is released. */
  onVacated: (() => void) | undefined;
  renewer: LeaseRenewer | undefined;
  /** Acquires that were answered and are not over: waiters and grants by handle. */
  readonly requests: ChurnMap<number, Acquire> = new ChurnMap<number, Acquire>();
  /** Lost grants with a `lockDelay`, until the server reports that it has ended them. */
  readonly #endingWithDelay = new Set<number>();

  #nextSeq = 1;
  #acked = 0;
  /** Unanswered operations by `seq & MASK`. */
  readonly #unanswered: (Operation | undefined)[] = new Array<Operation | undefined>(WINDOW).fill(undefined);
  #unansweredCount = 0;
  /** Number of unanswered operations that somebody waits for. */
  #awaitedCount = 0;
  /** When each of the last WINDOW numbers was first sent. */
  readonly #sentAt: (Instant | undefined)[] = new Array<Instant | undefined>(WINDOW).fill(undefined);
  /** Operations to be sent again, in order. */
  readonly #repeats: Set<Operation> = new Set<Operation>();
  #asks: number[] = [];
  /** Whether an `ask` of this attachment has no response yet. */
  #isAsking = false;
  #handlesPerAsk = FIRST_ASK;
  readonly #queue = new OperationQueue();
  /** Releases, cancels and re-entries. They are sent before the operations in `#queue`. */
  readonly #urgent = new OperationQueue();

  constructor(nonce: string, ttlMs: number) {
    this.nonce = nonce;
    this.ttlMs = ttlMs;
  }

  get isOver(): boolean {
    return this.endReason !== undefined;
  }

  get unansweredCount(): number {
    return this.#unansweredCount;
  }

  /** Operations that wait for room in the window, or for a connection. */
  get queuedCount(): number {
    return this.#queue.length;
  }

  /** Whether something could be sent if the session is attached. */
  get hasWork(): boolean {
    return (
      this.#repeats.size > 0 || this.#mayAsk || ((this.#urgent.length > 0 || this.#queue.length > 0) && this.#hasRoom)
    );
  }

  /** Whether a caller awaits a response, or may be listening for a loss. */
  get isAwaited(): boolean {
    return (this.renewer?.listenerCount ?? 0) > 0 || this.#awaitedCount > 0 || this.#urgent.awaitedCount > 0;
  }

  get #hasRoom(): boolean {
    return this.#nextSeq <= this.#acked + WINDOW;
  }

  submit(operation: Operation): void {
    this.#queueOf(operation).push(operation);
  }

  /** Withdraws an operation that was never sent and is not wanted any more. */
  withdraw(operation: Operation): void {
    operation.isWithdrawn = true;
    if (operation.isQueued) this.#queueOf(operation).withdrawOne(operation);
  }

  submitUrgent(operation: Operation): void {
    this.#urgent.push(operation);
  }

  /**
   * Puts re-entries into the urgent queue. Otherwise the release of the hold that they are to share could overtake
   * them, and another client would come in between.
   */
  #queueOf(operation: Operation): OperationQueue {
    return operation instanceof Acquire && !operation.isReentry ? this.#queue : this.#urgent;
  }

  state(now: Instant): LeaseState {
    if (this.isOver) return 'lost';
    return this.renewer?.state(now) ?? 'held';
  }

  opened(id: number, ttlMs: number, hasGrace: boolean): void {
    this.id = id;
    this.ttlMs = ttlMs;
    this.renewer = new LeaseRenewer(ttlMs, this.openSentAt as Instant, hasGrace);
    this.isAttached = true;
    this.attachSentMs = undefined;
  }

  /**
   * Resends unanswered operations in order, and queries the state of answered requests, whose pushes may have been
   * lost.
   */
  attached(): void {
    this.isAttached = true;
    this.attachSentMs = undefined;
    this.#repeats.clear();
    for (const operation of this.#sent()) this.#repeats.add(operation);
    this.#isAsking = false;
    this.#handlesPerAsk = FIRST_ASK;
    // Query waiters first, because a grant whose push was lost blocks everyone else.
    const waiting: number[] = [];
    const held: number[] = [];
    for (const request of this.requests.values())
      if (request.needsUpdates) (request.hasHold ? held : waiting).push(request.seq);
    this.#asks = waiting.concat(held);
    // One by one: a session may have lost more than fit into the arguments of one call.
    for (const handle of this.#endingWithDelay) this.#asks.push(handle);
  }

  detached(): void {
    this.isAttached = false;
    this.attachSentMs = undefined;
    this.#repeats.clear();
    this.#asks = [];
  }

  /** Appends repeats, then new messages within the window. If `mayAcquire` is false, new acquires stay queued. */
  take(now: Instant, out: ClientMessage[], mayAcquire = true): void {
    if (this.#repeats.size > 0) {
      for (const operation of this.#repeats) {
        operation.isRepeated = true;
        operation.lastSentMs = now.monotonicMs;
        out.push(operation.message(this.id, operation.seq, this.#acked));
      }
      this.#repeats.clear();
    }
    while (this.#hasRoom) {
      const operation = this.#urgent.shift() ?? (mayAcquire ? this.#queue.shift() : undefined);
      if (operation === undefined) break;
      const seq = this.#nextSeq++;
      operation.seq = seq;
      operation.firstSentAt = now;
      operation.lastSentMs = now.monotonicMs;
      this.#unanswered[seq & MASK] = operation;
      this.#unansweredCount++;
      if (operation.isAwaited) this.#awaitedCount++;
      this.#sentAt[seq & MASK] = now;
      out.push(operation.message(this.id, seq, this.#acked));
    }
    if (this.#mayAsk) {
      this.#isAsking = true;
      out.push(['ask', this.id, this.#asks.splice(0, this.#handlesPerAsk)]);
    }
  }

  /** Called when the response to an `ask` has come in full. */
  askAnswered(): void {
    this.#isAsking = false;
    this.#handlesPerAsk = Math.min(2 * this.#handlesPerAsk, LIMITS.maxHandlesPerAsk);
  }

  /**
   * Whether an `ask` may be sent. There is one at a time, and the first ones are short: after a failover, the responses
   * about a hundred thousand locks would delay the grants of all clients, and a new leader is slow at first.
   */
  get #mayAsk(): boolean {
    return this.#asks.length > 0 && !this.#isAsking;
  }

  /** How long the oldest unanswered operation has been without a response since it was last sent; 0 if there is none. */
  stalledMs(now: Instant): number {
    const oldest = this.#unanswered[(this.#acked + 1) & MASK];
    return oldest === undefined ? 0 : now.monotonicMs - oldest.lastSentMs;
  }

  /**
   * The latest moment known to lie before the server made a grant whose log had `after` as this session's highest
   * number: nothing the grant starts on the server can have begun earlier.
   */
  notBefore(after: number, operation: Operation): Instant | undefined {
    const remembered =
      after >= this.#nextSeq - WINDOW && after < this.#nextSeq ? this.#sentAt[after & MASK] : undefined;
    if (operation.firstSentAt === undefined) return remembered;
    return laterOf(operation.firstSentAt, remembered);
  }

  ok(seq: number, value: unknown): void {
    const operation = this.#answer(seq);
    if (operation !== undefined) operation.succeeded(value);
    // A waiting `once` whose completion record came meanwhile.
    else this.requests.get(seq)?.succeeded(value);
  }

  /**
   * Returns the operation if it must be sent again after a while. If its `seq` is 0, the old number is used up, and it
   * must be submitted again. Otherwise it must be passed to `repeat`.
   */
  refused(seq: number, refusal: Refusal): Operation | undefined {
    const unanswered = this.#unanswered[seq & MASK];
    if (unanswered?.seq === seq && isWorthRetrying(refusal)) {
      // Only the response to an operation that was sent once proves that it had no effect. An earlier copy on a broken
      // connection may have been applied. Under a new number it would be applied twice, and an acquire would wait
      // behind its own unknown grant. So keep the number until the state machine responds.
      if (unanswered.isRepeated || refusal.outcome !== 'not-applied') return unanswered;
    }
    const operation = this.#answer(seq);
    if (operation === undefined) {
      this.requests.get(seq)?.refused(refusal);
      return undefined;
    }
    if (operation.refused(refusal) !== 'retry') return undefined;
    operation.seq = 0;
    operation.isRepeated = false;
    return operation;
  }

  /** Sends the operation again under its number, unless it has its response by now or the session is detached. */
  repeat(operation: Operation): void {
    if (this.isAttached && this.#unanswered[operation.seq & MASK] === operation) this.#repeats.add(operation);
  }

  granted(handle: number, token: number, detail: GrantDetail | null, isLeader: boolean): void {
    const operation = this.#answer(handle);
    const isAnswer = operation !== undefined;
    this.#acquireOf(handle, operation)?.granted(
      token,
      detail,
      isAnswer && !operation.isRepeated,
      // A push follows its grant. The response to a repeated acquire may come long after it.
      !isAnswer && isLeader,
    );
  }

  waiting(handle: number): void {
    this.#acquireOf(handle, this.#answer(handle))?.isWaiting();
  }

  ended(handle: number, reason: EndReason, forcedBy?: ForcedBy): void {
    this.#acquireOf(handle, this.#answer(handle))?.ended(reason, forcedBy);
    this.#endingWithDelay.delete(handle);
  }

  /** Returns the acquire with this handle. `operation` is what was just answered, if the message was a response. */
  #acquireOf(handle: number, operation: Operation | undefined): Acquire | undefined {
    if (operation === undefined) return this.requests.get(handle);
    if (operation instanceof Acquire) return operation;
    throw new ProtocolError('received an acquire response for an operation that is not an acquire');
  }

  /** Handles one entry of the response to an `ask`, unless the request has ended meanwhile. */
  updateRequest(state: RequestState): void {
    const handle = state[REQUEST_STATE.handle];
    if (state[STATE] !== 'granted') this.#endingWithDelay.delete(handle);
    const request = this.requests.get(handle);
    if (request === undefined || !request.needsUpdates) return;
    switch (state[STATE]) {
      case 'granted':
        request.granted(state[REQUEST_STATE.token], state[REQUEST_STATE.detail], false, false);
        return;
      case 'waiting':
        request.isWaiting();
        return;
      default:
        request.ended(state[REQUEST_STATE.reason]);
    }
  }

  /** The program has released a lost lock, so its work under that lock is over. */
  vacate(hold: object): void {
    if (this.lingering?.delete(hold) === true && this.lingering.size === 0) this.onVacated?.();
  }

  /** Records a lost grant with a `lockDelay`, which the server has yet to end. */
  lostWithDelay(handle: number): void {
    this.#endingWithDelay.add(handle);
  }

  /** Whether the server has yet to end a lost grant with a `lockDelay`. */
  get isEndingWithDelay(): boolean {
    return this.#endingWithDelay.size > 0;
  }

  /** Whether the server may still have a grant of this session with a `lockDelay`. */
  get holdsWithDelay(): boolean {
    if (this.isEndingWithDelay) return true;
    for (const request of this.requests.values()) if (request.wantsDelay) return true;
    return false;
  }

  /** Loses all grants for `reason`, and fails all requests that wait. Releases that were sent go on. */
  dropRequests(reason: LossReason, error: LockdError): void {
    const requests = [...this.requests.values()];
    // Losses first: no promise settles before the signals of what is lost have aborted.
    for (const request of requests) request.lose(reason);
    for (const request of requests) request.abandoned(error);
    for (const operation of this.#sent()) if (operation instanceof Acquire) operation.abandoned(error);
  }

  /** All acquires that are not over, also those that have no response yet or were not sent. */
  allRequests(): Acquire[] {
    const operations = new Set([
      ...this.requests.values(),
      ...this.#sent(),
      ...this.#urgent.waiting(),
      ...this.#queue.waiting(),
    ]);
    return [...operations].filter((operation) => operation instanceof Acquire);
  }

  /**
   * Like `dropRequests`, but also releases each grant and cancels each wait. For a session that the client leaves open.
   */
  relinquishRequests(reason: LossReason, error: LockdError): void {
    const requests = [...this.requests.values(), ...this.#sent()].filter((operation) => operation instanceof Acquire);
    for (const request of requests) request.lose(reason);
    for (const request of requests) request.relinquish(error);
  }

  /** Whether all releases and cancels were sent, and every sent operation was answered. */
  get isIdle(): boolean {
    return this.isOver || (this.#unansweredCount === 0 && this.#urgent.length === 0);
  }

  /**
   * Ends the session. Its grants are lost for `reason`, and all other operations fail. Returns the acquires that were
   * never sent, for the next session. Afterwards only `close` can be submitted.
   */
  end(reason: LossReason, error: LockdError): Acquire[] {
    this.endReason ??= reason;
    this.isAttached = false;
    this.dropRequests(reason, error);
    const unsent = this.takeUnsent();
    this.requests.clear();
    for (const operation of this.#sent()) operation.abandoned(error);
    for (let next = this.#urgent.shift(); next !== undefined; next = this.#urgent.shift()) next.abandoned(error);
    this.#unanswered.fill(undefined);
    this.#unansweredCount = 0;
    this.#awaitedCount = 0;
    this.#repeats.clear();
    this.#asks = [];
    this.#acked = this.#nextSeq - 1;
    return unsent;
  }

  /** Takes back the acquires that were submitted and never sent. */
  takeUnsent(): Acquire[] {
    return [...this.#urgent.takeAcquires(), ...this.#queue.takeAcquires()];
  }

  /** Yields the unanswered operations in order. */
  *#sent(): Generator<Operation, undefined> {
    for (let seq = this.#acked + 1; seq < this.#nextSeq; seq++) {
      const operation = this.#unanswered[seq & MASK];
      if (operation !== undefined) yield operation;
    }
  }

  #answer(seq: number): Operation | undefined {
    const slot = seq & MASK;
    const operation = this.#unanswered[slot];
    // A second response to the same number, which is what a push for a waiter is, finds no operation.
    if (operation === undefined || operation.seq !== seq) return undefined;
    this.#unanswered[slot] = undefined;
    this.#unansweredCount--;
    if (operation.isAwaited) this.#awaitedCount--;
    if (seq === this.#acked + 1) {
      let acked = seq;
      while (acked + 1 < this.#nextSeq && this.#unanswered[(acked + 1) & MASK] === undefined) acked++;
      this.#acked = acked;
    }
    return operation;
  }
}
