import { type JsonValue, parseJsonc } from './jsonc.ts';

/**
 * Parses the file of `--config` and LOCKD_CONFIG, and returns its settings by flag name. `known` restricts the allowed
 * names. Throws a SyntaxError that never quotes the file, because it may contain an auth token.
 */
export function parseSettings(text: string, known?: ReadonlySet<string>): Readonly<Record<string, unknown>> {
  const root = parseJsonc(text, (remedy, line, column) => {
    throw new SyntaxError(`not JSON at line ${line}, column ${column}: ${remedy}`);
  });
  if (root === undefined)
    throw new SyntaxError('the file is empty: write a JSON object such as {"name": "n1"} into it');
  if (root.text !== '{') throw new SyntaxError('not a JSON object');
  const settings: Record<string, unknown> = {};
  for (const [given, setting] of Object.entries(plain(root) as object)) {
    const name = nameOf(given);
    // Show only the beginning of an odd setting name in errors. With a misplaced quote, the name may contain a secret
    // value.
    const [start = ''] = /^[\w-]*/.exec(given) ?? [];
    const shown = start === given ? start : `${start}…`;
    if (known?.has(name) === false)
      throw new SyntaxError(`there is no setting "${shown}". Settings are named like flags, such as "data-dir"`);
    if (Object.hasOwn(settings, name) && JSON.stringify(settings[name]) !== JSON.stringify(setting))
      throw new SyntaxError(`"${shown}" is set twice, with different spellings and values: remove one`);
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

/** Returns the entries that are not empty. An env file may have left quotes around each, or around the whole list. */
export function listed(entries: readonly string[]): string[] {
  const lines = withoutQuotes(entries.map(withoutQuotes).join('\n')).split('\n');
  return lines.map((line) => line.trim()).filter((line) => line !== '');
}

function nameOf(given: string): string {
  const words = given
    .trim()
    .toLowerCase()
    .split(/[\s_]+/);
  return words.join('-');
}

function plain({ text, items }: JsonValue): unknown {
  const values = items.map(plain);
  if (text !== '{') return text === '[' ? values : JSON.parse(text);
  return Object.fromEntries(values.flatMap((key, index) => (index % 2 === 0 ? [[key, values[index + 1]]] : [])));
}
