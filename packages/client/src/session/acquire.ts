import type { LockdError, LossReason } from '../errors/errors.ts';
import type { EndReason, GrantDetail } from '../protocol/index.ts';
import { Operation } from './operation.ts';
import type { Session } from './session.ts';

/**
 * An acquire as its session sees it. It is not over with its first answer: it waits, then holds the lock, and the service
 * goes on telling about it.
 */
export abstract class Acquire extends Operation {
  /** Whether it is to share a hold that this client has. */
  abstract readonly isReentry: boolean;
  /** Whether the lock is held, or was held and is over. */
  abstract readonly hasHold: boolean;
  /** Whether it matters what the service says about it after a reconnect. */
  abstract readonly needsUpdates: boolean;
  /** Whether the lock is held, and its name must rest if it ends without a release (`lockDelay`). */
  abstract readonly wantsDelay: boolean;

  /**
   * `isImmediate`: this answers an acquire that was sent once. `isLeadersPush`: the leader has just made the grant, and
   * says so itself.
   */
  abstract granted(token: number, detail: GrantDetail | null, isImmediate: boolean, isLeadersPush: boolean): void;
  /** Called when the request stands in the queue of the name. */
  abstract isWaiting(): void;
  abstract ended(reason: EndReason): void;
  /** Called when somebody asks for the lock. */
  abstract isWanted(): void;

  /** Ends the lock for its holder, for good. Does nothing if the lock is not held. */
  abstract lose(reason: LossReason): void;
  /** Gives back what the service has of this acquire. A wait fails with `error`. */
  abstract relinquish(error: LockdError): void;
  /**
   * The session was lost before it was told of this acquire. Moves it to the next session, unless it names grants: these
   * are lost, and their numbers would mean others there. Returns whether it was moved.
   */
  abstract moveTo(session: Session, error: LockdError): boolean;
}
