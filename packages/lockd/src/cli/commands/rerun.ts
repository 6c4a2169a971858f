import type { LockClient, RerunOptions, RerunResult } from '@lockd/client';
import { lockdCommand, printable } from '@lockd/client/portable';
import { errorText } from '../../explain/schedule-text.ts';
import { realClock } from '../../support/clock.ts';
import { withClient } from '../client/connection.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { periodOf, zonedTime } from '../common/local-time.ts';
import { print, printJson } from '../common/output.ts';
import { type Settings, usage } from '../common/settings.ts';
import { checkIsListed, isJson } from './schedules.ts';

const FAILURES = ['failed', 'crashed', 'expired'];

/** `lockd schedules rerun NAME`: asks the instances to run a failed tick again. */
export async function rerunSchedule(name: string, settings: Settings): Promise<number> {
  const options = {
    ...tickOf(settings.text('tick')),
    force: settings.flag('force'),
    wait: settings.flag('wait') ? Number.POSITIVE_INFINITY : 0,
  };
  const rerun = async (client: LockClient): Promise<RerunResult> => {
    await checkIsListed(client, name);
    return await client.rerunSchedule(name, options);
  };
  const result = await withClient(settings, rerun, { isRead: false });
  const { outcome, error } = result;
  const scheduledAt = result.scheduledAt.getTime();
  const ok = !FAILURES.includes(outcome);
  const text = `the rerun of ${printable(name, 'name')} for ${zonedTime(scheduledAt)} ${outcomeText(name, result)}`;
  if (isJson(settings)) printJson({ ok, name, scheduledAt, outcome, error });
  else if (ok) print(`T${text.slice(1)}.`);
  else throw new CommandFailure(text, EXIT.failed);
  return ok ? EXIT.ok : EXIT.failed;
}

function tickOf(text: string | undefined): Pick<RerunOptions, 'scheduledAt'> {
  if (text === undefined) return {};
  const period = periodOf(text, realClock.wallMs());
  if (period === undefined)
    throw usage(`--tick needs a time as lockd why shows it, such as 2027-03-01T02:00Z, not ${printable(text, 'name')}`);
  // oxlint-disable-next-line no-restricted-globals -- It only converts a time.
  return { scheduledAt: new Date(period.since) };
}

function outcomeText(name: string, { outcome, error }: RerunResult): string {
  const why = lockdCommand('why', name);
  switch (outcome) {
    case 'pending':
    case 'running':
      return `is requested: ${why} shows its progress`;
    case 'failed':
      return `has failed with ${errorText(error ?? { name: null, code: null })}: ${why} shows the failed items, and the application's log has the message`;
    case 'crashed':
      return 'has ended twice without a result, as in a crash, and is not repeated';
    case 'expired':
      return 'has expired: no instance took it for an hour, or the records of the tick are gone';
    default:
      return 'has succeeded';
  }
}
