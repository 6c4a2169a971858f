import type { Connector } from '../connection/connector.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, expiredError, type LossReason, type Refusal } from '../errors/errors.ts';
import type { ClientMessage, ForcedBy, OpenOptions } from '../protocol/index.ts';
import type { Instant } from '../time/clock.ts';
import type { Random } from '../time/random.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import { Acquire } from './acquire.ts';
import type { Emitter } from './events.ts';
import { type Operation, PlainOperation } from './operation.ts';
import { Session } from './session.ts';

/** The session manager's interface to its client. */
export interface SessionManagerHost {
  readonly timers: TimerQueue;
  readonly events: Emitter;
  readonly connector: Connector;
  readonly isClosing: boolean;
  /** Whether locks may be asked for. */
  readonly mayAcquire: boolean;
  /** Returns the number of the next request of the connection. */
  nextId(): number;
  /** Sends `message` before the sessions' operations, at the end of the turn. Call it only if there is a connection. */
  send(message: ClientMessage): void;
  flushSoon(): void;
  arm(now: Instant): void;
  /** Called if the server refused to open a session. Returns true if that is the end of the client. */
  onOpenRefused(refusal: Refusal): boolean;
}

export interface SessionManagerOptions {
  readonly ttlMs: number;
  readonly openOptions: OpenOptions | null;
}

/** An operation, or an attach, without a response on a connection that is otherwise alive is sent again after this. */
export const STALL_MS = 5000;
/** An operation that was refused for now (no leader, overload) is first sent again after this. */
const RETRY_BASE_MS = 50;
const RETRY_MAX_MS = 1000;
/** After this long without a refusal, the delays begin again with the shortest. */
const RETRY_RESET_MS = 5000;
/** Old sessions that are still being ended; beyond that the oldest is left to its deadline. */
const MAX_CLOSING = 16;
/** The cluster is asked at most this often whether a lost session has ended. */
const PROBE_MS = 500;
/** Unanswered probes beyond this are forgotten. */
const MAX_PROBES = 64;

/**
 * Opens, attaches, renews and closes a client's sessions. It has one current session, plus lost ones that may still be
 * open on the server.
 */
export class SessionManager {
  readonly #host: SessionManagerHost;
  readonly #options: SessionManagerOptions;
  readonly #random: Random;
  #current: Session;
  /** Lost sessions that the server may not know to be over. */
  #closing: Session[] = [];
  /** The sessions that `confirmEnd` has asked about on this connection, by request ID. */
  readonly #probes = new Map<number, Session>();
  #isSuspect = false;
  /** Resolves when the current session has released everything that it can. */
  #allReleased: Deferred<void> | undefined;

  /** Operations that were refused for now. They are sent again together, so that they keep their order. */
  #retrying: { readonly session: Session; readonly operation: Operation }[] = [];
  #retries = 0;
  #lastRefusalMs = 0;

  constructor(host: SessionManagerHost, options: SessionManagerOptions, random: Random) {
    this.#host = host;
    this.#options = options;
    this.#random = random;
    this.#current = new Session(random.secret(), options.ttlMs);
  }

  /** The session that the client works with. */
  get current(): Session {
    return this.#current;
  }

  /** Whether the server has opened the current session, and the session is not over. */
  get hasSession(): boolean {
    return this.#current.id !== 0 && !this.#current.isOver;
  }

  /** Yields the unreleased locks of sessions that an operator is ending. Work may still run under them. */
  *lingering(): Generator<object, undefined> {
    for (const session of this.#closing) yield* session.lingering ?? [];
  }

  get #isLinked(): boolean {
    return this.#host.connector.link !== undefined;
  }

  /** Whether the link's node reports that leaders add a grace period to leases; see `usableMs`. */
  get #hasLeaseGrace(): boolean {
    return this.#host.connector.link?.hasLeaseGrace === true;
  }

  *all(): Generator<Session> {
    yield this.#current;
    yield* this.#closing;
  }

  find(id: number): Session | undefined {
    if (this.#current.id === id) return this.#current;
    return this.#closing.find((session) => session.id === id);
  }

  // Time.

  enforce(now: Instant): void {
    const session = this.#current;
    if (!session.isOver && session.renewer?.state(now) === 'lost') this.#lose('session-expired', now, false);
  }

  /** When `checkDeadlines` should be called next. */
  dueMs(now: Instant): number {
    let due = Number.POSITIVE_INFINITY;
    const { renewer } = this.#current;
    if (renewer !== undefined && !this.#current.isOver) {
      if (this.#current.isAttached) due = renewer.dueMs(now);
      due = Math.min(due, now.monotonicMs + renewer.changesInMs(now));
    }
    if (!this.#isLinked) return due;
    due = Math.min(due, stallsAtMs(this.#current, now));
    for (const session of this.#closing) due = Math.min(due, stallsAtMs(session, now));
    return due;
  }

  /** Renews the session, reports whether it is suspect, and attaches sessions again that get no answers. */
  checkDeadlines(now: Instant): void {
    const session = this.#current;
    this.#checkLease(now);
    if (
      session.isAttached &&
      !session.isOver &&
      (session.renewer?.dueMs(now) ?? Number.POSITIVE_INFINITY) <= now.monotonicMs
    )
      this.#host.flushSoon();
    for (const each of this.all()) {
      if (each.isAttached && each.stalledMs(now) >= STALL_MS) this.attach(each, now);
    }
  }

  /** Whether an attach or an open has been without a response for too long on this connection. */
  isAttachStalled(now: Instant): boolean {
    for (const session of this.all()) {
      if (session.attachSentMs !== undefined && now.monotonicMs - session.attachSentMs >= STALL_MS) return true;
    }
    return false;
  }

  #checkLease(now: Instant): void {
    const session = this.#current;
    const { renewer } = session;
    if (renewer === undefined || session.isOver) return;
    // After a pause, the process only needs to renew. Report the session as suspect only if that renewal is not
    // answered.
    const isSuspect =
      renewer.state(now) === 'suspect' && (this.#isSuspect || !session.isAttached || renewer.isUnanswered(now));
    if (isSuspect === this.#isSuspect) return;
    this.#isSuspect = isSuspect;
    const { events } = this.#host;
    if (isSuspect) events.emit('suspect', { session: session.id, remainingMs: renewer.remainingMs(now) });
    else events.emit('recovered', { session: session.id });
  }

  // The connection.

  /** Returns the open sessions for a hello, each under its next epoch. */
  claim(): [session: number, nonce: string, epoch: number][] {
    const claimed: [number, string, number][] = [];
    for (const session of this.all()) {
      if (session.id === 0) continue;
      session.attachedAfter = this.#host.connector.highestIndex;
      claimed.push([session.id, session.nonce, ++session.epoch]);
    }
    return claimed;
  }

  /** Called when there is a connection. `isAttaching` means that its hello attaches the sessions in `claimed`. */
  linked(isAttaching: boolean, claimed: ReadonlySet<number>, now: Instant): void {
    for (const session of this.all()) {
      if (session.id === 0) this.#sendOpen(session, now);
      else if (isAttaching && claimed.has(session.id)) {
        session.attachSentMs = now.monotonicMs;
        session.attachId = 0;
      } else this.attach(session, now);
    }
  }

  unlinked(now: Instant): void {
    this.#probes.clear();
    for (const session of this.all()) session.detached();
    if (!this.#isBound) return;
    // The server releases everything as soon as it notices.
    for (const session of this.#closing.splice(0)) session.end('session-ended', expiredError());
    if (this.#current.id !== 0) this.ended(this.#current.id, now);
    // An `open` without a response may have been carried out. That session ends when its node notices that the
    // connection is gone, perhaps after a minute. The next connection must not get this session.
    else if (this.#current.openSentAt !== undefined) this.#startOver();
  }

  /** Whether a session ends with its connection (`onDisconnect: 'release'`), and cannot be attached to another one. */
  get #isBound(): boolean {
    return this.#options.openOptions?.releaseOnDisconnect === true;
  }

  /** Appends the messages that may be sent now. */
  take(now: Instant, out: ClientMessage[]): void {
    const { renewer } = this.#current;
    // Renewals first: they must not wait behind bulk.
    if (
      this.#current.isAttached &&
      renewer !== undefined &&
      !this.#current.isOver &&
      renewer.dueMs(now) <= now.monotonicMs
    )
      out.push(['renew', this.#current.id, renewer.renew(now)]);
    const { mayAcquire } = this.#host;
    if (this.#current.isAttached) this.#current.take(now, out, mayAcquire);
    for (const session of this.#closing) if (session.isAttached) session.take(now, out, mayAcquire);
  }

  get hasWork(): boolean {
    if (this.#current.isAttached && this.#current.hasWork) return true;
    return this.#closing.some((session) => session.isAttached && session.hasWork);
  }

  #sendOpen(session: Session, now: Instant): void {
    session.openedAfter ??= this.#host.connector.highestIndex;
    session.openSentAt ??= now;
    session.attachSentMs = now.monotonicMs;
    session.attachId = this.#host.nextId();
    const { ttlMs, openOptions } = this.#options;
    this.#host.send(['open', session.attachId, session.nonce, ttlMs, session.openedAfter, openOptions]);
  }

  /** Attaches the session under its next epoch. Operations without a response are sent again after that. */
  attach(session: Session, now: Instant): void {
    if (this.#isBound) {
      this.#host.connector.link?.fail('the session is bound to its original connection, and cannot be attached again');
      return;
    }
    session.detached();
    session.attachSentMs = now.monotonicMs;
    session.attachId = this.#host.nextId();
    session.attachedAfter = this.#host.connector.highestIndex;
    this.#host.send(['attach', session.attachId, session.id, session.nonce, ++session.epoch]);
  }

  // Messages from the server.

  /** Handles the response to an `open`. Returns whether it answers the current one, and the session can be used. */
  opened(requestId: number, id: number, ttlMs: number, now: Instant): boolean {
    const session = this.#current;
    if (session.id !== 0 || session.attachSentMs === undefined || session.attachId !== requestId) return false;
    session.opened(id, ttlMs, this.#hasLeaseGrace);
    this.#isSuspect = false;
    if (session.state(now) === 'lost') {
      this.#host.connector.noteFailure(
        `a session of ${ttlMs} ms expired before its opening was acknowledged: \`sessionTtl\` is too short`,
      );
      this.#lose('session-expired', now, false);
      return false;
    }
    session.isAnnounced = true;
    return true;
  }

  /** Handles the response to an attach. Returns false if it belongs to an earlier attach. */
  attached(id: number, epoch: number, index: number | undefined, now: Instant): boolean {
    const session = this.find(id);
    if (session === undefined || epoch !== session.epoch) return false;
    if (index !== undefined && index < session.attachedAfter) {
      // A rolled-back log knows this session, and would reissue fencing tokens.
      this.ended(id, now);
      this.#host.connector.sawRollback(now);
      return false;
    }
    session.attached();
    this.#retries = 0;
    const { renewer } = session;
    // The current leader has not seen the renewals sent on the old connection.
    if (session === this.#current && renewer !== undefined) this.#host.send(['renew', session.id, renewer.renew(now)]);
    return true;
  }

  renewed(id: number, stamp: number): void {
    if (this.#current.id !== id) return;
    this.#current.renewer?.acknowledged(stamp, this.#hasLeaseGrace);
    if (this.#isSuspect) this.#checkLease(this.#host.timers.now());
  }

  /** Called when the server reports that the session has ended. */
  ended(id: number, now: Instant): void {
    const session = this.find(id);
    if (session === undefined) return;
    // This is false if the message answers our own `close`, or if the end was only concluded from the end of the
    // connection.
    session.isEndedByService = this.#isLinked && session.closing === undefined && session.state(now) !== 'lost';
    if (session === this.#current && !this.#host.isClosing) this.#lose('session-ended', now, true);
    else session.end('session-ended', closedError());
    this.#forget(session);
    // A `close` that is waiting for a retry is in no queue of the session, so `end` has not settled it.
    const retry = this.#retrying.findIndex(({ operation }) => operation === session.closing);
    if (retry >= 0) this.#retrying.splice(retry, 1)[0]?.operation.abandoned(closedError());
  }

  /**
   * Called when an operator ends the session. Its locks are lost now, but the server keeps them until the session is
   * closed or expires. So it is closed only when the program has released them all.
   */
  ending(id: number, now: Instant, endedBy?: ForcedBy): void {
    const session = this.#current;
    if (session.id !== id || session.isOver || this.#host.isClosing) return;
    const { isAttached } = session;
    session.lingering = new Set();
    session.endedBy = endedBy;
    this.#lose('session-ended', now, true);
    this.#keep(session, isAttached);
    session.onVacated = () => void this.#closeLost(session);
    if (session.lingering.size === 0) session.onVacated();
  }

  /** Handles the refusal of operation `number`. 0 stands for the attach that the hello asked for. */
  refused(id: number, number: number, refusal: Refusal, now: Instant): void {
    const session = this.find(id);
    if (session === undefined) return;
    if (number === 0) this.#attachRefused(session, refusal, now);
    else if (refusal.code === 'LOCKD_SESSION_EXPIRED') {
      // The session has either ended or is not attached here. An attach finds out which, and then resends unanswered
      // operations.
      const isAbandoned = session.isOver && session.closing?.seq !== number;
      if (session.isAttached && !isAbandoned) this.attach(session, now);
    } else {
      const operation = session.refused(number, refusal);
      if (operation !== undefined) this.#retryLater(session, operation, now);
    }
  }

  /** The server has refused to open or attach a session. */
  requestRefused(requestId: number, refusal: Refusal, now: Instant): void {
    const probed = this.#probes.get(requestId);
    this.#probes.delete(requestId);
    if (probed !== undefined && refusal.code === 'LOCKD_SESSION_EXPIRED') probed.isEndConfirmed = true;
    for (const session of this.all()) {
      if (session.attachSentMs === undefined || session.attachId !== requestId) continue;
      if (session.id === 0) this.#openRefused(session, refusal, now);
      else this.#attachRefused(session, refusal, now);
      return;
    }
  }

  #openRefused(session: Session, refusal: Refusal, now: Instant): void {
    session.attachSentMs = undefined;
    this.#host.connector.noteFailure(refusal.message);
    if (this.#host.onOpenRefused(refusal)) return;
    if (refusal.code === 'LOCKD_SESSION_EXPIRED') {
      // `openedAfter` is too old, or the session with this nonce is over.
      this.#startOver();
    }
    this.#afterRetryDelay(now, (later) => {
      const current = this.#current;
      if (this.#isLinked && current.id === 0 && current.attachSentMs === undefined) this.#sendOpen(current, later);
    });
  }

  /** Replaces a session that is not open by one with another secret. */
  #startOver(): void {
    const unsent = this.#current.end('session-ended', expiredError());
    this.#current = new Session(this.#random.secret(), this.#options.ttlMs);
    this.#carryOver(unsent);
  }

  #attachRefused(session: Session, refusal: Refusal, now: Instant): void {
    session.attachSentMs = undefined;
    if (refusal.code === 'LOCKD_SESSION_EXPIRED') {
      this.ended(session.id, now);
      return;
    }
    this.#host.connector.noteFailure(refusal.message);
    this.#afterRetryDelay(now, (later) => {
      // A lost session must be attached too, because only then can it be closed.
      const isNeeded = !session.isOver || this.#closing.includes(session);
      if (this.#isLinked && isNeeded && !session.isAttached && session.attachSentMs === undefined)
        this.attach(session, later);
    });
  }

  // Sending again.

  #retryLater(session: Session, operation: Operation, now: Instant): void {
    if (now.monotonicMs - this.#lastRefusalMs > RETRY_RESET_MS) this.#retries = 0;
    this.#lastRefusalMs = now.monotonicMs;
    this.#retrying.push({ session, operation });
    if (this.#retrying.length === 1) this.#afterRetryDelay(now, () => this.#retry());
  }

  #retry(): void {
    for (const { session, operation } of this.#retrying.splice(0)) {
      if (operation.seq !== 0) session.repeat(operation);
      else if (operation instanceof Acquire && session.isOver) this.#carryOver([operation]);
      else if (operation instanceof Acquire) session.submit(operation);
      else if (!session.isOver || session.closing === operation) session.submitUrgent(operation);
      else operation.abandoned(expiredError());
    }
    this.#host.flushSoon();
  }

  #afterRetryDelay(now: Instant, action: (now: Instant) => void): void {
    const ceiling = Math.min(RETRY_MAX_MS, RETRY_BASE_MS * 2 ** Math.min(this.#retries++, 10));
    const delayMs = ceiling / 2 + (this.#random.next() * ceiling) / 2;
    this.#host.timers.alarmIn(delayMs, now, action);
  }

  // The end of a session.

  /**
   * Ends the current session, loses its locks, and opens a new one. It also closes the old session on the server,
   * unless the server ended it or a lock delay must apply.
   */
  #lose(reason: LossReason, now: Instant, isKnownEnded: boolean): void {
    const lost = this.#current;
    if (lost.isOver) return;
    const wasAttached = lost.isAttached;
    const isDelayed = lost.holdsWithDelay;
    const unsent = lost.end(reason, expiredError());
    this.#isSuspect = false;
    // If this client closed the session, its locks would count as released, and no lock delay would begin. So leave the
    // session to its deadline, which comes in a moment.
    if (!isKnownEnded && lost.id !== 0 && !isDelayed) {
      this.#keep(lost, wasAttached);
      void this.#closeLost(lost);
    }
    this.#current = new Session(this.#random.secret(), this.#options.ttlMs);
    this.#carryOver(unsent);
    if (lost.isAnnounced) this.#host.events.emit('lost', { session: lost.id, reason });
    if (this.#isLinked) this.#sendOpen(this.#current, now);
  }

  /**
   * Returns whether the cluster has confirmed the end of the session, after which none of its operations can be applied.
   * If not, asks the cluster, so call it again later. The client gives up a session before the cluster does.
   */
  confirmEnd(session: Session): boolean {
    if (session.isEndConfirmed) return true;
    const now = this.#host.timers.now();
    // A probe would replace the attachment through which the session is being closed.
    const mayProbe = session.isOver && this.#isLinked && !this.#closing.includes(session);
    if (mayProbe && now.monotonicMs - session.probedMs >= PROBE_MS) {
      session.probedMs = now.monotonicMs;
      if (this.#probes.size >= MAX_PROBES) this.#probes.clear();
      const id = this.#host.nextId();
      this.#probes.set(id, session);
      // An attach under the first epoch is always refused, so it neither renews the session nor skips a lock delay.
      this.#host.send(['attach', id, session.id, session.nonce, 1]);
    }
    return false;
  }

  /** Gives up all locks, as after a loss, and opens another session. */
  startAnew(now: Instant): void {
    if (this.#current.id !== 0) this.#lose('session-ended', now, false);
  }

  /** Keeps a lost session attached, so that it can be closed. */
  #keep(session: Session, isAttached: boolean): void {
    session.isAttached = isAttached;
    this.#closing.push(session);
    if (this.#closing.length > MAX_CLOSING) this.#closing.shift();
  }

  /** Repeats `close` until it is acknowledged or the session is known to be over. */
  async #closeLost(session: Session): Promise<void> {
    if (session.closing !== undefined || !this.#closing.includes(session)) return;
    await this.close(session);
    this.#forget(session);
  }

  #forget(session: Session): void {
    const index = this.#closing.indexOf(session);
    if (index >= 0) this.#closing.splice(index, 1);
  }

  /** Closes the sessions that an operator is ending. Returns undefined if none of them is waiting for that. */
  closeEnding(): Promise<void> | undefined {
    const waiting = this.#closing.filter((session) => session.closing === undefined);
    return waiting.length === 0
      ? undefined
      : Promise.all(waiting.map((session) => this.#closeLost(session))).then(ignore);
  }

  /** Ends the session. Resolves when that is acknowledged, or the session is known to be over. Never rejects. */
  close(session: Session): Promise<void> {
    const close = new PlainOperation((id, seq, acked) => ['close', id, seq, acked]);
    session.closing = close;
    session.submitUrgent(close);
    this.#host.flushSoon();
    return close.deferred.promise.then(ignore, ignore);
  }

  /** Moves acquires that the old session never sent to the current one. */
  #carryOver(unsent: readonly Acquire[]): void {
    for (const acquire of unsent) {
      if (acquire.moveTo(this.#current, expiredError('not-applied'))) this.#current.submit(acquire);
    }
  }

  // The end of the client.

  /** Acquires of the current session, including those that will be sent again. */
  requests(): readonly Acquire[] {
    const retrying = this.#retrying.flatMap(({ operation }) => (operation instanceof Acquire ? [operation] : []));
    return [...new Set([...this.#current.allRequests(), ...retrying])];
  }

  /** Loses the session's locks and fails its pending requests. Releases and cancels continue. */
  dropRequests(): void {
    const error = closedError();
    if (this.#current.isEndingWithDelay) this.#current.relinquishRequests('client-closed', error);
    else this.#current.dropRequests('client-closed', error);
    const unsentError = closedError('not-applied');
    for (const operation of this.#current.takeUnsent()) operation.abandoned(unsentError);
    this.#retrying = this.#retrying.filter(({ operation }) => {
      if (!(operation instanceof Acquire)) return true;
      operation.abandoned(operation.seq === 0 ? unsentError : error);
      return false;
    });
  }

  /** Call after `dropRequests`. Resolves when the client has released everything that it should. Never rejects. */
  finish(): Promise<void> {
    const session = this.#current;
    if (!session.isEndingWithDelay) return this.close(session);
    // A `close` would count as a release of the lost locks, and no lock delay would begin. So the session is left to
    // its deadline.
    this.#allReleased = new Deferred<void>();
    this.checkAllReleased();
    return this.#allReleased.promise;
  }

  /** Checks whether everything is released. Called after each frame. */
  checkAllReleased(): void {
    if (this.#current.isIdle && this.#retrying.length === 0) this.#allReleased?.resolve();
  }

  stop(error: ReturnType<typeof closedError>): void {
    for (const operation of this.#current.end('client-closed', error)) operation.abandoned(error);
    for (const { operation } of this.#retrying) operation.abandoned(error);
  }
}

/** When the session's attach, or its oldest operation, has been without a response for too long. */
function stallsAtMs(session: Session, now: Instant): number {
  const attachMs = session.attachSentMs === undefined ? Number.POSITIVE_INFINITY : session.attachSentMs + STALL_MS;
  if (!session.isAttached || session.unansweredCount === 0) return attachMs;
  return Math.min(attachMs, now.monotonicMs + Math.max(1, STALL_MS - session.stalledMs(now)));
}

function ignore(): void {}
