import { type LockClient, LockdError } from '@lockd/client';
import { printable, type ScheduleInfo } from '@lockd/client/protocol';
import { errorText, placeOf, relativeText, runText, startText } from '../../explain/schedule-text.ts';
import { realClock } from '../../support/clock.ts';
import { withClient } from '../client/connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson, table } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';

const HEADER = ['SCHEDULE', 'STATE', 'LAST SUCCESS', 'LATEST RUN', 'HOST', 'NEXT TICK'];

/** `lockd schedules [PREFIX]`: lists the schedules, problems first. */
export async function listSchedules(prefix: string | undefined, settings: Settings): Promise<number> {
  const schedules = await withClient(settings, (client) => client.listSchedules(prefix));
  const nowMs = realClock.wallMs();
  if (isJson(settings)) for (const schedule of schedules) printJson(schedule);
  else if (schedules.length === 0)
    print(prefix ? `No schedule starts with ${printable(prefix, 'name')}.` : 'There are no schedules.');
  else for (const line of linesOf(schedules, nowMs)) print(line);
  if (schedules.length === 0 && settings.flag('not-empty'))
    throw new CommandFailure(
      'no schedule is listed: check the prefix, and that an instance calls schedule()',
      EXIT.failed,
    );
  const problems = schedules.filter(({ state }) => state !== 'ok').length;
  if (problems === 0) return EXIT.ok;
  if (!isJson(settings))
    printError(
      `lockd: ${problems} ${problems === 1 ? 'schedule has' : 'schedules have'} a problem: see lockd why NAME`,
    );
  return settings.flag('check') ? EXIT.failed : EXIT.ok;
}

/** `lockd schedules forget NAME`: hides a schedule until it next starts or runs. */
export async function forgetSchedule(name: string, settings: Settings): Promise<number> {
  await withClient(settings, (client) => forget(client, name), { isRead: false });
  if (isJson(settings)) printJson({ ok: true, name });
  else print(`${printable(name, 'name')} is hidden until it next starts or runs. Its records are kept.`);
  return EXIT.ok;
}

async function forget(client: LockClient, name: string): Promise<void> {
  const shown = printable(name, 'name');
  const isKnown = await client.forgetSchedule(name, { wait: 0 }).catch((error: unknown) => {
    const code = error instanceof LockdError ? error.code : undefined;
    // A cluster below level 3 has no schedules.
    if (code === 'LOCKD_UNSUPPORTED') return false;
    if (code !== 'LOCKD_BUSY') throw error;
    throw new CommandFailure(
      `cannot forget ${shown} while its lock is in use: lockd why NAME shows the holder`,
      EXIT.failed,
    );
  });
  if (!isKnown)
    throw new CommandFailure(`there is no schedule ${shown}: lockd schedules lists the full names`, EXIT.failed);
}

function isJson(settings: Settings): boolean {
  return settings.isJson || settings.flag('json');
}

function linesOf(schedules: readonly ScheduleInfo[], nowMs: number): readonly string[] {
  const header = schedules.some(({ lastError }) => lastError !== undefined) ? [...HEADER, 'LAST ERROR'] : HEADER;
  return table([header, ...schedules.map((each) => cellsOf(each, nowMs).slice(0, header.length))]);
}

function cellsOf({ name, state, lastSuccess, lastError, latestRun: run, next }: ScheduleInfo, nowMs: number): string[] {
  return [
    printable(name, 'name'),
    state,
    lastSuccess === null ? 'none recorded' : relativeText(lastSuccess, nowMs),
    run === null ? '-' : `${startText(run, nowMs)}, ${runText(run)}`,
    run === null || run.host === null ? '-' : placeOf(run),
    next === null ? 'unknown' : `${next > nowMs ? '' : 'due '}${relativeText(next, nowMs)}`,
    lastError === undefined ? '-' : errorText(lastError),
  ];
}
