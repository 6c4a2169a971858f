/** The values that a binary frame between two nodes can contain. */
export type FrameValue = number | string | boolean | null | Uint8Array | readonly FrameValue[];

/**
 * Scratch space for encoding floats, such as log indexes. Faster than `Buffer.writeDoubleBE`, which makes six calls.
 */
const floatBytes = new Uint8Array(8);
const float = new DataView(floatBytes.buffer);

/**
 * Encodes the value as MessagePack. For a small frame this takes half the time of msgpackr, which needs many type
 * checks to recognize a `Uint8Array`.
 */
export function writeFrame(value: FrameValue): Uint8Array {
  const target = Buffer.allocUnsafe(sizeOf(value));
  write(value, target, 0);
  return target;
}

/** In the DOM environments of Jest, a `Buffer` is no instance of the global `Uint8Array`. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || value instanceof Buffer;
}

/** Returns the number of bytes that `write` writes. */
function sizeOf(value: FrameValue): number {
  if (typeof value === 'number') return value >>> 0 !== value ? 9 : value < 0x80 ? 1 : sizeOfLength(value);
  if (value === null || typeof value === 'boolean') return 1;
  if (typeof value === 'string') {
    const bytes = Buffer.byteLength(value);
    return bytes + (bytes < 0x20 ? 1 : sizeOfLength(bytes));
  }
  if (isBytes(value)) return value.length + sizeOfLength(value.length);
  let bytes = value.length < 0x10 ? 1 : value.length < 0x1_0000 ? 3 : 5;
  for (let position = 0; position < value.length; position++) bytes += sizeOf(value[position] as FrameValue);
  return bytes;
}

function sizeOfLength(value: number): number {
  return value < 0x100 ? 2 : value < 0x1_0000 ? 3 : 5;
}

/** Writes the value at `at` and returns where it ends. */
function write(value: FrameValue, target: Buffer, at: number): number {
  if (typeof value === 'number') return writeNumber(value, target, at);
  if (value === null || typeof value === 'boolean') {
    target[at] = value === null ? 0xc0 : value ? 0xc3 : 0xc2;
    return at + 1;
  }
  if (typeof value === 'string') return writeText(value, target, at);
  if (isBytes(value)) {
    const start = writeLength(value.length, 0xc4, target, at);
    target.set(value, start);
    return start + value.length;
  }
  let end = writeListLength(value.length, target, at);
  for (let position = 0; position < value.length; position++) end = write(value[position] as FrameValue, target, end);
  return end;
}

/** Writes an unsigned 32-bit integer as a MessagePack integer, and any other number as a float64. */
function writeNumber(value: number, target: Buffer, at: number): number {
  if (value >>> 0 === value) {
    if (value < 0x80) {
      target[at] = value;
      return at + 1;
    }
    return writeLength(value, 0xcc, target, at);
  }
  target[at] = 0xcb;
  float.setFloat64(0, value);
  target.set(floatBytes, at + 1);
  return at + 9;
}

function writeText(text: string, target: Buffer, at: number): number {
  const bytes = Buffer.byteLength(text);
  let start = at + 1;
  if (bytes < 0x20) target[at] = 0xa0 | bytes;
  else start = writeLength(bytes, 0xd9, target, at);
  return start + target.write(text, start);
}

function writeListLength(length: number, target: Buffer, at: number): number {
  if (length < 0x10) {
    target[at] = 0x90 | length;
    return at + 1;
  }
  if (length < 0x1_0000) {
    target[at] = 0xdc;
    return target.writeUInt16BE(length, at + 1);
  }
  target[at] = 0xdd;
  return target.writeUInt32BE(length, at + 1);
}

/**
 * Writes a MessagePack type byte and then `value` in 1, 2 or 4 bytes. The type byte is `lead`, `lead + 1` or `lead + 2`
 * respectively.
 */
function writeLength(value: number, lead: number, target: Buffer, at: number): number {
  if (value < 0x100) {
    target[at] = lead;
    target[at + 1] = value;
    return at + 2;
  }
  if (value < 0x1_0000) {
    target[at] = lead + 1;
    return target.writeUInt16BE(value, at + 1);
  }
  target[at] = lead + 2;
  return target.writeUInt32BE(value, at + 1);
}
