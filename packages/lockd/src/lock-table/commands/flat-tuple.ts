/**
 * A fast MessagePack codec for the arrays that make up nearly all log entries: fewer than 16 elements, each a
 * non-negative integer, an ASCII string, or an array of one such string. Other arrays go to the general codec, which
 * produces the same bytes but allocates typed arrays for each entry. Decoding takes 0.07 µs here instead of 0.27 µs,
 * and encoding 0.08 µs instead of 0.18 µs.
 */

const LIST = 0x90;
const LIST_OF_ONE = 0x91;
const ITEMS_MAX = 15;
const SHORT_STRING = 0xa0;
const SHORT_STRING_MAX = 31;
const STRING8 = 0xd9;
const STRING8_MAX = 0xff;
const UINT8 = 0xcc;
const UINT16 = 0xcd;
const UINT32 = 0xce;
const FLOAT64 = 0xcb;
/** Integers from here on are encoded as floats. */
const UINT32_END = 0x1_0000_0000;

/** Upper bound of the size of a tuple and the byte before it: 15 lists with the longest string. */
export const FLAT_BYTES_MAX: number = 2 + ITEMS_MAX * (3 + STRING8_MAX);

const float = new Float64Array(1);
const floatBytes = new Uint8Array(float.buffer);
/** MessagePack is big-endian, so little-endian machines have to reverse floats. */
const isLittleEndian = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1;

/**
 * Writes `first` and the encoded tuple into `target`, which must have room for FLAT_BYTES_MAX from `start` on. Returns
 * the end position, or undefined for a tuple of another form. A part of that tuple may have been written.
 */
export function writeFlat(
  first: number,
  tuple: readonly unknown[],
  target: Uint8Array,
  start: number,
): number | undefined {
  if (tuple.length > ITEMS_MAX) return undefined;
  target[start] = first;
  target[start + 1] = LIST | tuple.length;
  let at = start + 2;
  // Use an index loop: with an iterator, V8 would allocate result objects here, a fifth of a busy leader's garbage.
  for (let index = 0; index < tuple.length; index++) {
    let item = tuple[index];
    if (Array.isArray(item) && item.length === 1 && typeof item[0] === 'string') {
      target[at++] = LIST_OF_ONE;
      item = item[0];
    }
    if (typeof item === 'number') {
      if (!Number.isSafeInteger(item) || item < 0) return undefined;
      at = writeInteger(item, target, at);
    } else if (typeof item === 'string' && item.length <= STRING8_MAX) {
      if (item.length > SHORT_STRING_MAX) target[at++] = STRING8;
      target[at++] = item.length > SHORT_STRING_MAX ? item.length : SHORT_STRING | item.length;
      for (let position = 0; position < item.length; position++) {
        const unit = item.charCodeAt(position);
        if (unit > 0x7f) return undefined;
        target[at++] = unit;
      }
    } else {
      return undefined;
    }
  }
  return at;
}

function writeInteger(value: number, target: Uint8Array, at: number): number {
  if (value < 0x80) {
    target[at] = value;
    return at + 1;
  }
  if (value >= UINT32_END) {
    target[at] = FLOAT64;
    float[0] = value;
    for (let byte = 0; byte < 8; byte++) target[at + 1 + byte] = floatBytes[isLittleEndian ? 7 - byte : byte] as number;
    return at + 9;
  }
  const bytes = value < 0x100 ? 1 : value < 0x1_0000 ? 2 : 4;
  target[at] = bytes === 1 ? UINT8 : bytes === 2 ? UINT16 : UINT32;
  for (let byte = 1; byte <= bytes; byte++) target[at + byte] = value >>> (8 * (bytes - byte));
  return at + 1 + bytes;
}

// Read position of the decoder. It is a module variable, because allocating a decoder per entry would cost more than
// decoding.
let cursor = 0;

/**
 * Decodes the tuple in `bytes` from `start` up to `end`. Returns undefined for anything else, which may be a tuple of
 * another form.
 */
export function decodeFlat(bytes: Uint8Array, start: number, end: number): unknown[] | undefined {
  const lead = bytes[start] as number;
  if (start >= end || (lead & 0xf0) !== LIST) return undefined;
  const count = lead & 0x0f;
  const tuple = new Array<unknown>(count);
  cursor = start + 1;
  for (let item = 0; item < count; item++) {
    if (cursor >= end) return undefined;
    const value = bytes[cursor] === LIST_OF_ONE ? readListOfOne(bytes, end) : readItem(bytes, end);
    if (value === undefined) return undefined;
    tuple[item] = value;
  }
  return cursor === end ? tuple : undefined;
}

function readListOfOne(bytes: Uint8Array, end: number): [string] | undefined {
  const item = ++cursor < end ? readItem(bytes, end) : undefined;
  return typeof item === 'string' ? [item] : undefined;
}

function readItem(bytes: Uint8Array, end: number): number | string | undefined {
  const lead = bytes[cursor++] as number;
  if (lead < 0x80) return lead;
  if ((lead & 0xe0) === SHORT_STRING) return readString(bytes, lead & 0x1f, end);
  if (lead === STRING8) return cursor < end ? readString(bytes, bytes[cursor++] as number, end) : undefined;
  const length = lead === UINT8 ? 1 : lead === UINT16 ? 2 : lead === UINT32 ? 4 : lead === FLOAT64 ? 8 : 0;
  if (length === 0 || cursor + length > end) return undefined;
  if (length === 8) return readFloat(bytes);
  let value = 0;
  for (let byte = 0; byte < length; byte++) value = value * 256 + (bytes[cursor++] as number);
  return value;
}

function readFloat(bytes: Uint8Array): number | undefined {
  for (let byte = 0; byte < 8; byte++) floatBytes[isLittleEndian ? 7 - byte : byte] = bytes[cursor++] as number;
  const value = float[0] as number;
  return Number.isSafeInteger(value) && value >= UINT32_END ? value : undefined;
}

/**
 * Reusable arrays of character codes, by string length. Allocating an array per string would double the decoding time.
 */
const codeLists: number[][] = [];

function readString(bytes: Uint8Array, length: number, end: number): string | undefined {
  const first = cursor;
  cursor += length;
  if (cursor > end) return undefined;
  codeLists[length] ??= new Array<number>(length).fill(0);
  const codes = codeLists[length];
  for (let position = 0; position < length; position++) {
    const code = bytes[first + position] as number;
    if (code > 0x7f) return undefined;
    codes[position] = code;
  }
  return String.fromCharCode(...codes);
}
