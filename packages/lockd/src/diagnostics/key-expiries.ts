/** Distinguishes the keyed locks that are meant to expire from those that their holder has lost. */
import type { EndReason } from '@lockd/client/protocol';
import { adapterLockOf, KeyedLock } from '../lock-table/state/keyed-lock.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';

/** The form of the values that the Redlock libraries generate. */
const REDLOCK_VALUE = /^[0-9a-f]{32}$/;
/** A timestamp in milliseconds is shorter than this. */
const MIN_RANDOM_LENGTH = 16;

/**
 * Whether a keyed lock has expired without a heartbeat, as an abandoned cart or a cooldown does. For a key of the Redis
 * adapter, one extension is no heartbeat, because `SETNX` gets its expiry that way. Redlock's keys are locks, so their
 * expiry is always a loss.
 */
export function isKeyExpiry({ session, extra }: LockRequest, reason: EndReason | undefined): boolean {
  if (reason !== 'lease-expired' || !(session instanceof KeyedLock)) return false;
  const extensions = extra?.generation ?? 0;
  const lock = adapterLockOf(session);
  return lock === undefined ? extensions === 0 : extensions <= 1 && !REDLOCK_VALUE.test(lock.value);
}

/** Whether the value of a key is too short to be a lock's random value. */
export function hasPlainValue({ session }: LockRequest): boolean {
  return (adapterLockOf(session)?.value.length ?? 0) < MIN_RANDOM_LENGTH;
}
