/** The longest `credentials` that a hello may carry, in UTF-16 code units. */
export const MAX_CREDENTIALS_LENGTH: number = 8192;

/** A non-empty line of an auth token file. */
export interface TokenLine {
  /** Counted from 1. */
  readonly number: number;
  readonly text: string;
  /**
   * A line that starts with `#` is a comment, unless it is a random `secret`. A `label` is a one-word comment, such as
   * `#payments`, which 0.2 accepted as an auth token.
   */
  readonly kind: 'token' | 'secret' | 'label' | 'comment';
}

/** Parses a file with one auth token per line. Errors give the cause, but none of the content. */
export function tokenLinesIn(content: string): TokenLine[] {
  // Editors on Windows prepend a byte order mark.
  const lines = content
    .replace(/^\uFEFF/, '')
    .split(/\r\n?|\n/)
    .flatMap((text, index) => (text.trim() === '' ? [] : [{ number: index + 1, text, kind: kindOf(text.trim()) }]));
  if (lines.length === 0) throw new Error('the file is empty: write an auth token into it');
  for (const { text, kind } of lines) {
    if (kind === 'comment') continue;
    // Random bytes may contain line feeds, and the piece between two of them is easy to guess.
    if (kind !== 'label' && !isText(text.trim()))
      throw new Error('the file contains binary data: write an auth token as text, e.g. from `openssl rand -hex 32`');
    if (text.length > MAX_CREDENTIALS_LENGTH)
      throw new Error(
        `a line of the file has more than the ${MAX_CREDENTIALS_LENGTH} characters that an auth token may have`,
      );
  }
  return lines;
}

/** Returns the auth tokens in a client's file, at least one. Throws like {@link tokenLinesIn}. */
export function tokensIn(content: string): string[] {
  const lines = tokenLinesIn(content);
  const tokens = lines.filter(({ kind }) => kind === 'token' || kind === 'secret');
  // A node may have an auth token such as `#five` from its settings, where `#` does not start a comment.
  const found = tokens.length > 0 ? tokens : lines.filter(({ kind }) => kind === 'label');
  if (found.length === 0) throw new Error('the file has only comments: write an auth token into it');
  return found.map(({ text }) => text);
}

function kindOf(line: string): TokenLine['kind'] {
  if (!line.startsWith('#')) return 'token';
  if (/\s/.test(line) || !/[\p{L}\p{N}]/u.test(line)) return 'comment';
  return line.length <= MAX_CREDENTIALS_LENGTH && isRandom(line.slice(1)) ? 'secret' : 'label';
}

/** Whether the text is clearly generated, and not words, dates or a separator line. In doubt it is not. */
function isRandom(text: string): boolean {
  if (!/^[!-~]{11,}$/.test(text) || new Set(text).size < 8 || URL_OR_RULER.test(text)) return false;
  if (/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return true;
  // Hex digits are often adjacent numbers and syllables by chance.
  if (!/[\da-f]{16}/i.test(text) && naturalShare(text) >= (text.length < 24 ? 0.4 : 0.5)) return false;
  // Hex and base32 have long runs of one kind of character, but alternate far more often than a name does.
  if (/^[\da-z]{20,}$/i.test(text) && (text.match(/\d(?=\D)|\D(?=\d)/g)?.length ?? 0) >= 6) return true;
  // People write few, long pieces: words, numbers, and short parts between separators, such as `k8s`.
  const parts = text.split(/[-_./:=@,#]+/);
  const pieces = parts.flatMap((part) =>
    /^[\da-z]{1,5}$|^[\dA-Z]{1,5}$/.test(part) ? [part] : (part.match(PIECE) ?? []),
  );
  return parts.some((part) => part.length > 5) && pieces.length >= 8 && pieces.length >= 0.45 * text.length;
}

/** Share of the adjacent characters that are a `NATURAL_PAIR`. It is about 0.2 in random text, and above 0.4 in a name such as `myAppV2Prod`. */
function naturalShare(text: string): number {
  const pairs = Array.from(text.slice(1), (character, place) => `${text[place]}${character}`);
  return pairs.filter((pair) => NATURAL_PAIR.test(pair) && !/[a-z][A-Z]/.test(pair)).length / pairs.length;
}

/** Two characters of a syllable, a number, a version or a quarter, or a separator and the character after it. */
const NATURAL_PAIR =
  /[aeiouy][b-df-hk-npr-tvw]|[b-df-hj-npr-tvw][aeiou]|[lmrt]y|e[aeuxy]|o[ou]|a[iy]|io|[bcfp][lr]|[dgt]r|[cpst]h|c[kt]|db|ft|l[dlt]|mp|n[cdgt]|p[pt]|r[dkmstv]|s[kpst]|t[st]|w[ns]|[\dqv]\d|[-_.]\w/i;
/** `://`, or one symbol three times in a row. */
const URL_OR_RULER = /:\/\/|(\W)\1\1/;
/** A word of three or more letters with a vowel, a number, or any other character. */
const PIECE = /(?=[A-Z]?[a-z]{0,3}[aeiouy]|[AEIOU])[A-Za-z][a-z]{2,}|(?=[A-Z]{0,3}[AEIOUY])[A-Z]{4,}|\d+|./g;

/** U+FFFD is what a decoder puts in the place of bytes that are no UTF-8. */
function isText(token: string): boolean {
  return !/[\p{Cc}\uFFFD]/u.test(token);
}
