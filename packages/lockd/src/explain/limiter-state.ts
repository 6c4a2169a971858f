/** Finds the locks that make up a limiter. The CLI and the dashboard share this. */

import {
  LIMITER_METADATA,
  type NameInfo,
  type Owner,
  parseLimiterName,
  pauseNameOf,
  type ReservationInfo,
  rateNameOf,
  type TopRow,
} from '@lockd/client/protocol';

/** More than a limiter can have, because other locks may have such names. */
const RATES_READ = 50;

/** As in a client of the SDK. */
export interface LockReader {
  inspect(name: string): Promise<NameInfo>;
  list(prefix: string, options: { readonly limit: number }): Promise<readonly NameInfo[]>;
}

/** What one lock is for a limiter. */
export interface LimiterPart {
  readonly limiter: string;
  readonly role: 'calls' | 'rate' | 'pause';
  /** The name of a rate in `rates`. */
  readonly key?: string | undefined;
}

export interface LimiterState {
  readonly name: string;
  /** What the inspected lock is. */
  readonly part: LimiterPart;
  /** Undefined if the credential may not see the lock. */
  readonly calls: NameInfo | undefined;
  readonly pause: NameInfo | undefined;
  /** Those with recent starts. */
  readonly rates: readonly NameInfo[];
}

/** Returns the values of a key of `LIMITER_METADATA`. */
export function marksOf(owners: readonly Pick<ReservationInfo, 'metadata'>[], key: string): string[] {
  return owners.flatMap(({ metadata }) => metadata?.[key] ?? []);
}

/** A reservation has no metadata, so a rate with only those is known by its name, and by being a semaphore. */
export function limiterPartOf({ name, holders, waiters, reservations = [] }: NameInfo): LimiterPart | undefined {
  const owners = [...holders, ...waiters];
  return partOf(name, owners, reservations[0]?.mode === 'permit');
}

export function limiterPartOfRow({
  name,
  holder,
  waiting,
}: Pick<TopRow, 'name' | 'holder' | 'waiting'>): LimiterPart | undefined {
  return partOf(name, holder === undefined ? [] : [holder], waiting > 0);
}

function partOf(name: string, owners: readonly Owner[], isReserved: boolean): LimiterPart | undefined {
  if (marksOf(owners, LIMITER_METADATA.call).length > 0) return { limiter: name, role: 'calls' };
  const inner = parseLimiterName(name);
  if (inner === undefined) return undefined;
  if (inner.isPause) return { limiter: inner.limiter, role: 'pause' };
  const isRate = owners.length === 0 ? isReserved : marksOf(owners, LIMITER_METADATA.start).length > 0;
  return isRate ? { limiter: inner.limiter, role: 'rate', key: inner.key } : undefined;
}

export function isUnused(info: NameInfo): boolean {
  const { holderCount, waiterCount, reservationCount = 0, completionCount = 0, latchWaiterCount = 0, latch } = info;
  return holderCount + waiterCount + reservationCount + completionCount + latchWaiterCount === 0 && latch === undefined;
}

/** Returns undefined unless the lock is a part of a limiter. Between calls, only the rates or a pause show that. */
export async function readLimiter(info: NameInfo, reader: LockReader): Promise<LimiterState | undefined> {
  const known = limiterPartOf(info);
  if (known === undefined && !isUnused(info)) return undefined;
  const part = known ?? { limiter: info.name, role: 'calls' };
  const name = part.limiter;
  // The credential may not see the lock, or its name may be too long to exist.
  const inspect = async (each: string): Promise<NameInfo | undefined> =>
    each === info.name ? info : await reader.inspect(each).catch(() => undefined);
  const isRate = (each: NameInfo | undefined): each is NameInfo => {
    const found = each && limiterPartOf(each);
    return found?.role === 'rate' && found.limiter === name;
  };
  const named = (await reader.list(rateNameOf(name, ''), { limit: RATES_READ }).catch(() => [])).filter(isRate);
  const names = [name, pauseNameOf(name), rateNameOf(name), ...named.map((each) => each.name)];
  const [calls, pause, ...others] = await Promise.all(names.map(inspect));
  const rates = others.filter(isRate);
  const isLimiter = known !== undefined || rates.length > 0 || (pause !== undefined && !isUnused(pause));
  return isLimiter ? { name, part, calls, pause, rates } : undefined;
}
