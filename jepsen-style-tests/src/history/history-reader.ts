import { createReadStream, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { HistoryLine } from './history-line.ts';

/** Thrown if a history file is malformed. The message names the file, the line and the mistake. */
export class HistoryFormatError extends Error {
  override readonly name = 'HistoryFormatError';
}

const OPS: ReadonlySet<unknown> = new Set(['acquire', 'release', 'read', 'expire', 'upgrade', 'downgrade']);
const RESULTS: ReadonlySet<unknown> = new Set(['ok', 'fail', 'unknown']);
const REASONS: ReadonlySet<unknown> = new Set([undefined, null, 'waiter', 'delay', 'break', 'minHold']);
const MODES: ReadonlySet<unknown> = new Set([undefined, null, 'exclusive', 'shared', 'permit']);

/**
 * Returns the `.jsonl` files in the directory `path`, or `path` itself if it is not a directory. For a directory
 * without such files it returns `path/*.jsonl`, so that the later read fails with a helpful message.
 */
export function historiesAt(path: string): readonly string[] {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return [path];
  const names = readdirSync(path).filter((name) => name.endsWith('.jsonl'));
  return (names.length === 0 ? ['*.jsonl'] : names.sort()).map((name) => join(path, name));
}

/**
 * Reads all lines of a file, in order. Empty lines are skipped. Rejects with HistoryFormatError.
 *
 * The checkers expect an `expire` line for each grant. A client may not know that a request without an answer was
 * granted, so such a request gets its `expire` line here. Its grant may end at any time.
 */
export async function readHistory(path: string): Promise<HistoryLine[]> {
  const lines: HistoryLine[] = [];
  let number = 0;
  const input = createInterface({ input: createReadStream(path, 'utf8'), crlfDelay: Infinity });
  for await (const text of input) {
    number++;
    if (text.trim() === '') continue;
    lines.push(parseHistoryLine(text, `${path}:${number}`));
  }
  const idOf = ({ key, owner }: HistoryLine): string => JSON.stringify([key, owner]);
  const known = new Set(lines.flatMap((line) => (endsOrIsGranted(line) ? [idOf(line)] : [])));
  for (const line of [...lines]) {
    if (line.op !== 'acquire' || line.result !== 'unknown' || known.has(idOf(line))) continue;
    const { client, key, owner, call } = line;
    lines.push({ client, op: 'expire', key, owner, token: null, call, return: null, result: 'unknown', holder: null });
  }
  return lines;
}

function endsOrIsGranted({ op, result }: HistoryLine): boolean {
  return op === 'expire' || (op === 'acquire' && result === 'ok');
}

/** Reads one line. Unknown fields are dropped. Throws HistoryFormatError with a message that begins with `where`. */
export function parseHistoryLine(text: string, where = 'history'): HistoryLine {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new HistoryFormatError(`${where}: not JSON (${(error as Error).message})`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new HistoryFormatError(`${where}: not an object`);
  }
  const fields = value as Record<string, unknown>;
  const reject = (what: string): never => {
    throw new HistoryFormatError(`${where}: ${what} in ${text.length > 200 ? `${text.slice(0, 200)}…` : text}`);
  };
  const requiredText = (name: string): string => {
    const field = fields[name];
    return typeof field === 'string' && field !== '' ? field : reject(`"${name}" must be a non-empty string`);
  };
  const textOrNull = (name: string): string | null => {
    const field = fields[name] ?? null;
    return field === null || typeof field === 'string' ? field : reject(`"${name}" must be a string or null`);
  };
  // After 104 days of uptime, a clock exceeds 2^53 ns and its instants are rounded. That preserves their order.
  // Instants less than a microsecond apart may become equal, which causes no false violation.
  const instantOrNull = (name: string): number | null => {
    const field = fields[name] ?? null;
    if (field === null) return null;
    return Number.isInteger(field) && (field as number) >= 0 && (field as number) < 2 ** 63
      ? (field as number)
      : reject(`"${name}" must be a whole number of nanoseconds`);
  };
  const integerOrNull = (name: string): number | null => {
    const field = fields[name] ?? null;
    if (field === null) return null;
    return Number.isSafeInteger(field) && (field as number) >= 0
      ? (field as number)
      : reject(`"${name}" must be a whole number from 0 to 2^53 - 1, or null`);
  };
  const oneOf = <T>(name: string, allowed: ReadonlySet<unknown>): T => {
    const field = fields[name];
    return allowed.has(field) ? (field as T) : reject(`"${name}" must be one of ${[...allowed].join(', ')}`);
  };

  const op = oneOf<HistoryLine['op']>('op', OPS);
  const result = oneOf<HistoryLine['result']>('result', RESULTS);
  const call = instantOrNull('call') ?? reject('"call" must be a whole number');
  const returned = instantOrNull('return');
  const owner = textOrNull('owner');
  const token = integerOrNull('token');
  if (result === 'unknown' ? returned !== null : returned === null) {
    reject(`"return" must be ${result === 'unknown' ? 'null for "unknown"' : 'an instant'}`);
  }
  if (returned !== null && returned < call) reject('"return" must not be before "call"');
  if (op !== 'read' && owner === null) reject(`"owner" must be set for "${op}"`);
  if ((op === 'acquire' || op === 'upgrade') && result === 'ok' && token === null)
    reject('"token" must be set for a grant');
  if (op === 'expire' && result !== 'unknown') reject('"result" of an expire must be "unknown"');
  const because = oneOf<HistoryLine['because'] | null>('because', REASONS) ?? undefined;
  const mode = oneOf<HistoryLine['mode'] | null>('mode', MODES) ?? undefined;
  const limit = integerOrNull('limit') ?? undefined;
  if (op === 'acquire' && mode === 'permit' && limit === undefined) reject('"limit" must be set for a permit');
  const holders = fields['holders'];
  if (holders !== undefined && !(Array.isArray(holders) && holders.every((holder) => typeof holder === 'string'))) {
    reject('"holders" must be a list of strings');
  }

  const queued = instantOrNull('queued') ?? undefined;
  const until = instantOrNull('until') ?? undefined;
  const heard = instantOrNull('heard') ?? undefined;
  const lastHeld = instantOrNull('lastHeld') ?? undefined;
  const told = instantOrNull('told') ?? undefined;
  const lease = integerOrNull('lease') ?? undefined;
  const group = textOrNull('group') ?? undefined;
  const maxHold = integerOrNull('maxHold') ?? undefined;
  const minHold = integerOrNull('minHold') ?? undefined;
  const lockDelay = integerOrNull('lockDelay') ?? undefined;
  const thief = textOrNull('thief') ?? undefined;
  const latest = instantOrNull('latest') ?? undefined;
  return {
    client: requiredText('client'),
    op,
    key: requiredText('key'),
    owner,
    token,
    call,
    return: returned,
    result,
    holder: textOrNull('holder'),
    ...(because === undefined ? {} : { because }),
    ...(mode === undefined ? {} : { mode }),
    ...(limit === undefined ? {} : { limit }),
    ...(holders === undefined ? {} : { holders: holders as string[] }),
    ...(queued === undefined ? {} : { queued }),
    ...(until === undefined ? {} : { until }),
    ...(heard === undefined ? {} : { heard }),
    ...(fields['disconnected'] === true ? { disconnected: true } : {}),
    ...(lease === undefined ? {} : { lease }),
    ...(group === undefined ? {} : { group }),
    ...(fields['steal'] === true ? { steal: true } : {}),
    ...(maxHold === undefined ? {} : { maxHold }),
    ...(minHold === undefined ? {} : { minHold }),
    ...(lockDelay === undefined ? {} : { lockDelay }),
    ...(thief === undefined ? {} : { thief }),
    ...(latest === undefined ? {} : { latest }),
    ...(lastHeld === undefined ? {} : { lastHeld }),
    ...(told === undefined ? {} : { told }),
    ...(fields['listening'] === true ? { listening: true } : {}),
    ...(fields['stalled'] === true ? { stalled: true } : {}),
  };
}
