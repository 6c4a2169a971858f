import { OPEN_FLAG } from '../commands/definitions.ts';
import { AnswerWindow } from './answers.ts';
import type { Footprint } from './footprint.ts';
import type { LockRequest } from './lock-request.ts';
import { RequestMap } from './request-map.ts';

const NO_IDENTITY: readonly string[] = [];

/** A client's session, with everything it holds or waits for. Its id is the index of the entry that opened it. */
export class Session {
  readonly id: number;
  /** A secret that authorizes attaching to the session. */
  readonly nonce: string;
  readonly ttlMs: number;
  /** Bits of OPEN_FLAG. */
  readonly flags: number;
  /** The session's metadata, as a flat list of keys and values. For display only. */
  readonly metadata: readonly string[];
  /** The client's `Identity`, as a flat list of keys and values. From cluster level 3 on. */
  identity: readonly string[] = NO_IDENTITY;
  /**
   * Set while an operator ends the session: the operator and the reason, as a flat list of keys and values. From
   * cluster level 3 on.
   */
  ending: readonly string[] | undefined = undefined;
  /** Increases each time the session attaches to a connection. Operations with another epoch are ignored. */
  epoch = 1;
  /**
   * Index of the entry that opened or last attached the session. An expiry that was decided before that entry is
   * ignored.
   */
  attachment: number;
  /**
   * No later entry has granted, ended or asked for a request of this session. It is not replicated: after a restore, it
   * is the index of the snapshot.
   */
  noticeIndex: number;
  /** The connection is known to be closed. The session's waiters are skipped, but keep their places. */
  isDetached = false;
  /** Whether the session has ended. It gets no more grants, and its requests are removed incrementally. */
  isDead = false;
  /** Highest seq of this session in the log. */
  highestSeq = 0;
  readonly answers: AnswerWindow;
  /** The session's granted and waiting lock requests, by handle. */
  readonly requests: RequestMap;
  waitingCount = 0;
  /**
   * The session's waiting requests, by the handles of the locks that their callers hold (see wait-index.ts). Undefined
   * while there are none.
   */
  waits: Map<number, Set<LockRequest>> | undefined = undefined;
  /** This session's locks whose outer acquire was released while re-entries still hold them, by handle. */
  orphans: Map<number, LockRequest> | undefined = undefined;
  /** Reservations that end when the client acknowledges that a grant was revoked, by handle of that grant. */
  revoked: Map<number, Set<LockRequest>> | undefined = undefined;
  /**
   * Copy-on-write marker: the id of the last snapshot that has already read this session, or that began before it
   * existed.
   */
  stamp = 0;

  constructor(
    id: number,
    nonce: string,
    ttlMs: number,
    flags: number,
    metadata: readonly string[],
    attachment: number,
    footprint: Footprint,
  ) {
    this.id = id;
    this.nonce = nonce;
    this.ttlMs = ttlMs;
    this.flags = flags;
    this.metadata = metadata;
    this.attachment = attachment;
    this.noticeIndex = id;
    this.answers = new AnswerWindow(footprint);
    this.requests = new RequestMap(footprint);
  }

  get isConnectionBound(): boolean {
    return (this.flags & (OPEN_FLAG.connectionBound | OPEN_FLAG.releaseOnDisconnect)) !== 0;
  }

  get isReleasedOnDisconnect(): boolean {
    return (this.flags & OPEN_FLAG.releaseOnDisconnect) !== 0;
  }

  /** Whether this session's waiters may be granted locks: it is connected and alive, and no operator is ending it. */
  get isEligible(): boolean {
    return !this.isDetached && !this.isDead && this.ending === undefined;
  }

  /**
   * Returns up to `count` requests that `select` accepts, by ascending handle, starting after the handle `after`. Work
   * that spans several log entries must use this order, because a snapshot does not keep the order of a Map.
   */
  next(after: number, count: number, select: (request: LockRequest) => boolean): LockRequest[] {
    const found: LockRequest[] = [];
    for (const request of this.requests.after(after)) {
      if (!select(request)) continue;
      if (found.length === count) break;
      found.push(request);
    }
    return found;
  }
}

/** Owner of reservations that remain after a release. They belong to no session. */
export const NOBODY: Session = new Session(0, '', 0, 0, [], 0, {
  bytes: 0,
  answerBytes: 0,
  rateBytes: 0,
  reservedRecords: 0,
});
