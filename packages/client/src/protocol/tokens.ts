/** The longest auth token that a client may send, in UTF-16 code units. */
export const MAX_CREDENTIALS_LENGTH: number = 8192;

/** A non-empty line of an auth token file. */
export interface TokenLine {
  /** The line number, starting at 1. */
  readonly number: number;
  readonly text: string;
  /**
   * A line that starts with `#` is a `comment`, with two exceptions. It is a `secret` if it looks randomly generated.
   * It is a `label` if it is a single word, such as `#payments`, which 0.2 accepted as an auth token.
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
    // Reject binary files. Random bytes may contain line feeds, which would split them into short auth tokens that are
    // easy to guess.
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
  // If the file has nothing else, treat a one-word line such as `#five` as the auth token, not as a comment. A node can
  // be configured with such a token outside a token file.
  const found = tokens.length > 0 ? tokens : lines.filter(({ kind }) => kind === 'label');
  if (found.length === 0) throw new Error('the file has only comments: write an auth token into it');
  return found.map(({ text }) => text);
}

function kindOf(line: string): TokenLine['kind'] {
  if (!line.startsWith('#')) return 'token';
  if (/\s/.test(line) || !/[\p{L}\p{N}]/u.test(line)) return 'comment';
  return line.length <= MAX_CREDENTIALS_LENGTH && isRandom(line.slice(1)) ? 'secret' : 'label';
}

/**
 * Whether the text is clearly randomly generated, and not words, dates or a separator line. Returns false if in doubt.
 */
function isRandom(text: string): boolean {
  if (!/^[!-~]{11,}$/.test(text) || new Set(text).size < 8 || URL_OR_RULER.test(text)) return false;
  if (/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return true;
  // Text with many natural character pairs was written by a person. Long hex strings are exempt, because they often
  // have such pairs by chance.
  if (!/[\da-f]{16}/i.test(text) && naturalShare(text) >= (text.length < 24 ? 0.4 : 0.5)) return false;
  // Hex and base32 strings switch between digits and letters far more often than a name does.
  if (/^[\da-z]{20,}$/i.test(text) && (text.match(/\d(?=\D)|\D(?=\d)/g)?.length ?? 0) >= 6) return true;
  // Text that a person wrote splits into a few pieces: words, numbers, and short parts between separators, such as
  // `k8s`. Random text splits into many.
  const parts = text.split(/[-_./:=@,#]+/);
  const pieces = parts.flatMap((part) =>
    /^[\da-z]{1,5}$|^[\dA-Z]{1,5}$/.test(part) ? [part] : (part.match(PIECE) ?? []),
  );
  return parts.some((part) => part.length > 5) && pieces.length >= 8 && pieces.length >= 0.45 * text.length;
}

/**
 * Returns the fraction of adjacent character pairs that match `NATURAL_PAIR`. It is about 0.2 in random text, and above
 * 0.4 in a name such as `myAppV2Prod`.
 */
function naturalShare(text: string): number {
  const pairs = Array.from(text.slice(1), (character, place) => `${text[place]}${character}`);
  return pairs.filter((pair) => NATURAL_PAIR.test(pair) && !/[a-z][A-Z]/.test(pair)).length / pairs.length;
}

/**
 * Matches character pairs that are common in human-written names: parts of a syllable, number, version or quarter, or a
 * separator and the character after it.
 */
const NATURAL_PAIR =
  /[aeiouy][b-df-hk-npr-tvw]|[b-df-hj-npr-tvw][aeiou]|[lmrt]y|e[aeuxy]|o[ou]|a[iy]|io|[bcfp][lr]|[dgt]r|[cpst]h|c[kt]|db|ft|l[dlt]|mp|n[cdgt]|p[pt]|r[dkmstv]|s[kpst]|t[st]|w[ns]|[\dqv]\d|[-_.]\w/i;
/** Matches a URL (`://`) or a separator line (one symbol three times in a row). */
const URL_OR_RULER = /:\/\/|(\W)\1\1/;
/** A word of three or more letters with a vowel, a number, or any other character. */
const PIECE = /(?=[A-Z]?[a-z]{0,3}[aeiouy]|[AEIOU])[A-Za-z][a-z]{2,}|(?=[A-Z]{0,3}[AEIOUY])[A-Z]{4,}|\d+|./g;

/** Whether the token has no control characters and no U+FFFD, which decoders substitute for invalid UTF-8. */
function isText(token: string): boolean {
  return !/[\p{Cc}\uFFFD]/u.test(token);
}
