import { printable } from './printable.ts';

/** An escaped backslash, or a run of the escapes that `printable` writes. */
const ESCAPES = /\\\\|((?:\\u[\da-f]{4})+)/g;

/**
 * Quotes `text` for a shell command that a message suggests. Invisible characters become UTF-8 bytes, as in Bash's
 * `$'\xc2\xa0'`, because Bash decodes `\u00a0` only in a UTF-8 locale.
 */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-]+$/.test(text)) return text;
  if (printable(text) === text) return `'${text.replaceAll("'", String.raw`'\''`)}'`;
  const escaped = printable(text.replace(/[\\']/g, String.raw`\$&`)).replace(
    ESCAPES,
    (match, run: string | undefined) =>
      run === undefined ? match : Array.from(JSON.parse(`"${run}"`) as string, bytesOf).join(''),
  );
  return `$'${escaped}'`;
}

/**
 * Returns a command line to paste, such as `lockd release 'a b' --force`. `name` is the full name of a lock or a node.
 * One that starts with a dash comes last, after `--`.
 */
export function lockdCommand(command: string, name: string, ...flags: readonly string[]): string {
  const words = name.startsWith('-') ? [...flags, '--', name] : [name, ...flags];
  return `lockd ${command} ${words.map(shellWord).join(' ')}`;
}

function bytesOf(character: string): string {
  // No argument can contain these. They stay visible, because a NUL byte would cut the word to another lock's name.
  if (character === '\0' || !character.isWellFormed()) return `\\${printable(character)}`;
  return encodeURIComponent(character).toLowerCase().replaceAll('%', '\\x');
}
