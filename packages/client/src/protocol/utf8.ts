/**
 * UTF-8 and hexadecimal text without `TextEncoder` or `Buffer`: the protocol code uses only ECMAScript built-ins, so
 * that it compiles and runs on every platform.
 */

/**
 * Returns the size of `text` in UTF-8 bytes. A lone surrogate counts as three bytes, because it is encoded as U+FFFD.
 */
export function utf8ByteLength(text: string): number {
  let bytes = text.length;
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    if (unit < 0x80) continue;
    if (unit < 0x800) {
      bytes += 1;
      continue;
    }
    bytes += 2;
    if (unit >= 0xd800 && unit <= 0xdbff) {
      const next = text.charCodeAt(index + 1);
      // A surrogate pair takes four bytes: one was counted for each code unit, and two were added above. So skip the
      // second unit.
      if (next >= 0xdc00 && next <= 0xdfff) index++;
    }
  }
  return bytes;
}

/** The most code units to pass to one call of `String.fromCharCode`, because the number of arguments is limited. */
const UNITS_AT_ONCE = 4096;
const REPLACEMENT = 0xfffd;

/**
 * ASCII text is decoded in chunks of this many characters. Larger chunks are faster, because V8 must copy a
 * concatenated string before its first use.
 */
const LETTERS_AT_ONCE = 128;
/**
 * One reusable array of character codes for each chunk length. Allocating one for each string would double the decoding
 * time.
 */
const letterLists: number[][] = Array.from({ length: LETTERS_AT_ONCE + 1 }, (_, length) => new Array(length).fill(0));

/**
 * Returns the text in `source[start, end)`, including a byte-order mark. If it is not well-formed, returns undefined,
 * or with `isRepaired` the text with U+FFFD in place of each error, as `TextDecoder` does.
 */
export function readUtf8(source: Uint8Array, start: number, end: number, isRepaired: boolean): string | undefined {
  // Fast path for short ASCII strings, which are the usual case.
  if (end - start <= 16) {
    for (let position = start; position < end; position++)
      if ((source[position] as number) > 0x7f) return readUnits(source, start, end, isRepaired);
    return start === end ? '' : shortAscii(source, start, end - start);
  }
  let text = '';
  for (let from = start; from < end; from += LETTERS_AT_ONCE) {
    const letters = letterLists[Math.min(LETTERS_AT_ONCE, end - from)] as number[];
    for (let position = 0; position < letters.length; position++) {
      const letter = source[from + position] as number;
      if (letter > 0x7f) return readUnits(source, start, end, isRepaired);
      letters[position] = letter;
    }
    text += String.fromCharCode(...letters);
  }
  return text;
}

/**
 * Decodes an ASCII string of 1 to 16 characters, in half the time of the general path. All keywords of the protocol are
 * that short.
 */
function shortAscii(source: Uint8Array, start: number, count: number): string {
  const a = source[start] as number;
  if (count === 1) return String.fromCharCode(a);
  const b = source[start + 1] as number;
  if (count === 2) return String.fromCharCode(a, b);
  const c = source[start + 2] as number;
  if (count === 3) return String.fromCharCode(a, b, c);
  const d = source[start + 3] as number;
  if (count === 4) return String.fromCharCode(a, b, c, d);
  const e = source[start + 4] as number;
  if (count === 5) return String.fromCharCode(a, b, c, d, e);
  const f = source[start + 5] as number;
  if (count === 6) return String.fromCharCode(a, b, c, d, e, f);
  const g = source[start + 6] as number;
  if (count === 7) return String.fromCharCode(a, b, c, d, e, f, g);
  const h = source[start + 7] as number;
  if (count === 8) return String.fromCharCode(a, b, c, d, e, f, g, h);
  const i = source[start + 8] as number;
  if (count === 9) return String.fromCharCode(a, b, c, d, e, f, g, h, i);
  const j = source[start + 9] as number;
  if (count === 10) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j);
  const k = source[start + 10] as number;
  if (count === 11) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k);
  const l = source[start + 11] as number;
  if (count === 12) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l);
  const m = source[start + 12] as number;
  if (count === 13) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m);
  const n = source[start + 13] as number;
  if (count === 14) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n);
  const o = source[start + 14] as number;
  if (count === 15) return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o);
  return String.fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, source[start + 15] as number);
}

function readUnits(source: Uint8Array, start: number, end: number, isRepaired: boolean): string | undefined {
  let text = '';
  let units: number[] = [];
  let position = start;
  while (position < end) {
    const lead = source[position++] as number;
    let rest = lead < 0x80 ? 0 : lead < 0xc2 ? -1 : lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : lead < 0xf5 ? 3 : -1;
    let point = rest <= 0 ? lead : lead & (0x3f >> rest);
    // The allowed range of the second byte excludes overlong encodings, surrogates, and code points beyond U+10FFFF
    // (Unicode, table 3-7).
    let low = lead === 0xe0 ? 0xa0 : lead === 0xf0 ? 0x90 : 0x80;
    let high = lead === 0xed ? 0x9f : lead === 0xf4 ? 0x8f : 0xbf;
    while (rest > 0) {
      const next = position < end ? (source[position] as number) : 0;
      if (next < low || next > high) break;
      point = (point << 6) | (next & 0x3f);
      [low, high] = [0x80, 0xbf];
      position++;
      rest--;
    }
    if (rest !== 0) {
      if (!isRepaired) return undefined;
      point = REPLACEMENT;
    }
    if (point > 0xffff) units.push(0xd7c0 + (point >> 10), 0xdc00 | (point & 0x3ff));
    else units.push(point);
    if (units.length >= UNITS_AT_ONCE) {
      text += String.fromCharCode(...units);
      units = [];
    }
  }
  return text + String.fromCharCode(...units);
}

/** Returns two lowercase hexadecimal digits for each byte. */
export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
