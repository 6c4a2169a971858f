/**
 * Escapes untrusted text (names, metadata, addresses, reasons) for terminals, logs, error messages and the status page.
 * Programs get the text unchanged.
 */

/** How many characters of an invalid input an error message repeats. */
const MAX_INPUT_SHOWN = 300;
/** Only a message that repeats a long input is longer than this. */
const MAX_MESSAGE_LENGTH = 4000;

/**
 * Returns `text` on one line. Characters that control a terminal or are invisible become `\uXXXX`: control characters,
 * line separators, bidirectional and invisible characters, spaces other than U+0020, lone surrogates. JSON stays JSON
 * of the same value.
 *
 * `as` says what the text is:
 * - `text`: a whole line.
 * - `name`: one of several texts on a line. It is quoted if its start or end would be unclear. Two different names
 *   never look the same.
 * - `word`: a key or a value of `key=value`. It gets quotes unless it is one word.
 */
export function printable(text: string, as: 'text' | 'name' | 'word' = 'text'): string {
  // Fast path for nearly every text.
  if ((as === 'text' ? /^[ -~]*$/ : /^[!#-<>-[\]-~]+$/).test(text)) return text;
  // Text that is not in Unicode NFC is escaped, because it would look like other text: `é` may be one code point or
  // two, and `Å` looks like the angstrom sign.
  const isComposed = text.normalize() === text;
  const shown = text.replace(
    // Also escape U+2800, a blank Braille pattern, and runs of more than four combining marks, which overlap the lines
    // above and below.
    /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]\p{M}*|\p{M}{5,})|[^ -~]/gu,
    (part, isUnseen: string | undefined) =>
      isUnseen === undefined && (isComposed || (!/[\p{M}\u1160-\u11ff]/u.test(part) && part.normalize() === part))
        ? part
        : part.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
  if (as === 'text') return shown;
  // A name that contains `\u` itself gets quotes, or it would look like an escaped one.
  const isPlain = shown === text && !(as === 'name' ? /^$|^["\s]|\s\s|\s$|\\u/ : /^$|["=\s]|\\u/).test(text);
  return isPlain ? text : printable(JSON.stringify(text));
}

/** Formats each metadata entry of a holder or waiter as an escaped `key=value` string. */
export function metadataWords(metadata: Readonly<Record<string, string>> = {}): readonly string[] {
  return Object.entries(metadata).map(([key, value]) => `${printable(key, 'word')}=${printable(value, 'word')}`);
}

/** JSON of `value` on one line, escaped like {@link printable}. It parses back to the same value. */
export function printableJson(value: unknown): string {
  return printable(JSON.stringify(value));
}

/** Returns an input for an error message: in JSON's quotes, and only its beginning if it is long. */
export function quoted(input: string): string {
  return JSON.stringify(shortened(input, MAX_INPUT_SHOWN));
}

/** Omits the middle of a very long error message. Its beginning names the input, and its end has the rule. */
export function abridged(message: string): string {
  if (message.length <= MAX_MESSAGE_LENGTH) return message;
  const end = message.slice(-MAX_MESSAGE_LENGTH / 4).replace(/^[\udc00-\udfff]/, '');
  return `${shortened(message, MAX_MESSAGE_LENGTH / 4)}${end}`;
}

/** Returns `text`, or its beginning and `…` if it has more than `maxLength` UTF-16 units. */
export function shortened(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  // Do not cut a surrogate pair, such as an emoji, in half.
  return `${text.slice(0, maxLength - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}
