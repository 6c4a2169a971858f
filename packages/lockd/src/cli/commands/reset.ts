import { lockdCommand, printable } from '@lockd/client/portable';
import type { NameInfo } from '@lockd/client/protocol';
import { decisiveTicks, tickInProgress, ticksOf, tickTimeOf } from '@lockd/client/schedule-format';
import { scheduleOf } from '../../explain/schedule-report.ts';
import { realClock } from '../../support/clock.ts';
import { statementOf } from '../client/admin-client.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { zonedTime } from '../common/local-time.ts';
import { print, printError, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';

/**
 * `lockd reset NAME --key KEY` and `lockd reset NAME --latch`. Fails if there is nothing to reset, which is usually a
 * typo.
 */
export async function reset(name: string, settings: Settings): Promise<number> {
  const key = settings.text('key');
  const inspect = lockdCommand('inspect', name, '-o', 'json');
  if ((key === undefined) !== settings.flag('latch'))
    throw usage(`give either --key KEY or --latch (${inspect} shows the keys)`);
  const options = { metadata: { ...statementOf(settings) } };
  let effect: string | undefined;
  const existed = await withClient(
    settings,
    async (client) => {
      // The count does not matter for a reset.
      if (key === undefined) return client.latch(name, { count: 1 }).reset(options);
      const isReset = await client.resetCompletion(name, key, options);
      const tick = tickTimeOf(key);
      if (isReset && tick !== undefined)
        effect = await client.inspect(name).then(
          (info) => effectOnSchedule(info, tick, realClock.wallMs()),
          () => `Its records could not be read afterwards: ${lockdCommand('why', name)} shows them.`,
        );
      return isReset;
    },
    { isRead: false },
  );
  const shown = printable(name, 'name');
  const what = key === undefined ? `latch ${shown}` : `key ${printable(key, 'name')} of ${shown}`;
  if (settings.isJson) printJson({ ok: existed, name, key, effect });
  else if (existed) print(`${what} is reset`, ...(effect === undefined ? [] : [effect]));
  else printError(`lockd: there is no record of ${what}: ${inspect} shows the latest keys`);
  return existed ? EXIT.ok : EXIT.failed;
}

/** Describes what runs after a record of `tick` was removed. Returns undefined unless the name is a schedule's. */
function effectOnSchedule(info: NameInfo, tick: number, nowMs: number): string | undefined {
  const schedule = scheduleOf(info, nowMs);
  if (schedule === undefined) return undefined;
  const ticks = ticksOf(info);
  const runNow = "To run the latest tick now, call the job's runNow() in your application.";
  if (tickInProgress(ticks, nowMs)?.scheduledAt === tick) {
    const next = schedule.next === null || schedule.next < nowMs ? '' : `, at ${zonedTime(schedule.next)}`;
    return `The tick runs again when an instance starts the schedule, or else just before the next tick${next}. ${runNow}`;
  }
  const [newest] = decisiveTicks(ticks, nowMs);
  if (newest === undefined || newest.scheduledAt < tick)
    return `Nothing runs now. An instance that starts within catchUp, and before the next tick, may make this tick up. ${runNow}`;
  const reason = newest.scheduledAt > tick ? 'a later tick is recorded' : `the tick still counts as ${newest.state}`;
  return `Nothing will run, because ${reason}. ${runNow}`;
}
