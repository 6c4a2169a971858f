import { printable } from '@lockd/client/portable';
import {
  canonicalName,
  LIMITS,
  type StandbyRow,
  TOP_ORDERS,
  type TopReport,
  type TopRow,
} from '@lockd/client/protocol';
import { limiterPartOfRow } from '../../explain/limiter-state.ts';
import { ownerText, ownerWords } from '../../explain/owner-text.ts';
import { pause, realClock } from '../../support/clock.ts';
import { durationText, elapsedText, preciseDurationText } from '../../support/duration-text.ts';
import { limitOf, queryFor, withOriginalTexts } from '../client/query.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { print, printError, printJson, table } from '../common/output.ts';
import { DEFAULT_ROWS, type Settings } from '../common/settings.ts';

const REFRESH_MS = 2000;
const CLEAR_SCREEN = '\u001b[H\u001b[J';

/** `lockd top [PREFIX]`: shows the hottest locks. On a terminal, it refreshes until it is interrupted. */
export async function top(prefix: string | undefined, settings: Settings): Promise<number> {
  const limit = limitOf(settings, DEFAULT_ROWS.top, LIMITS.maxRowsPerReport);
  const order = settings.oneOf('sort', TOP_ORDERS) ?? 'wait';
  let note: string | undefined;
  const query = await queryFor(settings, {
    onNote: (text) => {
      note = text;
      printError(text);
    },
  });
  const read = async (): Promise<TopReport> => {
    const report = await query<TopReport>(
      (id) => ['top', id, canonicalName(prefix ?? ''), order, limit],
      ({ isStale }) => !isStale,
    );
    return withOriginalTexts(report);
  };
  const first = await read();
  const isPattern = prefix?.includes('*') === true && first.names.length + first.prefixes.length === 0;
  if (isPattern) printError('lockd: top takes a prefix, not a pattern: give the part before the *');
  if (settings.isJson) printJson(first);
  else if (isPattern || !process.stdout.isTTY || settings.flag('once')) print(...describe(first));
  else
    for (let lines = describe(first); ; lines = await read().then(describe, describeFailure)) {
      process.stdout.write(CLEAR_SCREEN);
      if (note !== undefined) printError(note);
      print(...lines.slice(0, Math.max(1, (process.stdout.rows || lines.length + 2) - (note === undefined ? 1 : 2))));
      await pause(REFRESH_MS);
    }
  return EXIT.ok;
}

/** Returns the line to show for a failed refresh, so that the live view keeps running during an outage. */
function describeFailure(error: unknown): readonly string[] {
  if (!(error instanceof CommandFailure)) throw error;
  return [`${error.message}; retrying`];
}

function describe({ windowMs, isStale, names, prefixes, ...report }: TopReport): readonly string[] {
  const standbys = (report.standbys ?? []).filter((row) => limiterPartOfRow(row) === undefined);
  const warning = isStale ? ' The node has no leader or is catching up, so recent activity may be missing.' : '';
  if (names.length + prefixes.length + standbys.length === 0)
    return [`No activity in the last ${durationText(windowMs)}.${warning}`];
  const columns = ['WAIT TIME', 'WAITING', 'GRANTS', 'BUSY'];
  const cellsOf = (row: TopRow): readonly string[] => [
    printable(row.name, 'name'),
    ...(['waitMs', 'waiting', 'grants', 'busy'] as const).map((figure) => {
      if (figure === 'waiting' && limiterPartOfRow(row) !== undefined) return '-';
      const text = figure === 'waitMs' ? preciseDurationText(row.waitMs) : row[figure];
      return `${row.estimates?.includes(figure) === true ? '~' : ''}${text}`;
    }),
  ];
  const section = (header: readonly string[], rows: readonly (readonly (string | number)[])[]): readonly string[] =>
    rows.length === 0 ? [] : ['', ...table([header, ...rows])];
  const hasEstimates = [...names, ...prefixes].some(({ estimates }) => estimates !== undefined);
  return [
    `Activity of the last ${durationText(windowMs)}.${hasEstimates ? ' Figures with ~ are estimates.' : ''}${warning}`,
    ...section(
      ['LOCK', ...columns, 'HELD'],
      names.map((row) => [...cellsOf(row), holderOf(row)]),
    ),
    ...section(['PREFIX', ...columns], prefixes.map(cellsOf)),
    ...section(
      ['LOCK WITH STANDBYS', 'STANDBYS', 'HELD'],
      standbys.map((row) => [printable(row.name, 'name'), row.waiting, holderOf(row)]),
    ),
  ];
}

function holderOf({ holder }: StandbyRow): string {
  if (holder === undefined) return '-';
  const age = holder.since === undefined ? '' : `for ${elapsedText(holder.since, realClock.wallMs())} `;
  return `${age}by ${ownerWords(holder)[0] ?? ownerText(holder)}`;
}
