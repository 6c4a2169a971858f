/**
 * Decodes untrusted MessagePack, in time and memory proportional to the input, with the same result on every machine.
 *
 * lockd encodes with msgpackr, but that library is not safe for decoding such input. It recurses without a limit,
 * rounds large integers and renames the key `__proto__`, and its extension types let 500 bytes take a minute.
 */
import { ProtocolError } from './protocol-error.ts';
import { readUtf8 } from './utf8.ts';

export interface MsgpackRules {
  /** The maximum nesting depth of arrays and maps. */
  readonly maxDepth: number;
  /** The maximum total number of arrays, maps and their elements. */
  readonly maxValues: number;
  /** The maximum number of arrays and maps. An empty one is a single byte on the wire, but takes forty in memory. */
  readonly maxLists: number;
  /** The maximum total number of map keys. Each key that V8 has not seen before costs some microseconds. */
  readonly maxKeys: number;
  /** Whether byte strings, which JSON lacks, are accepted. They are returned as views of the input. */
  readonly hasBinary: boolean;
  /** Whether integers of 64 bits are accepted. */
  readonly hasInt64: boolean;
  /**
   * Accepts the malformed input that msgpackr accepts: invalid UTF-8 is replaced by U+FFFD, an integer beyond 2^53 is
   * rounded, and a map key may be a number, a boolean or nil. Otherwise such input is rejected.
   */
  readonly isLenient: boolean;
}

/** The upper 32 bits of `Number.MAX_SAFE_INTEGER` (2^53 - 1). */
const MAX_HIGH = 0x1fffff;
const TWO_32 = 0x1_0000_0000;
/** Arrays up to this length, which is enough for any message, are allocated at their full size up front. */
const LONGEST_MESSAGE = 16;

// State of the current call. These are module variables because an object for each call would cost more.
let source: Uint8Array = new Uint8Array(0);
let cursor = 0;
let end = 0;
let valuesLeft = 0;
let listsLeft = 0;
let keysLeft = 0;
let rules: MsgpackRules;

const float = new DataView(new ArrayBuffer(8));

/**
 * Returns the one value that the bytes from `from` up to `to` encode. Throws ProtocolError, and nothing else, if they
 * encode no value, more than one, or one that the rules do not allow.
 */
export function readMsgpack(bytes: Uint8Array, given: MsgpackRules, from = 0, to: number = bytes.length): unknown {
  source = bytes;
  cursor = from;
  end = to;
  valuesLeft = given.maxValues;
  listsLeft = given.maxLists;
  keysLeft = given.maxKeys;
  rules = given;
  try {
    const value = readValue(0);
    if (cursor !== end) throw new ProtocolError(`the frame has ${end - cursor} bytes after the end of the value`);
    return value;
  } finally {
    // Drop the reference to the input, which would otherwise keep the whole frame in memory.
    source = NOTHING;
  }
}

const NOTHING = new Uint8Array(0);

/** Moves the cursor over the next `bytes` bytes and returns where they begin. Throws if there are fewer. */
function take(bytes: number): number {
  const start = cursor;
  if (bytes > end - start) throw new ProtocolError('the frame ends in the middle of a value');
  cursor = start + bytes;
  return start;
}

function readUint8(): number {
  return source[take(1)] as number;
}

function readUint16(): number {
  const start = take(2);
  return ((source[start] as number) << 8) | (source[start + 1] as number);
}

function readUint32(): number {
  const start = take(4);
  const low =
    ((source[start + 1] as number) << 16) | ((source[start + 2] as number) << 8) | (source[start + 3] as number);
  return (source[start] as number) * 0x100_0000 + low;
}

function readValue(depth: number): unknown {
  if (cursor >= end) throw new ProtocolError('the frame ends in the middle of a value');
  const lead = source[cursor++] as number;
  if (lead < 0x80) return lead;
  if (lead < 0xc0) {
    if (lead >= 0xa0) return readText(lead & 0x1f);
    return lead >= 0x90 ? readList(lead & 0x0f, depth) : readMap(lead & 0x0f, depth);
  }
  return lead >= 0xe0 ? lead - 0x100 : readLong(lead, depth);
}

function readLong(lead: number, depth: number): unknown {
  switch (lead) {
    case 0xc0:
      return null;
    case 0xc2:
      return false;
    case 0xc3:
      return true;
    case 0xc4:
    case 0xc5:
    case 0xc6:
      return readBinary(lead);
    case 0xca:
    case 0xcb:
      return readFloat(lead === 0xca ? 4 : 8);
    case 0xcc:
      return readUint8();
    case 0xcd:
      return readUint16();
    case 0xce:
      return readUint32();
    case 0xcf:
    case 0xd3:
      return readInt64(lead);
    case 0xd0:
      return (readUint8() << 24) >> 24;
    case 0xd1:
      return (readUint16() << 16) >> 16;
    case 0xd2:
      return readUint32() | 0;
    case 0xd9:
      return readText(readUint8());
    case 0xda:
      return readText(readUint16());
    case 0xdb:
      return readText(readUint32());
    case 0xdc:
      return readList(readUint16(), depth);
    case 0xdd:
      return readList(readUint32(), depth);
    case 0xde:
      return readMap(readUint16(), depth);
    case 0xdf:
      return readMap(readUint32(), depth);
    default:
      throw unused(lead);
  }
}

function unused(lead: number): ProtocolError {
  return new ProtocolError(`MessagePack type 0x${lead.toString(16)} is not used in this protocol`);
}

function readInt64(lead: number): number {
  if (!rules.hasInt64) throw unused(lead);
  const high = lead === 0xcf ? readUint32() : readUint32() | 0;
  const low = readUint32();
  // The lowest exact integer is -(2^53 - 1): -2^53 has the same high half, and a low half of 0.
  const isExact = high <= MAX_HIGH && (high > -MAX_HIGH - 1 || (high === -MAX_HIGH - 1 && low !== 0));
  if (!isExact && !rules.isLenient) throw new ProtocolError('an integer is outside of ±(2^53 - 1)');
  return high * TWO_32 + low;
}

function readFloat(bytes: 4 | 8): number {
  const start = take(bytes);
  for (let byte = 0; byte < bytes; byte++) float.setUint8(byte, source[start + byte] as number);
  return bytes === 4 ? float.getFloat32(0) : float.getFloat64(0);
}

function readBinary(lead: number): Uint8Array {
  if (!rules.hasBinary) throw unused(lead);
  const start = take(lead === 0xc4 ? readUint8() : lead === 0xc5 ? readUint16() : readUint32());
  return source.subarray(start, cursor);
}

function readText(bytes: number): string {
  const start = take(bytes);
  try {
    // A plain view is cheaper than `subarray` of a Buffer.
    return readUtf8(new Uint8Array(source.buffer, source.byteOffset + start, bytes), rules.isLenient);
  } catch {
    throw new ProtocolError('a string is not well-formed UTF-8');
  }
}

/**
 * Checks the limits at the start of an array or map. Every value takes at least one byte, so a count above the number
 * of remaining bytes is invalid.
 */
function open(values: number, depth: number): void {
  if (depth >= rules.maxDepth) throw new ProtocolError(`nested deeper than ${rules.maxDepth} levels`);
  valuesLeft -= values + 1;
  if (valuesLeft < 0) throw new ProtocolError(`more than ${rules.maxValues} values in one frame`);
  if (--listsLeft < 0) throw new ProtocolError(`more than ${rules.maxLists} lists in one frame`);
  if (values > end - cursor) throw new ProtocolError('the frame ends in the middle of a value');
}

function readList(count: number, depth: number): unknown[] {
  open(count, depth);
  // Preallocate only short arrays. Nested arrays could each claim as many elements as there are bytes left, and so
  // exhaust memory.
  const list: unknown[] = count <= LONGEST_MESSAGE ? new Array(count) : [];
  for (let index = 0; index < count; index++) list[index] = readValue(depth + 1);
  return list;
}

function readMap(count: number, depth: number): object {
  open(count * 2, depth);
  keysLeft -= count;
  if (keysLeft < 0) throw new ProtocolError(`more than ${rules.maxKeys} keys in one frame`);
  const map: Record<string, unknown> = {};
  for (let index = 0; index < count; index++) {
    const key = textOfKey(readValue(depth + 1));
    const value = readValue(depth + 1);
    // Define the key `__proto__` explicitly, because assigning it would set the object's prototype.
    if (key === '__proto__')
      Object.defineProperty(map, key, { value, enumerable: true, configurable: true, writable: true });
    else map[key] = value;
  }
  return map;
}

function textOfKey(key: unknown): string {
  if (typeof key === 'string') return key;
  if (!rules.isLenient || (typeof key === 'object' && key !== null))
    throw new ProtocolError('a map key is not a string');
  return String(key);
}
