/** Interprets the commands of the Redis adapter, which do not state their purpose. */
import type { EndReason } from '@lockd/client/protocol';
import { adapterLockOf } from '../lock-table/state/keyed-lock.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';
import type { Session } from '../lock-table/state/session.ts';

/** The form of the values that the Redlock libraries generate. */
const REDLOCK_VALUE = /^[0-9a-f]{32}$/;
/** A timestamp in milliseconds is shorter than this. */
const MIN_RANDOM_LENGTH = 16;

/**
 * Whether a key of the adapter has expired without a heartbeat, as a cooldown is meant to. One extension is no
 * heartbeat, because `SETNX` gets its expiry that way. Redlock's keys are locks, so their expiry is always a loss.
 */
export function isKeyExpiry({ session, extra }: LockRequest, reason: EndReason | undefined): boolean {
  const lock = reason === 'lease-expired' ? adapterLockOf(session) : undefined;
  return lock !== undefined && (extra?.generation ?? 0) <= 1 && !REDLOCK_VALUE.test(lock.value);
}

/** Whether the value of a key is too short to be a lock's random value. */
export function hasPlainValue({ session }: LockRequest): boolean {
  return (adapterLockOf(session)?.value.length ?? 0) < MIN_RANDOM_LENGTH;
}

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
