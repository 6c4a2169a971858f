import { codecFor, jsonCodec, LIMITS, msgpackCodec, ProtocolError } from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { toleratesProtocolError } from './tolerates.ts';

/** Keys that have a special meaning in JavaScript or in a library. */
const specialKey = fc.constantFrom(
  ...[
    '__proto__',
    'constructor',
    'prototype',
    'toJSON',
    'toString',
    'valueOf',
    'hasOwnProperty',
    'then',
    'length',
    '0',
  ],
);

/** Any value that a message may contain: JSON with exact numbers. */
const value = fc.letrec((tie) => ({
  leaf: fc.oneof(
    fc.constant(null),
    fc.boolean(),
    fc.maxSafeInteger(),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => (Object.is(number, -0) ? 0 : number)),
    fc.string({ unit: 'grapheme', maxLength: 80 }),
  ),
  any: fc.oneof(
    { depthSize: 'small', maxDepth: 4 },
    tie('leaf'),
    fc.array(tie('any'), { maxLength: 20 }),
    fc.dictionary(fc.oneof({ weight: 9, arbitrary: fc.string({ unit: 'grapheme' }) }, specialKey), tie('any'), {
      maxKeys: 20,
      noNullPrototype: true,
    }),
  ),
})).any;
const message = fc.tuple(fc.string({ unit: 'grapheme' }), value, value).map((fields) => fields as unknown[]);
const hello = fc.tuple(
  fc.constant('hello'),
  fc.record(
    { version: fc.nat(), highestIndex: fc.maxSafeNat(), life: fc.string({ unit: 'grapheme' }) },
    { noNullPrototype: true },
  ),
);
const frame = fc.array(fc.oneof({ weight: 9, arbitrary: message }, hello), { maxLength: 20 });

describe('numbers in MessagePack', () => {
  const hex = (value: unknown): string =>
    Buffer.from(msgpackCodec.encode([['x', value]]) as Uint8Array).toString('hex');

  test.each([
    [2 ** 32 - 1, 'ceffffffff'],
    [2 ** 32, 'cf0000000100000000'],
    [Number.MAX_SAFE_INTEGER, 'cf001fffffffffffff'],
    [0.5, 'cb3fe0000000000000'],
    [-(2 ** 40), 'cbc270000000000000'],
  ])('the MessagePack codec encodes the number %d as the bytes %s', (value, bytes) => {
    expect(hex(value)).toBe(`9192a178${bytes}`);
  });

  test('the MessagePack codec encodes large integers as uint64, and does not alter strings that contain the float marker byte', () => {
    const text = ['\u02c0'.repeat(10), '\u02c0'.repeat(100), '\u02c0'.repeat(1000), '\u02c0'.repeat(40_000)];
    const messages = [['x', ...text, { '\u02c0': 2 ** 40, list: Array.from({ length: 20 }, () => 2 ** 50) }, -1, null]];
    const frame = msgpackCodec.encode(messages) as Uint8Array;
    expect(msgpackCodec.decode(frame)).toEqual(messages);
    expect(Buffer.from(frame).includes(Buffer.from('cf0004000000000000', 'hex'))).toBe(true);
  });
});

describe.each([msgpackCodec, jsonCodec])('codec $subprotocol', (codec) => {
  test('each wire codec decodes any messages that it has encoded', async () => {
    await fc.assert(
      fc.property(frame, (messages) => {
        expect(codec.decode(codec.encode(messages))).toEqual(messages);
      }),
    );
  });

  test('each wire codec throws only ProtocolError when it decodes random input', async () => {
    await fc.assert(
      fc.property(codec === jsonCodec ? fc.string() : fc.uint8Array({ maxLength: 200 }), (input) => {
        toleratesProtocolError(() => codec.decode(input));
      }),
    );
  });

  test('each wire codec rejects a frame above the size limit', () => {
    const large = codec.encode([['a', 'x'.repeat(100)]]);
    expect(() => codec.decode(large, 50)).toThrow(ProtocolError);
  });

  test("the JSON and MessagePack codecs reject each other's frames", () => {
    const other = codec === jsonCodec ? msgpackCodec : jsonCodec;
    expect(() => codec.decode(other.encode([]))).toThrow(ProtocolError);
  });

  test('each wire codec encodes undefined as null, and rejects a message without a name', () => {
    expect(codec.decode(codec.encode([['a', undefined]]))).toEqual([['a', null]]);
    expect(() => codec.decode(codec.encode([[]]))).toThrow(ProtocolError);
    expect(() => codec.decode(codec.encode([[1]]))).toThrow(ProtocolError);
  });
});

describe('MessagePack', () => {
  const roundTrip = (field: unknown) => msgpackCodec.decode(msgpackCodec.encode([['x', field]]))[0]?.[1];

  test.each([
    0,
    127,
    128,
    255,
    256,
    65535,
    65536,
    2 ** 32 - 1,
    2 ** 32,
    Number.MAX_SAFE_INTEGER,
    -1,
    -32,
    -33,
    -(2 ** 31),
    -(2 ** 31) - 1,
    Number.MIN_SAFE_INTEGER,
    1.5,
  ])('the MessagePack codec round-trips the number %d exactly', (number) => {
    expect(roundTrip(number)).toBe(number);
  });

  test('the MessagePack decoder rejects an integer beyond 2^53 instead of rounding it', () => {
    // [["x", 2^53]] with the number as uint64.
    const bytes = Uint8Array.of(0x91, 0x92, 0xa1, 0x78, 0xcf, 0, 0x20, 0, 0, 0, 0, 0, 0);
    expect(() => msgpackCodec.decode(bytes)).toThrow(/2\^53/);
  });

  test('the MessagePack decoder rejects a length field that exceeds the frame', () => {
    // An array of 2^32 - 1 elements in five bytes.
    expect(() => msgpackCodec.decode(Uint8Array.of(0xdd, 0xff, 0xff, 0xff, 0xff))).toThrow(ProtocolError);
    expect(() => msgpackCodec.decode(Uint8Array.of(0xdb, 0xff, 0xff, 0xff, 0xff))).toThrow(ProtocolError);
  });

  test('the MessagePack decoder rejects deep nesting instead of overflowing the stack', () => {
    expect(() => msgpackCodec.decode(new Uint8Array(100_000).fill(0x91))).toThrow(/deeper/);
  });

  test('the MessagePack decoder rejects a frame with more than a million values', () => {
    const empty = new Uint8Array(5 + 1_500_000).fill(0x90);
    empty.set([0xdd, 0, 0x16, 0xe3, 0x60]);
    expect(() => msgpackCodec.decode(empty)).toThrow(/values/);
  });

  test('the MessagePack decoder rejects trailing bytes, binary and extension types, and malformed UTF-8', () => {
    expect(() => msgpackCodec.decode(Uint8Array.of(0x90, 0x90))).toThrow(/after/);
    expect(() => msgpackCodec.decode(Uint8Array.of(0xc4, 0))).toThrow(/0xc4/);
    expect(() => msgpackCodec.decode(Uint8Array.of(0xd6, 0xff, 0, 0, 0, 0))).toThrow(/0xd6/);
    for (const bad of [[0xc0, 0x80], [0xed, 0xa0, 0x80], [0xf5, 0x80, 0x80, 0x80], [0xe2, 0x82], [0x80]]) {
      expect(() => msgpackCodec.decode(Uint8Array.of(0x91, 0x91, 0xa0 | bad.length, ...bad))).toThrow(/UTF-8/);
    }
  });

  test("the MessagePack decoder reads the key __proto__ without changing the object's prototype", () => {
    const decoded = roundTrip(JSON.parse('{"__proto__":{"isAdmin":true}}')) as object;
    expect(Object.getPrototypeOf(decoded)).toBe(Object.prototype);
    expect(JSON.stringify(decoded)).toBe('{"__proto__":{"isAdmin":true}}');
  });

  test.each([1, 20, 70, 5000])(
    'the MessagePack codec keeps a byte order mark at the start of a string of %d letters',
    (length) => {
      const text = `\ufeff${'x'.repeat(length)}`;
      expect(roundTrip(text)).toBe(text);
    },
  );

  test.each([
    ['1', 'é', '名', '🔒', 'a🔒', '\u{10ffff}', '\ud7ff\ue000', 'x'.repeat(7), '名'.repeat(5000), `${'x'.repeat(9)}é`],
  ])('the MessagePack codec round-trips short and long strings, including characters beyond U+FFFF', (...texts) => {
    for (const text of texts) expect(roundTrip(text)).toBe(text);
  });

  test('the MessagePack codec round-trips strings of every length from 0 to 50', () => {
    const letters = 'The quick brown fox jumps over the lazy dog, twice';
    for (let length = 0; length <= letters.length; length++) {
      for (const text of [letters.slice(0, length), `${letters.slice(0, length)}é`]) expect(roundTrip(text)).toBe(text);
    }
  });
});

test('codecFor() returns the codec of a WebSocket subprotocol, or undefined for an unknown one', () => {
  expect(codecFor('lockd.v1.json')).toBe(jsonCodec);
  expect(codecFor('lockd.v1.msgpack')).toBe(msgpackCodec);
  expect(codecFor('mqtt')).toBeUndefined();
});

test('the MessagePack codec accepts a frame just below the size limit', () => {
  const text = 'x'.repeat(LIMITS.maxFrameBytes - 20);
  expect(msgpackCodec.decode(msgpackCodec.encode([[text]]))).toEqual([[text]]);
});

describe('JSON that would be slow to parse', () => {
  test.each([
    ['array nesting', `${'['.repeat(100_000)}${']'.repeat(100_000)}`, /deeper/],
    ['object nesting', `${'{"a":'.repeat(100_000)}1${'}'.repeat(100_000)}`, /deeper/],
    ['values', `[["a"${',[]'.repeat(600_000)}]]`, /values/],
  ])(
    'the JSON codec rejects a frame that exceeds a structural limit (on %s) before parsing it',
    (_, text, expected) => {
      expect(() => jsonCodec.decode(text)).toThrow(expected);
    },
  );

  test('the JSON codec does not count brackets and quotes inside strings towards its nesting limit', () => {
    const text = '[{"\\'.repeat(5000);
    expect(jsonCodec.decode(JSON.stringify([['a', text, '\\', text]]))).toEqual([['a', text, '\\', text]]);
  });
});
