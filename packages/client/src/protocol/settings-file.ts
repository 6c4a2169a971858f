import { endOfJson } from './json-end.ts';

const NO_UTF8 = 'the file is not UTF-8 text: save it with that encoding';

/**
 * Parses the file of `--config` and LOCKD_CONFIG, and returns its settings by flag name. `known` restricts the allowed
 * names. Throws a SyntaxError that never quotes the file, because it may contain an auth token.
 */
export function parseSettings(text: string, known?: ReadonlySet<string>): Readonly<Record<string, unknown>> {
  if (text.trim() === '')
    throw new SyntaxError('the file is empty: write a JSON object such as {"name": "n1"} into it');
  // NUL characters indicate UTF-16, which PowerShell writes by default.
  if (text.includes('\0')) throw new SyntaxError(NO_UTF8);
  // Remove the invisible byte order mark that editors on Windows prepend.
  const value = parse(withoutComments(text.replace(/^\uFEFF/, '')));
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new SyntaxError('not a JSON object');
  const settings: Record<string, unknown> = {};
  for (const [given, setting] of Object.entries(value)) {
    const name = nameOf(given);
    // Show only the beginning of an odd setting name in errors. With a misplaced quote, the name may contain a secret
    // value.
    const [start = ''] = /^[\w-]*/.exec(given) ?? [];
    const shown = start === given ? start : `${start}…`;
    if (known?.has(name) === false)
      throw new SyntaxError(`there is no setting "${shown}". Settings are named like flags, such as "data-dir"`);
    if (Object.hasOwn(settings, name) && JSON.stringify(settings[name]) !== JSON.stringify(setting))
      throw new SyntaxError(`"${shown}" is set twice, with different spellings and values: remove one`);
    // U+FFFD indicates a file in another encoding than UTF-8. `data-dir` is exempt, because an existing directory may
    // already have that character in its name.
    if (name !== 'data-dir' && JSON.stringify(setting).includes('\uFFFD')) throw new SyntaxError(NO_UTF8);
    if (typeof setting === 'number' && Math.abs(setting) > Number.MAX_SAFE_INTEGER)
      throw new SyntaxError(`"${shown}" is a number that would be rounded: put it in quotes`);
    settings[name] = setting;
  }
  return settings;
}

/** Returns the environment variable of a setting: LOCKD_DATA_DIR for `data-dir`. */
export function variableName(setting: string): string {
  return `LOCKD_${setting.toUpperCase().replaceAll('-', '_')}`;
}

/** The settings whose environment variables keep surrounding quotes, which can be a part of such a value. */
const QUOTED: ReadonlySet<string> = new Set(['command', 'credentials', 'data-dir', 'reason']);

/**
 * Returns the value of a setting's environment variable, without surrounding quotes. Shells, systemd and Compose remove
 * the quotes in an env file, but `docker run --env-file` and `kubectl create configmap --from-env-file` keep them.
 */
export function settingIn(
  environment: Readonly<Record<string, string | undefined>>,
  setting: string,
): string | undefined {
  const text = environment[variableName(setting)];
  return text === undefined || QUOTED.has(setting) ? text : withoutQuotes(text);
}

/** Removes the pair of quotes that an env file may have left around a value. */
export function withoutQuotes(text: string): string {
  return /^\s*(["'])(.*)\1\s*$/s.exec(text)?.[2] ?? text;
}

function nameOf(given: string): string {
  const words = given
    .trim()
    .toLowerCase()
    .split(/[\s_]+/);
  return words.join('-');
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    if (!text.trimStart().startsWith('{'))
      throw new SyntaxError('not JSON: the file must begin with { and the first setting, such as {"name": "n1"}');
    // Build our own message. That of `JSON.parse` quotes the text around the error, which may contain an auth token.
    const before = text.slice(0, endOfJson(text)).split('\n');
    const [line, column] = [before.length, (before.at(-1) ?? '').length + 1];
    const remedy = /[\u2018-\u201f\u00ab\u00bb'`]/.test(text.charAt(endOfJson(text)))
      ? 'write straight double quotes (")'
      : 'check for a missing quote or comma';
    throw new SyntaxError(`not JSON at line ${line}, column ${column}: ${remedy}`);
  }
}

const STRING = '"(?:[^"\\\\\\n]|\\\\.)*"';
// Matches strings, comments, and the Unicode spaces that JSON does not allow. Text copied from web pages often has such
// spaces.
const COMMENTS = new RegExp(`${STRING}|//[^\\n]*|/\\*[^]*?\\*/|[^\\S\\t\\n\\r ]|\u200b`, 'g');
const LAST_COMMAS = new RegExp(`${STRING}|,(?=\\s*[}\\]])`, 'g');

/**
 * Replaces comments, Unicode spaces and trailing commas in hand-written JSON with plain spaces. Every other character
 * keeps its line and column.
 */
export function withoutComments(text: string): string {
  return blanked(blanked(text, COMMENTS), LAST_COMMAS);
}

function blanked(text: string, pattern: RegExp): string {
  return text.replace(pattern, (found) => (found.startsWith('"') ? found : found.replace(/[^\n]/g, ' ')));
}
