/** Finds the limits of a limiter, which the cluster has only in the limiter's locks. */

import {
  LIMITER_METADATA,
  LIMITS,
  limitsOfMark,
  type NameInfo,
  parseLimiterName,
  periodOfMinHold,
  rateOfMark,
} from '@lockd/client/protocol';
import { type LimiterState, marksOf } from './limiter-state.ts';

export interface KnownRate {
  /** The name in `rates`. */
  readonly key: string | undefined;
  /** Undefined if it is only known to be at least `LIMITS.maxRatePermits`. */
  readonly count: number | undefined;
  readonly perMs: number | undefined;
}

export interface KnownLimits {
  readonly concurrency: number | undefined;
  readonly rates: readonly KnownRate[];
  /** False if the limiter may have other limits. */
  readonly isComplete: boolean;
}

export function limitsOf({ calls, pause, rates }: LimiterState): KnownLimits {
  const requests = [...(calls?.holders ?? []), ...(calls?.waiters ?? [])];
  const pauses = [...(pause?.reservations ?? []), ...(pause?.holders ?? [])];
  // The latest one reflects a deploy or a `setLimits`.
  const announced = marksOf([...pauses, ...requests], LIMITER_METADATA.limits)
    .flatMap((mark) => limitsOfMark(mark) ?? [])
    .at(-1);
  const main = marksOf(requests, LIMITER_METADATA.call)
    .flatMap((mark) => rateOfMark(mark) ?? [])
    .at(-1);
  const known = new Map<string | undefined, KnownRate>(announced?.rates.map((rate) => [rate.key, rate]));
  if (main !== undefined) known.set(undefined, { key: undefined, ...main });
  for (const info of rates) {
    const key = parseLimiterName(info.name)?.key;
    known.set(key, rateIn(info, key, known.get(key)));
  }
  const concurrency = calls?.limit ?? announced?.concurrency;
  return {
    concurrency: concurrency === LIMITS.maxPermits ? undefined : concurrency,
    rates: [...known.values()].sort((a, b) => ((a.key ?? '') < (b.key ?? '') ? -1 : 1)),
    isComplete: announced !== undefined || marksOf(requests, LIMITER_METADATA.backlog).length > 0,
  };
}

/** Reads the semaphore of a rate. Its limit is the smallest rate of all instances, unless its permits are shares. */
function rateIn(info: NameInfo, key: string | undefined, announced: KnownRate | undefined): KnownRate {
  const { holders, waiters, reservations = [], limit } = info;
  const marked = marksOf([...holders, ...waiters], LIMITER_METADATA.start).flatMap((mark) => rateOfMark(mark) ?? []);
  const stated = marked.at(-1) ?? announced;
  const minHoldMs = reservations.at(-1)?.minHoldMs;
  return {
    key,
    count: limit === null || (key !== undefined && limit === LIMITS.maxRatePermits) ? stated?.count : limit,
    perMs: stated?.perMs ?? (minHoldMs === undefined ? undefined : periodOfMinHold(minHoldMs)),
  };
}
