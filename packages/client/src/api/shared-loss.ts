/**
 * A call that would share a lock of its caller also shares the loss of that lock. A new grant would give the former
 * holder a larger fencing token, with which it could write what it read before the loss.
 *
 * That applies to a call with `reentrant`, and to a shared call without `background` inside a shared lock, even if it
 * is a try. All other calls are independent of the enclosing lock: other names, exclusive calls, an overlapping
 * `withAll`, further permits, Web Locks, inner schedules and Redis locks.
 */
import type { RequestHost } from '../locks/request-host.ts';
import type { RequestSpec } from '../locks/request-spec.ts';
import { HeldLock } from './held-lock.ts';
import type { HoldingContext } from './holding.ts';
import type { AcquireLockOptions } from './options/lock-options.ts';

/** Returns the `sharedLoss` of a call that is made now, or undefined if the call shares no lock. */
export function sharedLossOf(
  host: RequestHost,
  holding: HoldingContext,
  wireNames: RequestSpec['wireNames'],
  { reentrant, background, mode }: AcquireLockOptions,
): RequestSpec['sharedLoss'] {
  const isReentry = reentrant instanceof HeldLock;
  if (typeof wireNames !== 'string' || !(isReentry || (mode === 'shared' && background !== true))) return undefined;
  const candidates = isReentry
    ? [reentrant].filter((lock) => lock.state === 'lost' || HeldLock.isReliedOn(lock))
    : holding.locks().filter(HeldLock.isReliedOn);
  const locks = candidates.filter((lock) => {
    const hold = HeldLock.holdOf(lock);
    return hold.host === host && hold.isOn(wireNames) && (isReentry || hold.isShared);
  });
  if (locks.length === 0) return undefined;
  // A function may have taken its lost lock again, with a plain call. Calls under the new lock share only that one.
  const intact = locks.filter(isIntact);
  const shared = intact.length > 0 ? intact : locks;
  return (grantedToken = 0) => {
    const lock = shared.find(isIntact);
    // Overlapping holders have one fencing token. After a reconnect, a larger one can arrive before the loss's notice.
    if (lock !== undefined) return grantedToken > lock.token ? HeldLock.holdOf(lock).unnoticedLoss() : undefined;
    // A closed client rejects the call with LOCKD_CLOSED.
    return shared.map(HeldLock.reportLoss).find((loss) => loss !== undefined && loss.reason !== 'client-closed');
  };
}

function isIntact(lock: HeldLock): boolean {
  return lock.held && !HeldLock.sectionOf(lock).isAbandoned;
}
