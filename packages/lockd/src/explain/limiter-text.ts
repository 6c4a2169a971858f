/** Explains which limit the callers of a limiter wait for. The CLI and the dashboard share this wording. */

import { printable } from '@lockd/client/portable';
import { LIMITER_METADATA, LIMITS, type NameInfo, parseLimiterName, rateOfMark } from '@lockd/client/protocol';
import { durationText } from '../support/duration-text.ts';
import { type LimiterPart, type LimiterState, marksOf } from './limiter-state.ts';

const BACKLOG =
  'Waiting calls stay in their processes, so the cluster cannot count them. Each process has the number in limiter.backlog.';
const AND = new Intl.ListFormat('en-GB');

/** Says what a lock is, as in `recent starts of the limiter api`. */
export function limiterPartText({ limiter, role, key }: LimiterPart): string {
  if (role === 'calls') return 'limiter';
  const what =
    role === 'pause' ? 'pauses' : `recent starts${key === undefined ? '' : ` for ${printable(key, 'name')}`}`;
  return `${what} of the limiter ${printable(limiter, 'name')}`;
}

export function explainLimiter(inspected: string, limiter: LimiterState): string[] {
  const { name, part, calls, rates } = limiter;
  const concurrency = concurrencyOf(calls);
  const limits = [
    ...(concurrency === undefined ? [] : [`a concurrency of ${concurrency}`]),
    ...rates.flatMap((rate) => limitText(rate, calls) ?? []),
  ];
  return [
    ...(part.role === 'calls' ? [] : [`${printable(inspected, 'name')} has the ${limiterPartText(part)}.`]),
    `${printable(name, 'name')} is a limiter${limits.length === 0 ? '' : ` with ${AND.format(limits)}`}.`,
    ...stateOf(limiter),
  ];
}

function stateOf({ calls, pause, rates }: LimiterState): string[] {
  const restMs = Math.max(0, ...(pause?.reservations ?? []).map((each) => each.restMs));
  if (pause !== undefined && pause.holderCount + (pause.reservationCount ?? 0) > 0) {
    const until = restMs > 0 ? `, for up to ${durationText(restMs)}` : '';
    return [`An instance has paused it${until}. Its callers wait for the end of the pause.`, BACKLOG];
  }
  // A rate also counts without a waiter, because a backlog asks again only when a call has ended.
  const usedUp = rates.filter((rate) => rate.waiterCount > 0 || shareOf(rate) >= 1).map(rateName);
  if (usedUp.length > 0) {
    const rest = calls?.holderCount ? ' Some of its holders may not have started yet.' : '';
    return [`Its callers wait for the ${AND.format(usedUp)}, which recent starts have used up.${rest}`, BACKLOG];
  }
  const uses = rates.map((rate) => `${Math.floor(100 * shareOf(rate))} % of the ${rateName(rate)}`);
  const use = uses.length === 0 ? [] : [`Recent starts have used ${AND.format(uses)}.`];
  const isFull = calls !== undefined && (calls.waiterCount > 0 || calls.holderCount >= (calls.limit ?? 1));
  return isFull ? ['Its callers wait for the concurrency.', ...use, BACKLOG] : ['No limit is used up.', ...use];
}

function concurrencyOf(calls: NameInfo | undefined): number | undefined {
  return calls?.limit === LIMITS.maxPermits ? undefined : (calls?.limit ?? undefined);
}

function shareOf({ semaphore, limit }: NameInfo): number {
  return (semaphore?.taken ?? 0) / (limit ?? 1);
}

function rateName({ name }: NameInfo): string {
  const key = parseLimiterName(name)?.key;
  return key === undefined ? 'rate' : `rate ${printable(key, 'name')}`;
}

/** Only holders and waiters name the period, and the size of a rate whose permits are shares. */
function limitText(rate: NameInfo, calls: NameInfo | undefined): string | undefined {
  const isNamed = parseLimiterName(rate.name)?.key !== undefined;
  const marks = [
    ...marksOf([...rate.holders, ...rate.waiters], LIMITER_METADATA.start),
    ...(isNamed ? [] : marksOf([...(calls?.holders ?? []), ...(calls?.waiters ?? [])], LIMITER_METADATA.call)),
  ];
  const [smallest] = marks.flatMap((mark) => rateOfMark(mark) ?? []).sort((a, b) => a.count - b.count);
  const isShared = isNamed && rate.limit === LIMITS.maxRatePermits;
  const count = isShared ? smallest?.count : rate.limit;
  if (count === undefined || count === null) return undefined;
  const per = smallest === undefined ? '' : ` per ${durationText(smallest.perMs)}`;
  return `${isNamed ? 'the' : 'a'} ${rateName(rate)} of ${count.toLocaleString('en-US')}${per}`;
}
