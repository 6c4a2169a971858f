/** Checks the arguments of `schedule`. */

import { checkDuration, checkIsObject, shown } from '../../api/options/checks.ts';
import { checkNames, type Kinds } from '../../api/options/option-names.ts';
import { invalid } from '../../errors/errors.ts';
import { LIMITS } from '../../protocol/index.ts';
import { MIN_LEASE_MS } from '../../time/lease-clock.ts';
import { checkSameInLocalZone, type TickTimes, tickTimesOf } from '../../time/tick-times.ts';
import { Retry } from '../each/retry.ts';
import type { ScheduleOptions, Tick } from './schedule-options.ts';

const SCHEDULE: Kinds<ScheduleOptions> = {
  timeZone: 'any',
  catchUp: 'any',
  onError: 'any',
  maxHold: 'any',
  retry: 'any',
};

export interface ScheduleSettings {
  readonly times: TickTimes;
  readonly catchUpMs: number;
  readonly maxHoldMs: number | undefined;
  readonly retry: Retry | undefined;
  readonly body: (tick: Tick) => unknown;
  readonly onError: ScheduleOptions['onError'];
}

/** Validates the arguments of `schedule` that follow the name. */
export function settingsOf(pattern: unknown, rest: readonly unknown[], nowMs: number): ScheduleSettings {
  const usage = "as in schedule('report', '0 3 * * *', { timeZone: 'UTC' }, fn)";
  const [given, body] = rest.length === 1 ? [undefined, rest[0]] : rest;
  if (typeof pattern !== 'string')
    throw invalid(`\`schedule\` needs a name and then a cron pattern or an interval such as '@every 90s', ${usage}`);
  if (typeof body !== 'function' || typeof given === 'function')
    throw invalid(`\`schedule\` needs one function as its last argument, after the options, ${usage}`);
  checkIsObject(given, "{ timeZone: 'Europe/Berlin' }");
  checkNames('schedule', SCHEDULE, given);
  const { timeZone, catchUp = '1h', maxHold, retry: rule, onError }: ScheduleOptions = given ?? {};
  if (timeZone !== undefined && typeof timeZone !== 'string')
    throw invalid(`\`timeZone\` must be a name such as 'Europe/Berlin', not ${shown(timeZone)}`);
  if (onError !== undefined && typeof onError !== 'function') throw invalid('`onError` must be a function');
  const catchUpMs = checkDuration(catchUp, '`catchUp`', 0, LIMITS.maxKeepMs);
  const maxHoldMs = maxHold === undefined ? undefined : checkDuration(maxHold, '`maxHold`', MIN_LEASE_MS);
  const times = tickTimesOf(pattern, timeZone ?? 'UTC', nowMs);
  if (timeZone === undefined) checkSameInLocalZone(pattern, times, nowMs);
  const retry = rule === undefined ? undefined : new Retry(rule);
  return { times, catchUpMs, maxHoldMs, retry, body: body as ScheduleSettings['body'], onError };
}
