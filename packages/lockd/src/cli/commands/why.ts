import { LockdError, type NameInfo } from '@lockd/client';
import { chainFrom, explain, isCycle } from '../../explain/lock-text.ts';
import { type ScheduleReport, scheduleOf } from '../../explain/schedule-report.ts';
import { explainSchedule, placesOf, ticksToList } from '../../explain/schedule-text.ts';
import { realClock } from '../../support/clock.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { zonedTime } from '../common/local-time.ts';
import { print, printError, printJson, table } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';
import { prefixedNames, suggestionOf } from './prefixed-names.ts';

/** `lockd why NAME`: explains what blocks a lock, and how the runs of a schedule have ended. */
export async function why(name: string, settings: Settings): Promise<number> {
  const { names, isDeadlock } = await withClient(settings, async (client) => {
    const chain = await chainFrom(name, (next) => client.inspect(next)).catch(async (error: unknown) => {
      const isDenied = error instanceof LockdError && error.code === 'LOCKD_UNAUTHORIZED';
      const allowed = isDenied ? await prefixedNames(name, settings, true) : [];
      if (allowed.length > 0) printError(`lockd: ${suggestionOf(allowed)}`);
      throw error;
    });
    if (chain.names[0] !== undefined) await noteCopiedName(client, chain.names[0]);
    return chain;
  });
  const nowMs = realClock.wallMs();
  const schedule = names[0] && scheduleOf(names[0], nowMs);
  const runs = schedule === undefined ? [] : explainSchedule(name, schedule, nowMs, zonedTime);
  const sentences = [...runs, ...explain(names, nowMs, isDeadlock)];
  const suggestions = names.every(isUnused) ? await prefixedNames(name, settings) : [];
  if (suggestions.length > 0) sentences.push(suggestionOf(suggestions));
  if (settings.isJson)
    printJson({ name, sentences, isCycle: isCycle(names), isDeadlock, names, schedule, suggestions });
  else print(...sentences, ...(schedule === undefined ? [] : tickLines(schedule)));
  return EXIT.ok;
}

function isUnused(info: NameInfo): boolean {
  const { holderCount, waiterCount, reservationCount = 0, completionCount = 0, latchWaiterCount = 0, latch } = info;
  return holderCount + waiterCount + reservationCount + completionCount + latchWaiterCount === 0 && latch === undefined;
}

function tickLines(schedule: ScheduleReport): string[] {
  const rows = ticksToList(schedule).map((tick) => [zonedTime(tick.scheduledAt), tick.outcome, placesOf(tick)]);
  if (rows.length === 0) return [];
  return ['', 'Latest ticks, then older failures:', ...table([['DUE', 'OUTCOME', 'WHERE'], ...rows])];
}
