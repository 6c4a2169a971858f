import type { Answers, Busy } from '../locks/answers.ts';
import { forgottenLocks } from '../locks/forgotten-locks.ts';
import type { Hold } from '../locks/hold.ts';
import { HeldLock } from './held-lock.ts';

/** The result of `tryAcquire`: the lock, or what blocks it. */
export type TryResult = { readonly ok: true; readonly lock: HeldLock } | ({ readonly ok: false } & Busy);

function lockOf(hold: Hold): HeldLock {
  const lock = new HeldLock(hold);
  if (hold.host.isOnRealTime) forgottenLocks.track(lock, hold);
  return lock;
}

/** Builds the result of calls that reject if they do not get the lock, such as `acquire`. */
export const LOCK: Answers<HeldLock> = { held: lockOf };

/** Builds the result of calls that resolve with `ok: false` if the lock is busy, such as `tryAcquire`. */
export const TRY: Answers<TryResult> = {
  held: (hold) => ({ ok: true, lock: lockOf(hold) }),
  busy: (busy) => ({ ok: false, ...busy }),
};

/** Builds the result of the acquire behind `once` and `cronJob`. */
export const JOB: Answers<HeldLock | 'skipped'> = { held: lockOf, skipped: 'skipped' };
