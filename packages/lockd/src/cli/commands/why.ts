import { realClock } from '../../support/clock.ts';
import { chainFrom, explain, isCycle } from '../../support/lock-text.ts';
import {
  explainSchedule,
  placesOf,
  type ScheduleReport,
  scheduleOf,
  ticksToList,
} from '../../support/schedule-text.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { zonedTime } from '../common/local-time.ts';
import { print, printJson, table } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';

/** `lockd why NAME`: explains what blocks a lock, and how the runs of a schedule have ended. */
export async function why(name: string, settings: Settings): Promise<number> {
  const { names, isDeadlock } = await withClient(settings, async (client) => {
    const chain = await chainFrom(name, (next) => client.inspect(next));
    if (chain.names[0] !== undefined) await noteCopiedName(client, chain.names[0]);
    return chain;
  });
  const nowMs = realClock.wallMs();
  const schedule = names[0] && scheduleOf(names[0], nowMs);
  const runs = schedule === undefined ? [] : explainSchedule(name, schedule, nowMs, zonedTime);
  const sentences = [...runs, ...explain(names, nowMs, isDeadlock)];
  if (settings.isJson) printJson({ name, sentences, isCycle: isCycle(names), isDeadlock, names, schedule });
  else print(...sentences, ...(schedule === undefined ? [] : tickLines(schedule)));
  return EXIT.ok;
}

function tickLines(schedule: ScheduleReport): string[] {
  const rows = ticksToList(schedule).map((tick) => [zonedTime(tick.scheduledAt), tick.outcome, placesOf(tick)]);
  return ['', 'Latest ticks, then older failures:', ...table([['DUE', 'OUTCOME', 'WHERE'], ...rows])];
}
