import type { LockdError, LossReason, Refusal } from '../errors/errors.ts';
import type { EndReason, ForcedBy, GrantDetail } from '../protocol/index.ts';
import { Operation } from './operation.ts';
import type { Session } from './session.ts';

/**
 * An acquire, as its session sees it. Unlike other operations, it receives further messages after its first response.
 */
export abstract class Acquire extends Operation {
  /** Whether this is a re-entrant acquire of a lock that the client already holds. */
  abstract readonly isReentry: boolean;
  /** Whether the lock has been granted, even if it has ended since. */
  abstract readonly hasHold: boolean;
  /** Whether the client must ask the server for this request's state after a reconnect. */
  abstract readonly needsUpdates: boolean;
  /** Whether the lock is held and has a `lockDelay`. */
  abstract readonly wantsDelay: boolean;

  /** The limit with which this request was last sent, if it is of that semaphore object and still awaited, or else 0. */
  abstract sentLimitOf(semaphore: object): number;
  /** Called for each retryable error, also if the session then resends the request under its sequence number. */
  abstract noteRefusal(refusal: Refusal): void;

  /**
   * Called when the lock is granted. `isImmediate` means that the grant is the direct response to an acquire that was
   * sent only once. `isLeadersPush` means that the leader itself sent it to a waiter.
   */
  abstract granted(token: number, detail: GrantDetail | null, isImmediate: boolean, isLeadersPush: boolean): void;
  /** Called when the request has been queued. */
  abstract isWaiting(): void;
  abstract ended(reason: EndReason, forcedBy?: ForcedBy): void;
  /** Called when another request announces a steal. */
  abstract isWanted(): void;

  /** Marks the lock as lost, permanently. Does nothing if it is not held. */
  abstract lose(reason: LossReason): void;
  /** Releases the lock or cancels the wait on the server. A waiting caller is rejected with `error`. */
  abstract relinquish(error: LockdError): void;
  /**
   * Moves an unsent acquire from a lost session to the next one. Fails it and returns false if it refers to locks that
   * were held in the old session.
   */
  abstract moveTo(session: Session, error: LockdError): boolean;
}
