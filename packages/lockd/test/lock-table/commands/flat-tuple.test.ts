import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import { Packr, Unpackr } from 'msgpackr';
import { describe, expect, test } from 'vitest';
import { decodeFlat, FLAT_BYTES_MAX, writeFlat } from '../../../src/lock-table/commands/flat-tuple.ts';

const packr = new Packr({ useRecords: false });
const unpackr = new Unpackr({ useRecords: false });

const edges = [0x7f, 0x80, 0xff, 0x100, 0xffff, 0x1_0000, 0xffff_ffff, 0x1_0000_0000, Number.MAX_SAFE_INTEGER];
const integer = fc.oneof(fc.nat(300), fc.maxSafeNat(), fc.constantFrom(...edges));
const ascii = fc
  .array(fc.nat(0x7f), { maxLength: 300 })
  .filter((codes) => codes.length <= 255)
  .map((codes) => String.fromCharCode(...codes));
const flatTuple = fc.array(fc.oneof(integer, ascii, fc.tuple(ascii)), { maxLength: 15 });
const anyTuple = fc.array(
  fc.oneof(integer, ascii, fc.string({ unit: 'binary', maxLength: 40 }), fc.integer(), fc.double(), fc.array(integer)),
  { maxLength: 20 },
);

function encodeFlat(tuple: readonly unknown[]): Uint8Array | undefined {
  // Writes at an offset, as in a shared buffer.
  const target = new Uint8Array(3 + FLAT_BYTES_MAX);
  const end = writeFlat(1, tuple, target, 3);
  return end === undefined ? undefined : target.slice(3, end);
}

/** Decodes with msgpackr. Returns undefined if that throws. */
function unpack(bytes: Uint8Array): unknown {
  try {
    return unpackr.unpack(bytes);
  } catch {
    return undefined;
  }
}

describe('tuples of integers, ASCII strings and lists of one such string', () => {
  test('the fast log codec encodes arrays of integers and ASCII strings to the same bytes as msgpackr', async () => {
    await fc.assert(
      fc.property(flatTuple, (tuple) => {
        const encoded = encodeFlat(tuple);
        expect(encoded).toEqual(Uint8Array.from([1, ...packr.pack(tuple)]));
        expect(decodeFlat(encoded as Uint8Array, 1, (encoded as Uint8Array).length)).toEqual(tuple);
      }),
      { numRuns: sampleSize(2000) },
    );
  });

  test('the fast log codec leaves arrays with negative numbers, fractions, non-ASCII strings or other values to msgpackr', async () => {
    await fc.assert(
      fc.property(anyTuple, (tuple) => {
        const encoded = encodeFlat(tuple);
        if (encoded !== undefined) expect(encoded).toEqual(Uint8Array.from([1, ...packr.pack(tuple)]));
      }),
      { numRuns: sampleSize(2000) },
    );
    for (const item of [
      -1,
      -0.5,
      0.5,
      Number.NaN,
      2 ** 53,
      'ü',
      'a'.repeat(256),
      [1],
      [],
      ['ü'],
      ['a', 'b'],
      [['a']],
      null,
    ]) {
      expect(encodeFlat([item])).toBeUndefined();
    }
  });

  test('the fast log codec either decodes arbitrary bytes as msgpackr does, or leaves them to msgpackr', async () => {
    const tuples = fc.oneof(flatTuple, anyTuple).map((tuple) => Uint8Array.from(packr.pack(tuple)));
    const damaged = fc.tuple(tuples, fc.nat(), fc.nat(255)).map(([bytes, place, byte]) => {
      const changed = Uint8Array.from(bytes);
      changed[place % changed.length] = byte;
      return changed;
    });
    const cut = fc.tuple(tuples, fc.nat()).map(([bytes, length]) => bytes.slice(0, length % (bytes.length + 1)));
    await fc.assert(
      fc.property(fc.oneof(tuples, damaged, cut, fc.uint8Array({ maxLength: 40 })), fc.nat(3), (bytes, before) => {
        // Adjacent bytes in the buffer must not affect the result.
        const run = new Uint8Array(before + bytes.length + 3).fill(0x2a);
        run.set(bytes, before);
        const decoded = decodeFlat(run, before, before + bytes.length);
        if (decoded !== undefined) expect(decoded).toEqual(unpack(bytes));
      }),
      { numRuns: sampleSize(3000) },
    );
  });
});
