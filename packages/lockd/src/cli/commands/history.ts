import {
  canonicalName,
  type HoldCause,
  type HoldInfo,
  LIMITS,
  type LockHistory,
  metadataWords,
  nameProblem,
  type PastHold,
  type Period,
  printable,
} from '@lockd/client/protocol';
import { realClock } from '../../support/clock.ts';
import { preciseDurationText } from '../../support/duration-text.ts';
import { ownerText } from '../../support/owner-text.ts';
import { limitOf, queryFor } from '../client/query.ts';
import { EXIT } from '../common/exit-codes.ts';
import { localTime, periodOf, zoneText } from '../common/local-time.ts';
import { print, printError, printJson } from '../common/output.ts';
import { DEFAULT_ROWS, type Settings, TIME_FORMS, usage } from '../common/settings.ts';
import { noteQuoting, unescaped } from './copied-name.ts';

const GAPS_SHOWN = 5;

const CAUSES: Readonly<Record<HoldCause, string>> = {
  released: 'released',
  closed: 'released by closing the client',
  'session-expired': 'lost: the session expired',
  disconnected: 'lost: the client disconnected',
  'session-ended': 'lost: an operator ended the session',
  'lease-expired': 'lost: the lease expired',
  'max-hold': 'lost: maxHold expired',
  stolen: 'lost: taken by force',
  forced: 'lost: the permit was revoked',
};

/** `lockd history NAME`: shows who held a lock. */
export async function history(name: string, settings: Settings): Promise<number> {
  const problem = nameProblem(canonicalName(name));
  if (problem !== undefined) throw usage(problem);
  const limit = limitOf(settings, DEFAULT_ROWS.history, LIMITS.maxRowsPerReport);
  const at = periodIn(settings);
  const query = await queryFor(settings);
  const read = (each: string): Promise<LockHistory> =>
    query<LockHistory>(
      (id) => ['history', id, canonicalName(each), at?.since ?? null, at?.until ?? null, limit],
      // A node that is cut off knows only its own records.
      ({ nodes, missingNodes }) => nodes.length > missingNodes.length,
    );
  const found = await read(name);
  if (settings.isJson) printJson({ ...found, name });
  else print(...describeHistory({ ...found, name }, at, realClock.wallMs()));
  if (hasHolds(found)) return EXIT.ok;
  const original = unescaped(name);
  if (original !== name && hasHolds(await read(original))) noteQuoting(original, 'has a history');
  else if (name.includes('*'))
    printError('lockd: history takes one name, not a pattern: to find names, use lockd top or lockd ls');
  return EXIT.ok;
}

function hasHolds({ current, holds }: LockHistory): boolean {
  return current.length + holds.length > 0;
}

function periodIn(settings: Settings): Period | undefined {
  if (settings.sourceOf('at') === undefined) return undefined;
  const text = settings.text('at') ?? '';
  const wallMs = realClock.wallMs();
  const period = periodOf(text, wallMs);
  if (period === undefined) throw usage(`--at ${text}: expected a time such as ${TIME_FORMS}`);
  if (period.since > wallMs)
    throw usage(`--at ${text} is in the future: it is ${localTime(wallMs)} ${zoneText(wallMs)} on this machine`);
  return period;
}

function describeHistory(found: LockHistory, at: Period | undefined, wallMs: number): readonly string[] {
  const { current, holds, gaps, missingNodes } = found;
  const name = printable(found.name, 'name');
  const lines = [
    at === undefined
      ? `Holds of ${name}, latest first (times in ${zoneText(wallMs)}):`
      : `Holds of ${name} at ${periodText(at)} ${zoneText(at.since)}:`,
    ...current.map((hold) => holdText(hold, 'now', wallMs)),
    ...holds.flatMap((hold) => [holdText(hold, endText(hold), hold.until), `    ${causeText(hold)}`]),
  ];
  if (!hasHolds(found)) lines.push('  none recorded');
  if (found.isMore) lines.push('Earlier holds are not shown: use --limit or --at.');
  lines.push('A hold is not recorded if it lasted at most 1 s, ended normally, and made nobody wait more than 1 s.');
  for (const gap of gaps.slice(0, GAPS_SHOWN))
    lines.push(
      gap.since === 0
        ? `Nothing is recorded before ${localTime(gap.until)}.`
        : `Gap: holds that ended from ${periodText(gap)} may be missing.`,
    );
  if (gaps.length > GAPS_SHOWN) lines.push(`There are ${gaps.length - GAPS_SHOWN} earlier gaps: -o json lists them.`);
  if (missingNodes.length > 0)
    lines.push(
      `The records of ${missingNodes.join(', ')} are missing: each did not respond, or runs a version before 0.3.0.`,
    );
  return lines;
}

function periodText(period: Period): string {
  return localTime(period.since) === localTime(period.until)
    ? localTime(period.since)
    : `${localTime(period.since)} to ${endText(period)}`;
}

/** Omits the date if it is that of the start. */
function endText({ since, until }: Period): string {
  const [start, end] = [localTime(since), localTime(until)];
  return start.slice(0, 10) === end.slice(0, 10) ? end.slice(11) : end;
}

function holdText(hold: HoldInfo, end: string, endMs: number): string {
  const about = hold.isApproximate === true ? 'about ' : '';
  const length = `${about}${preciseDurationText(Math.max(0, endMs - hold.since))}`;
  const mode = hold.mode === 'exclusive' ? '' : `, ${hold.mode}`;
  return `  ${localTime(hold.since)} to ${end} (${length}${mode}): ${ownerText(hold, `fencing token ${hold.token}`)}`;
}

function causeText({ cause, takenBy, ending, waiters, waitedMs }: PastHold): string {
  const statement = metadataWords(ending).join(', ');
  const who = takenBy !== undefined ? ` by ${ownerText(takenBy)}` : statement === '' ? '' : ` (${statement})`;
  const waited = waiters === 0 ? '' : `; ${waiters} waiting, the first for ${preciseDurationText(waitedMs)}`;
  return `${Object.hasOwn(CAUSES, cause) ? CAUSES[cause] : cause}${who}${waited}`;
}
