/** Interprets the commands of the Redis adapter, which do not state their purpose. */
import { adapterLockOf } from '../lock-table/state/keyed-lock.ts';
import type { Session } from '../lock-table/state/session.ts';

/**
 * The adapter retries a refused acquire with a read. This separates such polls from a holder's reads of its own lock.
 */
export class PollDetector {
  /** The identity that last extended a lock. After a hand-over, it differs from the one that acquired it. */
  readonly #extenders = new WeakMap<Session, readonly string[]>();
  /** Locks that were refused to another task of the holder's process. */
  readonly #contendedWithin = new WeakSet<Session>();

  extended(lock: Session, by: Session): void {
    this.#extenders.set(lock, by.identity);
  }

  refused(lock: Session, to: Session): void {
    if (this.#isHolder(lock, to.identity)) this.#contendedWithin.add(lock);
  }

  /** Whether a read of a taken name is a poll. `owner` is undefined if the name is only reserved. */
  isPoll(owner: Session | undefined, reader: readonly string[]): boolean {
    const lock = adapterLockOf(owner);
    return lock === undefined || this.#contendedWithin.has(lock) || !this.#isHolder(lock, reader);
  }

  #isHolder(lock: Session, identity: readonly string[]): boolean {
    return (this.#extenders.get(lock) ?? lock.identity).join('\n') === identity.join('\n');
  }
}
