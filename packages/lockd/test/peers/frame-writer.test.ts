import * as fc from 'fast-check';
import { Unpackr } from 'msgpackr';
import { expect, test } from 'vitest';
import { type FrameValue, writeFrame } from '../../src/peers/frame-writer.ts';

/** Decodes MessagePack with an independent reader. */
const unpackr = new Unpackr({ useRecords: false });

const { value } = fc.letrec<{ value: FrameValue }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4, depthSize: 'small' },
    fc.oneof(
      fc.maxSafeNat(),
      fc.constantFrom(0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
    ),
    fc.boolean(),
    fc.constant(null),
    fc.string({ unit: 'grapheme', maxLength: 60 }),
    fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
    fc.array(tie('value'), { maxLength: 20 }),
  ),
}));

test('msgpackr decodes any value that writeFrame encodes', async () => {
  await fc.assert(
    fc.property(value, (sent) => {
      expect(unpackr.unpack(writeFrame(sent))).toEqual(sent);
    }),
  );
});

test.each([0, 15, 16, 31, 32, 255, 256, 65_535, 65_536, 100_000])(
  'msgpackr decodes buffers, strings and arrays of length %d that writeFrame() has encoded',
  { tags: 'thorough' },
  (length) => {
    const sent = [
      Buffer.alloc(length, 7),
      'é'.repeat(length / 2),
      'x'.repeat(length),
      new Array<number>(length).fill(1),
    ];
    expect(unpackr.unpack(writeFrame(sent))).toEqual(sent);
  },
);
