/** Explains which limit the callers of a limiter wait for. The CLI and the dashboard share this wording. */

import { printable } from '@lockd/client/portable';
import { LIMITER_METADATA, LIMITS, type NameInfo, type Rate, rateOfMark } from '@lockd/client/protocol';
import { durationText } from '../support/duration-text.ts';

/** Returns undefined unless a holder or waiter of the lock is a call of a limiter. */
export function limiterOf({ holders, waiters }: NameInfo): { readonly rate: Rate | undefined } | undefined {
  const marks = [...holders, ...waiters].flatMap(({ metadata }) => metadata?.[LIMITER_METADATA.call] ?? []);
  return marks.length === 0 ? undefined : { rate: marks.map(rateOfMark).find((rate) => rate !== undefined) };
}

/** `starts` is the state of the limiter's rate, if it has one that the reader may see. */
export function explainLimiter(info: NameInfo | undefined, starts: NameInfo | undefined): string[] {
  const limiter = info && limiterOf(info);
  if (info === undefined || limiter === undefined) return [];
  const { rate } = limiter;
  const concurrency = info.limit === null || info.limit === LIMITS.maxPermits ? [] : [`concurrency of ${info.limit}`];
  const perPeriod =
    rate === undefined ? [] : [`rate of ${starts?.limit ?? rate.count} per ${durationText(rate.perMs)}`];
  const limits = [...concurrency, ...perPeriod].map((limit) => `a ${limit}`).join(' and ');
  const what = `${printable(info.name, 'name')} is a limiter${limits === '' ? '' : ` with ${limits}`}.`;
  if (starts !== undefined && starts.waiterCount > 0)
    return [
      what,
      `Its callers wait for the rate: up to ${starts.waiterCount} of the holders below have not started yet. The semaphore ${printable(starts.name, 'name')} has a permit for each recent start.`,
    ];
  if (rate !== undefined && starts === undefined) return [what, 'The state of its rate cannot be read.'];
  return [what, info.waiterCount > 0 ? 'Its callers wait for the concurrency.' : 'No caller waits.'];
}
