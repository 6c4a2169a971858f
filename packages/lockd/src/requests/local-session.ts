import { LIMITS } from '@lockd/client/protocol';
import type { CommandOwner } from './command-batch.ts';
import type { Responder } from './responder.ts';

/** Tag of an attach. The tag of an operation is its seq. */
export const ATTACH_TAG = 0;

/** What a `LocalSession` needs from the gateway. */
export interface LocalSessionOwner {
  /** Called if the table will not answer the session's attach. */
  onAttachGivenUp(session: LocalSession): void;
  /** Whether the operation has been applied, so that a repetition would get its answer. */
  hasAnswer(session: number, seq: number): boolean;
  /** Asks the client to reattach, and then to resend every unanswered operation. */
  reattach(session: LocalSession): void;
}

/**
 * A session at one connection of this node, from the request to attach on. Tracks which of the client's operations are
 * in flight, so that the client can be notified if they may be lost.
 */
export class LocalSession implements CommandOwner {
  readonly session: number;
  /** The session's secret, which the client chose. */
  readonly nonce: string;
  /** Number of this attachment. The table refuses commands of an older one. */
  readonly epoch: number;
  readonly responder: Responder;
  /** Id under which the attach is answered. */
  readonly attachId: number;
  /** Whether the attach is applied. */
  isAttached = false;
  /** Epochs of earlier attaches from this connection that have no answer. They may still be applied. */
  earlier: readonly number[] = [];
  /** Whether the client was asked to reattach. Nothing is accepted from this attachment any more. */
  isStale = false;
  /** Highest seq that the client has sent, and highest that was answered, both since this attachment. */
  sentSeq = 0;
  answeredSeq = 0;
  /**
   * Highest seq that was sent again after it, or a later one, was answered, and that has no new answer yet. 0 if there
   * is none.
   */
  #repeatedSeq = 0;
  /** Highest seq that this gateway has refused. */
  #refusedSeq = 0;
  /** The newest renewal without an acknowledgement. */
  renewStamp: number | undefined;
  /** Time at which the renewal with `renewStamp` arrived, on this node's clock. */
  renewArrivedMs = 0;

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

  /** Whether an operation with this number may be in flight to the log from this attachment. */
  mayBeInFlight(seq: number): boolean {
    return seq <= this.sentSeq && (seq > this.answeredSeq || seq <= this.#repeatedSeq);
  }

  /** Whether this attachment gets no more answers. */
  get isGone(): boolean {
    return this.isStale || this.responder.isClosed || this.responder.sessions.get(this.session) !== this;
  }

  noteRefused(seq: number): void {
    this.#refusedSeq = Math.max(this.#refusedSeq, seq);
  }

  /** Whether the client sends `seq` again, and has no number left for another operation until it gets a final answer. */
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
      // An attach from the hello has no id of its own.
      refuse(this.responder, this.attachId === 0 ? this.session : 0, this.attachId, reason);
    } else if (!this.mayRefuse(tag)) {
      // An earlier attachment sent the operation before, and it was applied. Do not report that nothing happened.
      this.#owner.reattach(this);
    } else {
      this.noteAnswered(tag);
      refuse(this.responder, this.session, tag, reason);
    }
  }

  /**
   * Whether it is certain that the operation has had no effect and never will. When this attachment is applied, no
   * command of an earlier one can be applied any more, so the table knows. Before that, the outcome is unknown.
   */
  mayRefuse(seq: number): boolean {
    return this.isAttached && !this.#owner.hasAnswer(this.session, seq);
  }
}

/** An `open` that has no answer yet. */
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
