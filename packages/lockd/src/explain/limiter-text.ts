/** Explains the limits of a limiter, and which one its calls wait for. The CLI and the dashboard share this wording. */

import { printable } from '@lockd/client/portable';
import { LIMITS, type NameInfo, parseLimiterName } from '@lockd/client/protocol';
import { counted } from '../support/counted.ts';
import { durationText, elapsedText } from '../support/duration-text.ts';
import { type KnownRate, limitsOf } from './limiter-limits.ts';
import type { LimiterPart, LimiterState } from './limiter-state.ts';
import { isPaused, type LimiterWaits, shareOf, type WaitingInstance, waitsOf } from './limiter-waits.ts';
import { ownerText } from './owner-text.ts';

export const BACKLOG_NOTE =
  'An instance reports its waiting calls only with a request, so calls may have come or gone since. Its application can log the present number, limiter.backlog.';
const PERIOD_UNITS = [
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;
const AND = new Intl.ListFormat('en-GB');

/** Says what a lock is, as in `recent starts of the limiter api`. */
export function limiterPartText({ limiter, role, key }: LimiterPart): string {
  if (role === 'calls') return 'limiter';
  const what =
    role === 'pause' ? 'pauses' : `recent starts${key === undefined ? '' : ` for ${printable(key, 'name')}`}`;
  return `${what} of the limiter ${printable(limiter, 'name')}`;
}

export function explainLimiter(inspected: string, limiter: LimiterState, nowMs: number): string[] {
  const { name, part, pause, rates } = limiter;
  const known = limitsOf(limiter);
  const limits = [
    ...(known.concurrency === undefined ? [] : [`a concurrency of ${known.concurrency}`]),
    ...known.rates.map(rateText),
  ];
  const others = known.isComplete ? '' : ' The cluster stores a limit only while it is in use, so there can be others.';
  const restMs = Math.max(0, ...(pause?.reservations ?? []).map((each) => each.restMs));
  const uses = rates.map((rate) => `${Math.floor(100 * shareOf(rate))} % of the ${rateName(rate)}`);
  return [
    ...(part.role === 'calls' ? [] : [`${printable(inspected, 'name')} has the ${limiterPartText(part)}.`]),
    `${printable(name, 'name')} is a limiter${limits.length === 0 ? '' : ` with ${AND.format(limits)}`}.${others}`,
    ...(isPaused(limiter)
      ? [`An instance has paused it${restMs > 0 ? `, for up to ${durationText(restMs)}` : ''}.`]
      : []),
    ...explainWaits(limiter, waitsOf(limiter), nowMs),
    ...(uses.length === 0 ? [] : [`Recent starts have used ${AND.format(uses)}.`]),
  ];
}

function explainWaits(limiter: LimiterState, waits: LimiterWaits, nowMs: number): string[] {
  const { awaitedRates, exceededRates, unclearCount } = waits;
  const instances = waits.instances.filter(({ seenCount }) => seenCount > 0);
  const [first] = instances;
  const excesses = exceededRates.map(
    (rate) => `A cost above its estimate waits for the ${rateName(rate)}, and delays later calls.`,
  );
  if (first === undefined) {
    if (unclearCount > 0)
      return [
        `${counted(unclearCount, 'call has a permit', 'calls have permits')} from before the pause. The cluster cannot tell whether such a call is running, or waits for the end of the pause.`,
      ];
    if (limiter.calls === undefined) return ['Your credential may not see its calls.'];
    return excesses.length > 0 ? excesses : ['No call is waiting.'];
  }
  const usedUp = limiter.rates.filter((rate) => shareOf(rate) >= 1).map((rate) => `the ${rateName(rate)}`);
  const also =
    usedUp.length === 0 ? '' : `, and ${AND.format(usedUp)} ${usedUp.length === 1 ? 'is' : 'are'} used up too`;
  // The calls that wait for a rate hold the permits of the concurrency.
  const limit = awaitedRates.length > 0 ? AND.format(awaitedRates.map(rateName)) : `concurrency${also}`;
  const oldest =
    first.since === undefined ? '' : ` The oldest has waited for at least ${elapsedText(first.since, nowMs)}.`;
  return [
    `Calls of ${counted(instances.length, 'instance')} wait for the ${isPaused(limiter) ? 'end of the pause' : limit}.${oldest}`,
    ...excesses,
  ];
}

/** Describes an instance's waiting calls, like `had 297 waiting 56 s ago` or `has 1 or more waiting`. */
export function backlogText({ backlog, reportedAt, seenCount }: WaitingInstance, nowMs: number): string {
  if (backlog === undefined) return `has ${seenCount} or more waiting`;
  const when = reportedAt === undefined ? 'at its latest request' : `${elapsedText(reportedAt, nowMs)} ago`;
  return `had ${backlog.toLocaleString('en-US')} waiting ${when}`;
}

export function waitingInstanceText(instance: WaitingInstance, nowMs: number): string {
  const oldest = instance.since === undefined ? '' : `, the oldest for at least ${elapsedText(instance.since, nowMs)}`;
  return `${ownerText(instance)} ${backlogText(instance, nowMs)}${oldest}.`;
}

function rateName({ name }: NameInfo): string {
  const key = parseLimiterName(name)?.key;
  return key === undefined ? 'rate' : `rate ${printable(key, 'name')}`;
}

function rateText({ key, count, perMs }: KnownRate): string {
  const size = `${count === undefined ? 'at least ' : ''}${(count ?? LIMITS.maxRatePermits).toLocaleString('en-US')}`;
  const period = perMs === undefined ? 'a period that this node does not report' : periodText(perMs);
  return `${key === undefined ? 'a rate' : `the rate ${printable(key, 'name')}`} of ${size} per ${period}`;
}

/** Unlike `durationText`, this does not round. */
function periodText(ms: number): string {
  const [unit, unitMs] = PERIOD_UNITS.find(([, length]) => ms % length === 0) ?? ['ms', 1];
  return `${ms / unitMs} ${unit}`;
}
