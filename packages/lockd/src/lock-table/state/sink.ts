import type { EndReason, ErrorCode, ErrorDetail, ForcedBy, GrantDetail } from '@lockd/client/protocol';
import type { LockRequest } from './lock-request.ts';
import type { Session } from './session.ts';

/** Identifies who took a lock from another client: by a steal, by revoking a permit, or by a Redis `DEL`. */
export interface Force {
  readonly by: ForcedBy | undefined;
  readonly stealer?: LockRequest | undefined;
}

/**
 * Receives lock events, for statistics. Each event is reported once, on every replica, also when a log is replayed.
 * Keyed locks and permits are included, and re-entries are not. For an acquire-all, `request` is the object for its
 * first name (see `partsOf`). Implementations must not change or keep it, and must not read its `record` while it
 * `isAlone`.
 */
export interface LockObserver {
  /** Called after the grant. `request.grantIndex` is the index of the current entry. */
  holdBegan(request: LockRequest): void;
  /**
   * Called before anything changes. `reason` is undefined for a release. `isUnclean` means that the owner may still act
   * as the holder.
   */
  holdEnded(request: LockRequest, reason: EndReason | undefined, isUnclean: boolean, force?: Force): void;
  /** Called if a client has lost more locks than it could report, so that some of them will end as if released. */
  lossesOmitted?(): void;
  /** Called before a held lock is upgraded or downgraded. */
  modeChanging?(request: LockRequest): void;
  /** Called before the holds of a session end because it was not renewed. */
  sessionExpiring?(session: Session): void;
  /**
   * Called before the request leaves its queues, whether for a grant or not. It has waited since the log index
   * `Math.abs(request.order)`.
   */
  waitEnded(request: LockRequest): void;
  /** Called when an acquire that does not wait is refused because the lock is taken. */
  foundBusy(name: string): void;
  /** Called when a lock of the Redis adapter is extended, or makes an acquire of the adapter fail. */
  redisExtended?(lock: Session, by: Session): void;
  redisRefused?(lock: Session, to: Session): void;
}

/**
 * Gets the names whose state may have changed. It must not read the table during a call, because the change may still
 * be in progress.
 */
export interface ChangeListener {
  /**
   * Called when a name's holders, waiters, reservations, limit, job records or latch may have changed. Duplicate and
   * spurious calls are possible.
   */
  changed(name: string): void;
  /** Called when a snapshot or a reset has replaced the whole state. */
  replaced(): void;
}

/**
 * Callbacks through which the lock table reports the effects of each command that it applies, in log order. Every
 * replica makes the same calls. The node to which a session's client is connected uses them to send responses, and the
 * leader uses them to track lease deadlines. Frequent callbacks take primitive arguments instead of objects, so that
 * nodes that send no response allocate nothing. Implementations must not call back into the table.
 *
 * `NodeSink` implements it, and calls `Sessions` and `LeaseManager`.
 */
export interface TableSink extends Partial<LockObserver> {
  /**
   * `nonce` identifies the connection that asked. If a live session is opened again, this is called again with the same
   * id.
   */
  sessionOpened(session: number, nonce: string, ttlMs: number): void;
  openRefused(nonce: string, code: ErrorCode, message: string): void;
  sessionAttached(session: number, epoch: number, ttlMs: number): void;
  attachRefused(session: number, epoch: number, code: ErrorCode, message: string): void;
  sessionDetached(session: number): void;
  /**
   * Called when a log entry shows that the session's client is alive. An expiry that was proposed before this entry is
   * ignored.
   */
  sessionHeard(session: number): void;
  /** An operator is ending the session. Its waits end after this call. */
  sessionEnding?(session: number): void;
  sessionEnded(session: number, reason: string): void;

  /** The operation `seq` succeeded, and this is its final response. `value` is null if there is no result. */
  answered(session: number, seq: number, value: unknown): void;
  /** The operation `seq` was refused and had no effect. */
  refused(session: number, seq: number, code: ErrorCode, message: string, detail: ErrorDetail | null): void;
  /** The request is granted: immediately, after a wait, or in response to a retried acquire. */
  granted(session: number, handle: number, token: number, detail: GrantDetail | null): void;
  waiting(session: number, handle: number, position: number): void;
  /** The request or grant ended, but not because its owner released it. */
  ended(session: number, handle: number, reason: EndReason, forcedBy?: ForcedBy): void;

  /** Another request asks the holder to release the lock, and will take it away later. */
  wanted(session: number, handle: number): void;

  /**
   * Answers the command `attempt` of a keyed lock, or ends the wait that it began. `lock` is the lock's id, or 0 if
   * there is none. A waiter's grant is reported by `granted`, with the lock's id as session and `KEYED_HANDLE` as
   * handle.
   */
  keyedAnswered(lock: number, attempt: number, answer: KeyedAnswer): void;
  /**
   * Called when a keyed lock is extended. Its lease now lasts at least `lengthMs`, and ends no earlier than before. A
   * new leader that does not know the previous deadline uses `restMs`, which is long enough for both conditions.
   */
  keyedExtended(lock: number, name: string, lengthMs: number, restMs: number, generation: number): void;

  /**
   * A deadline that the leader tracks was started, or restarted with another length. {@link DeadlineKind} describes
   * what identifies it.
   */
  deadlineStarted(
    kind: DeadlineKind,
    session: number,
    handle: number,
    key: string,
    lengthMs: number,
    generation: number,
  ): void;
  deadlineEnded(kind: DeadlineKind, session: number, handle: number, key: string): void;
  /** The log entry exceeded its work budget. The leader must propose a `continue-work` command. */
  workLeft(): void;
}

/**
 * The result of a keyed lock command. `timeout` and `detached` refer to the wait that the command began. `isHeld` is
 * true if a release freed a held lock.
 */
export type KeyedAnswer =
  | { readonly type: 'held'; readonly token: number; readonly slot: number }
  | { readonly type: 'waiting' | 'detached' }
  | { readonly type: 'released'; readonly isHeld: boolean }
  | {
      readonly type: 'refused' | 'timeout';
      readonly code: ErrorCode;
      readonly message: string;
      readonly detail: ErrorDetail | null;
    };

/**
 * The kinds of deadlines that the leader tracks.
 * - `wait`: how long a request waits. `lease`, `max-hold`: how long a grant lasts. `steal`: the notice period before a
 *   request steals a lock. These are identified by session and request handle.
 * - `reserve`: how long the lock `key` stays reserved, for `minHold`, for `lockDelay` or after a forced release. It is
 *   identified by `generation`.
 * - `once`: how long the job completion record `key` is kept.
 */
export type DeadlineKind = 'wait' | 'steal' | 'lease' | 'max-hold' | 'reserve' | 'once';
