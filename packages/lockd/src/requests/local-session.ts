import { LIMITS } from '@lockd/client/protocol';
import type { CommandOwner } from './command-batch.ts';
import type { Responder } from './responder.ts';

/** Tag with which an attach command is passed to `CommandRoute.add`. Operations use their sequence number instead. */
export const ATTACH_TAG = 0;

/** What a `LocalSession` needs from its node. */
export interface LocalSessionOwner {
  /** Called if the session's attach command could not be proposed, so that the lock table will never answer it. */
  onAttachGivenUp(session: LocalSession): void;
  /** Whether the operation has been applied, so that a repetition would get its answer. */
  hasAnswer(session: number, seq: number): boolean;
  /** Asks the client to reattach, and then to resend every unanswered operation. */
  reattach(session: LocalSession): void;
}

/**
 * The attachment of a session to one client connection of this node, starting with the attach request. Tracks which of
 * the client's operations are in flight, so that the client can be notified if they may be lost.
 */
export class LocalSession implements CommandOwner {
  readonly session: number;
  /** The session's secret, which the client chose. */
  readonly nonce: string;
  /** Counter that increases each time the session attaches. The lock table rejects commands with an older epoch. */
  readonly epoch: number;
  readonly responder: Responder;
  /** Request ID for the response to the attach. */
  readonly attachId: number;
  /** Whether the attach is applied. */
  isAttached = false;
  /** The epochs of this connection's earlier attach requests that are still unanswered, and so may still be applied. */
  earlier: readonly number[] = [];
  /** Whether the client was asked to reattach. If so, its operations are ignored until it has done so. */
  isStale = false;
  /** Whether the client has sent a later attach on the same connection. */
  isReattaching = false;
  /** Whether a snapshot has replaced entries that this attachment should have been notified of. */
  hasMissedEvents = false;
  /** Whether this connection may have missed a notification, and no renewal has confirmed `attached` yet. */
  isUnconfirmed = false;
  /**
   * Highest sequence number that the client has sent, and highest that was answered, since the session attached here.
   */
  sentSeq = 0;
  answeredSeq = 0;
  /** The latest operation that records a job. */
  completeSeq = 0;
  /**
   * Highest sequence number of an already answered operation that the client has resent, and whose repeated response is
   * still pending. 0 if there is none.
   */
  #repeatedSeq = 0;
  /** Highest operation sequence number that this node has refused for this attachment. */
  #refusedSeq = 0;
  /** Stamp of the newest renewal that has not been acknowledged, if any. */
  renewStamp: number | undefined;
  /** Time at which the renewal with `renewStamp` arrived, on this node's clock. */
  renewArrivedMs = 0;
  /** Whether that renewal asks if the session's requests are still being written. */
  wantsWriteReport = false;

  readonly #owner: LocalSessionOwner;

  constructor(
    session: number,
    nonce: string,
    epoch: number,
    responder: Responder,
    attachId: number,
    owner: LocalSessionOwner,
  ) {
    this.session = session;
    this.nonce = nonce;
    this.epoch = epoch;
    this.responder = responder;
    this.attachId = attachId;
    this.#owner = owner;
  }

  get hasUnanswered(): boolean {
    return !this.isAttached || this.sentSeq > this.answeredSeq || this.#repeatedSeq > 0;
  }

  /** Records that an operation goes into the log. The client may send a refused operation again with the same seq. */
  noteSent(seq: number): void {
    if (seq > this.sentSeq) this.sentSeq = seq;
    else if (seq <= this.answeredSeq && seq > this.#repeatedSeq) this.#repeatedSeq = seq;
  }

  /** Whether the operation `seq` may have been proposed through this connection, and is not answered yet. */
  mayBeInFlight(seq: number): boolean {
    return seq <= this.sentSeq && (seq > this.answeredSeq || seq <= this.#repeatedSeq);
  }

  /** Whether this attachment gets no more responses: it is stale or replaced, or its connection has closed. */
  get isGone(): boolean {
    return this.isStale || this.responder.isClosed || this.responder.sessions.get(this.session) !== this;
  }

  noteRefused(seq: number): void {
    this.#refusedSeq = Math.max(this.#refusedSeq, seq);
  }

  /**
   * Whether `seq` is a resent operation and the client's window of pending operations is full, so that the client can
   * send nothing new until it gets a final response.
   */
  isWindowBlocked(seq: number, acked: number): boolean {
    const highestSeq = Math.max(this.sentSeq, this.#refusedSeq);
    return seq <= highestSeq && highestSeq - acked >= LIMITS.window;
  }

  noteAnswered(seq: number): void {
    if (seq > this.answeredSeq) this.answeredSeq = seq;
    if (seq === this.#repeatedSeq) this.#repeatedSeq = 0;
  }

  notProposed(tag: number, reason: 'no-leader' | 'invalid'): void {
    if (tag === ATTACH_TAG) {
      this.#owner.onAttachGivenUp(this);
      // An attach that was part of the `hello` message has no request ID, so the error names the session instead.
      refuse(this.responder, this.attachId === 0 ? this.session : 0, this.attachId, reason);
    } else if (!this.mayRefuse(tag)) {
      // The operation may have been applied under an earlier attachment, so do not report it as not applied.
      this.#owner.reattach(this);
    } else {
      this.noteAnswered(tag);
      refuse(this.responder, this.session, tag, reason);
    }
  }

  /**
   * Whether the operation `seq` can safely be reported as not applied. That is known only once this attach is applied,
   * because the lock table then rejects all commands of earlier attachments.
   */
  mayRefuse(seq: number): boolean {
    return this.isAttached && !this.#owner.hasAnswer(this.session, seq);
  }
}

/** A request to open a session that has not been answered yet. */
export class PendingOpen implements CommandOwner {
  readonly id: number;
  readonly nonce: string;
  readonly responder: Responder;
  /** Estimated size of the session in the table. */
  readonly bytes: number;
  isStale = false;
  readonly #onGivenUp: (open: PendingOpen) => void;

  constructor(id: number, nonce: string, responder: Responder, bytes: number, onGivenUp: (open: PendingOpen) => void) {
    this.id = id;
    this.nonce = nonce;
    this.responder = responder;
    this.bytes = bytes;
    this.#onGivenUp = onGivenUp;
  }

  notProposed(_tag: number, reason: 'no-leader' | 'invalid'): void {
    this.#onGivenUp(this);
    refuse(this.responder, 0, this.id, reason);
  }
}

function refuse(responder: Responder, session: number, number: number, reason: 'no-leader' | 'invalid'): void {
  if (reason === 'invalid')
    responder.sendError(session, number, 'LOCKD_LIMIT', 'the request is too large', 'not-applied', false);
  else responder.sendNoLeader(session, number);
}
