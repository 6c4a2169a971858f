import { printable } from '@lockd/client/protocol';

/** Quotes `text` for a shell command that a message suggests. Invisible characters use Bash's `$'\u200b'` syntax. */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-]+$/.test(text)) return text;
  if (printable(text) === text) return `'${text.replaceAll("'", String.raw`'\''`)}'`;
  return `$'${printable(text.replace(/[\\']/g, String.raw`\$&`))}'`;
}
