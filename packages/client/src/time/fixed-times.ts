/**
 * Turns fixed times of day in a time zone into ticks, so that each has one tick whatever the clocks do. croner has
 * nearly the same rule, but drops a skipped time if the clocks then show the next day.
 *
 * A local time is the number of milliseconds at which a clock in UTC shows that date and time.
 */
import { CronDate } from 'croner';
import { dateOf } from './clock.ts';

const DAY_MS = 86_400_000;

/** The last time at or before some moment, and the first one after it. */
export type Interval = readonly [tick: number, next: number];

/** Returns the local times that match a pattern around this one. */
type Matches = (localMs: number) => Interval;

/** Returns the ticks around `ms`. */
export function intervalOfFixedTimes(matchesAround: Matches, zone: string, ms: number): Interval {
  let matches = matchesAround(localTimeOf(ms, zone));
  if (matches[1] === Number.POSITIVE_INFINITY) return matches;
  const tickAt = (localMs: number): number => tickOf(localMs, zone, matchesAround);
  // A later local time can have had its tick, as in an hour that occurs twice.
  while (tickAt(matches[1]) <= ms) matches = matchesAround(matches[1]);
  return [tickAt(matches[0]), tickAt(matches[1])];
}

/** Returns the first occurrence of a local time, or the moment at which the clocks skip it. */
function tickOf(localMs: number, zone: string, matchesAround: Matches): number {
  const withOffsetOf = (ms: number): number => localMs - (localTimeOf(ms, zone) - ms);
  let after = withOffsetOf(localMs - DAY_MS);
  if (localTimeOf(after, zone) === localMs) return after;
  let before = withOffsetOf(localMs + DAY_MS);
  if (localTimeOf(before, zone) === localMs) return before;
  while (after - before > 1000) {
    const middle = before + Math.floor((after - before) / 2000) * 1000;
    if (localTimeOf(middle, zone) < localMs) before = middle;
    else after = middle;
  }
  // A job takes its date from its tick, which therefore stays in its day, unless it would displace a tick at midnight.
  const changed = localTimeOf(after, zone);
  const isNextDay = Math.floor(changed / DAY_MS) > Math.floor(localMs / DAY_MS);
  return isNextDay && matchesAround(changed)[0] !== changed ? before : after;
}

/** Ignores fractions of a second. */
function localTimeOf(ms: number, zone: string): number {
  const { year, month, day, hour, minute, second } = new CronDate(dateOf(ms), zone);
  // oxlint-disable-next-line no-restricted-globals -- `Date` only converts a time here.
  return Date.UTC(year, month, day, hour, minute, second);
}
