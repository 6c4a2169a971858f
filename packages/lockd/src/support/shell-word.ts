import { printable } from '@lockd/client/protocol';

/** Returns `text` as one word for a shell, for commands that a message proposes. Bash reads characters that nobody sees from `$'\u200b'`. */
export function shellWord(text: string): string {
  if (/^[\w@%+:,./-]+$/.test(text)) return text;
  if (printable(text) === text) return `'${text.replaceAll("'", String.raw`'\''`)}'`;
  return `$'${printable(text.replace(/[\\']/g, String.raw`\$&`))}'`;
}
