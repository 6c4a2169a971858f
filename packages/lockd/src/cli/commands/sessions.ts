import { metadataWords, printable, shortened } from '@lockd/client/portable';
import { LIMITS, type SessionInfo, type SessionList, withGrace } from '@lockd/client/protocol';
import { ownerText, ownerWords } from '../../explain/owner-text.ts';
import { realClock } from '../../support/clock.ts';
import { durationText, elapsedText } from '../../support/duration-text.ts';
import { statementOf } from '../client/admin-client.ts';
import { limitOf, queryFor, withOriginalTexts } from '../client/query.ts';
import { CommandFailure, EXIT } from '../common/exit-codes.ts';
import { MAX_COLUMN_WIDTH, print, printError, printJson, table } from '../common/output.ts';
import { DEFAULT_ROWS, type Settings, usage } from '../common/settings.ts';

/** `lockd sessions`: lists the sessions that hold the most locks. */
export async function listSessions(settings: Settings): Promise<number> {
  const limit = limitOf(settings, DEFAULT_ROWS.sessions, LIMITS.maxRowsPerList);
  const query = await queryFor(settings);
  const { sessions, total } = await query<SessionList>((id) => ['sessions', id, limit]);
  const rows = withOriginalTexts(sessions);
  if (settings.isJson) for (const row of rows) printJson(row);
  else if (rows.length === 0) print('There are no sessions.');
  else print(...table([['CLIENT', 'AGE', 'HELD', 'WAITING', 'OLDEST LOCK', 'STATE', 'SESSION'], ...rows.map(cellsOf)]));
  if (total > rows.length && rows.length === limit)
    printError(`lockd: showing ${rows.length} of ${total} sessions; use --limit to show more`);
  return EXIT.ok;
}

/** `lockd sessions end ID`: stops a session from renewing, so that its locks become free. */
export async function endSession(given: string, settings: Settings): Promise<number> {
  const session = Number(given);
  if (!/^\s*\d+\s*$/.test(given) || !Number.isSafeInteger(session))
    throw usage(`${printable(given, 'name')} is not a session ID: see the last column of lockd sessions`);
  const query = await queryFor(settings);
  const info = withOriginalTexts(
    await query<SessionInfo | null>((id) => ['end-session', id, session, statementOf(settings)]),
  );
  if (info === null)
    throw new CommandFailure(
      `there is no session ${session}: it may have ended already (see lockd sessions). A keyed lock has no session: use lockd release --force`,
      EXIT.failed,
    );
  const freeInMs = withGrace(info.ttlMs);
  if (settings.isJson) printJson({ ok: true, ...info, freeInMs });
  else
    print(
      `${info.ending === undefined ? 'Ending' : 'Already ending'} the session of ${ownerText(info)}: ${info.held} held, ${info.waiting} waiting.`,
      `Its waiting requests are cancelled. Its locks become free when the client closes the session, or within ${durationText(freeInMs)}, plus any lockDelay.`,
      'The application can open a new session and acquire locks again.',
    );
  return EXIT.ok;
}

function cellsOf(info: SessionInfo): readonly (string | number)[] {
  const [oldest] = info.locks;
  const [first = 'unknown', ...rest] = ownerWords(info);
  const ending = info.ending === undefined ? undefined : ['ending', ...metadataWords(info.ending)].join(' ');
  return [
    shortened(rest.length === 0 ? first : `${first} (${rest.join(', ')})`, MAX_COLUMN_WIDTH),
    ageOf(info.since),
    info.held,
    info.waiting,
    oldest === undefined ? '-' : `${printable(oldest.name, 'name')} (${ageOf(oldest.since)})`,
    ending ?? (info.isDisconnected === true ? 'disconnected' : 'connected'),
    info.session,
  ];
}

function ageOf(since: number | undefined): string {
  return since === undefined ? '?' : elapsedText(since, realClock.wallMs());
}
