import type { NameInfo } from '@lockd/client';
import { lockdCommand, printable } from '@lockd/client/portable';
import { HOLD_METADATA, noteOf, tickRecordType } from '@lockd/client/schedule-format';
import { limiterPartOf } from '../../explain/limiter-state.ts';
import { limiterPartText } from '../../explain/limiter-text.ts';
import { roleOf, roleText } from '../../explain/lock-role.ts';
import { hasScheduleRecords, isBreak, keyList, RECOVERED, reservedText } from '../../explain/lock-text.ts';
import { ownerText } from '../../explain/owner-text.ts';
import { realClock } from '../../support/clock.ts';
import { counted } from '../../support/counted.ts';
import { durationText, elapsedText } from '../../support/duration-text.ts';
import { withClient } from '../client/connection.ts';
import { EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson } from '../common/output.ts';
import type { Settings } from '../common/settings.ts';
import { noteCopiedName } from './copied-name.ts';

const PAGE_ROWS = 1000;

const REASONS = {
  minHold: 'minHold',
  delay: 'lockDelay',
  break: 'another name of the same acquireAll was stolen; the holder may still be working',
} as const;

/** `lockd inspect NAME`: shows who holds a name and who waits for it. */
export async function inspect(name: string, settings: Settings): Promise<number> {
  const info = await withClient(settings, async (client) => {
    const found = await client.inspect(name);
    await noteCopiedName(client, found);
    return found;
  });
  if (settings.isJson) printJson(info);
  else print(...describe(info));
  return EXIT.ok;
}

/** `lockd ls [PREFIX]`: shows the names in use, page by page. */
export async function list(prefix: string | undefined, settings: Settings): Promise<number> {
  await withClient(settings, async (client) => {
    let rows: readonly NameInfo[] = [];
    do {
      const after = rows.at(-1)?.name;
      rows = await client.list(prefix, { limit: PAGE_ROWS, ...(after === undefined ? {} : { after }) });
      for (const row of rows) {
        if (settings.isJson) printJson(row);
        else print(`${printable(row.name, 'name')}  ${stateOf(row)}`);
      }
    } while (rows.length === PAGE_ROWS);
    if (rows.length === 0 && prefix?.endsWith('*') === true)
      printError(`lockd: no lock name starts with ${printable(prefix, 'name')}: give the prefix without the *`);
  });
  return EXIT.ok;
}

/** Summarizes whether a lock is free, reserved or held. */
function stateOf(info: NameInfo): string {
  const {
    holders: [holder],
    holderCount,
    waiterCount,
    reservations: [reservation] = [],
  } = info;
  const part = limiterPartOf(info);
  if (part !== undefined) return `${limiterPartText(part)}; for its state, use ${lockdCommand('why', part.limiter)}`;
  const role = roleOf(info);
  const waiting = `${waiterCount} waiting${role === undefined ? '' : `, ${roleText(role)}`}`;
  if (holder === undefined) return `${reservation === undefined ? 'free' : reservedText(reservation)}, ${waiting}`;
  const owner = ownerText(holder, `fencing token ${holder.token}`);
  return `${holderCount} held, ${waiting}; ${holderCount > 1 ? 'first ' : ''}held${ageText(holder.since)} by ${owner}`;
}

function describe(info: NameInfo): readonly string[] {
  const lines = [
    `${printable(info.name, 'name')}: ${info.kind}${info.limit === null ? '' : ` with ${counted(info.limit, 'permit')}`}`,
  ];
  if (limiterPartOf(info) !== undefined) lines.push(`  ${stateOf(info)}`);
  const role = roleOf(info);
  if (role !== undefined) lines.push(`  ${roleText(role)}`);
  if (info.holders.length === 0) lines.push('  nobody holds it');
  for (const holder of info.holders) {
    const how = holder.permits === undefined ? holder.mode : `${holder.permits} permits`;
    // Show the ID of a permit's request, because `lockd release --holder` needs it.
    const handle = holder.mode === 'permit' ? [`handle ${holder.handle}`] : [];
    const expiry = holder.restMs === undefined ? '' : `, expires within ${durationText(holder.restMs)}`;
    const owner = ownerText(holder, ...handle, `fencing token ${holder.token}`);
    lines.push(`  held (${how}${expiry})${ageText(holder.since)} by ${owner}`);
  }
  for (const reservation of info.reservations ?? []) {
    const reason = reservation.isRecovered === true ? `${RECOVERED} with` : `${REASONS[reservation.why]} of`;
    const cause = isBreak(reservation)
      ? 'break after a forced release'
      : `${reason} fencing token ${reservation.token}`;
    const isPause = reservation.metadata?.[HOLD_METADATA.purpose] === 'pause';
    lines.push(`  ${reservedText(reservation)}: ${isPause ? 'pause of the schedule' : cause}`);
  }
  for (const waiter of info.waiters)
    lines.push(`  ${waiter.position}. waiting (${waiter.mode})${ageText(waiter.since)}: ${ownerText(waiter)}`);
  const holders = info.holderCount - info.holders.length;
  const waiters = info.waiterCount - info.waiters.length;
  const reservations = (info.reservationCount ?? 0) - (info.reservations?.length ?? 0);
  if (holders > 0 || waiters > 0)
    lines.push(`  not shown: ${counted(holders, 'more holder')}, ${counted(waiters, 'more waiter')}`);
  if (reservations > 0) lines.push(`  not shown: ${counted(reservations, 'more reservation')}`);
  return [...lines, ...describeJobs(info)];
}

function describeJobs({
  name,
  completions = [],
  completionCount = 0,
  latch,
  latchWaiters = [],
  latchWaiterCount = 0,
}: NameInfo): readonly string[] {
  const isSchedule = hasScheduleRecords({ completions });
  // A schedule also stores starts, failures and notes as completions.
  const jobs = completions.filter(({ key }) => !isSchedule || (tickRecordType(key) ?? noteOf(key)) === undefined);
  const lines = jobs.map(({ key, completedAt, restMs }) => {
    const age = completedAt === undefined ? '' : ` ${elapsedText(completedAt, realClock.wallMs())} ago`;
    return `  key ${printable(key, 'name')} completed${age}, kept for another ${durationText(restMs)}`;
  });
  if (isSchedule)
    lines.push(`  it has records of a schedule, which -o json lists. For its runs, use ${lockdCommand('why', name)}`);
  else if (completionCount > completions.length)
    lines.push(`  not shown: ${counted(completionCount - completions.length, 'older key')}`);
  if (latch !== undefined)
    lines.push(
      `  latch: ${latch.counted} counted (${keyList(latch.keys, latch.counted)}), resets in ${durationText(latch.restMs)}`,
    );
  for (const waiter of latchWaiters)
    lines.push(`  waiting for the latch to count ${waiter.count}${ageText(waiter.since)}: ${ownerText(waiter)}`);
  if (latchWaiterCount > latchWaiters.length)
    lines.push(`  not shown: ${counted(latchWaiterCount - latchWaiters.length, 'more waiter')} of the latch`);
  return lines;
}

function ageText(since: number | undefined): string {
  return since === undefined ? '' : ` for ${elapsedText(since, realClock.wallMs())}`;
}
