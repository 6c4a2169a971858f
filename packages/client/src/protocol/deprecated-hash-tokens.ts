/**
 * Deprecated: guesses whether an unquoted line that begins with `#` is an auth token. It remains only because 0.2
 * accepted such lines, and a password generator can produce them. Do not extend it, or use it for anything else.
 */

/**
 * Whether the text is hex digits, a UUID, padded base64, or from `lockd credential`. After a `#`, a client does not send
 * these even if its file has nothing else. What a node accepts does not depend on this.
 */
export function isGenerated(text: string): boolean {
  return GENERATED.some((format) => format.test(text));
}

const GENERATED = [
  /^(?:0x)?[\da-f]+$/i,
  /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i,
  /^(?:[\w+/-]{4})*[\w+/-]{2}[\w+/=-]=$/,
  /^lockd_[\w-]{43}$/,
];

/**
 * Whether the text is clearly randomly generated, and not words, dates or a separator line. Returns false if in doubt.
 */
export function isRandom(text: string): boolean {
  if (!/^[!-~]{11,}$/.test(text) || new Set(text).size < 8 || URL_OR_RULER.test(text)) return false;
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
