import type { LockdError, LossReason } from '../errors/errors.ts';
import type { EndReason, ForcedBy, GrantDetail } from '../protocol/index.ts';
import { Operation } from './operation.ts';
import type { Session } from './session.ts';

/**
 * An acquire, as its session sees it. Unlike other operations, it receives further messages after its first response.
 */
export abstract class Acquire extends Operation {
  /** Whether it is to share a hold that this client has. */
  abstract readonly isReentry: boolean;
  /** Whether the lock is held, or was held and is over. */
  abstract readonly hasHold: boolean;
  /** Whether its state must be queried after a reconnect. */
  abstract readonly needsUpdates: boolean;
  /** Whether the lock is held and has a `lockDelay`. */
  abstract readonly wantsDelay: boolean;

  /**
   * `isImmediate`: this is the response to an acquire that was sent once. `isLeadersPush`: the leader pushed the grant
   * as it made it.
   */
  abstract granted(token: number, detail: GrantDetail | null, isImmediate: boolean, isLeadersPush: boolean): void;
  /** Called when the request has been queued. */
  abstract isWaiting(): void;
  abstract ended(reason: EndReason, forcedBy?: ForcedBy): void;
  /** Called when another request announces a steal. */
  abstract isWanted(): void;

  /** Marks the lock as lost, permanently. Does nothing if it is not held. */
  abstract lose(reason: LossReason): void;
  /** Releases the grant or cancels the wait on the server. A wait fails with `error`. */
  abstract relinquish(error: LockdError): void;
  /**
   * Moves an unsent acquire from a lost session to the next one. Returns false if it refers to handles, which are valid
   * only in the old session.
   */
  abstract moveTo(session: Session, error: LockdError): boolean;
}
