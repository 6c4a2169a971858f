import { durationMs } from '@lockd/client/portable';
import {
  canonicalName,
  escapeLoneSurrogates,
  msgpackCodec,
  nameProblem,
  originalName,
  utf8ByteLength,
} from '@lockd/client/protocol';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';

/** Arbitrary UTF-16, biased toward surrogates and escape characters. */
const utf16 = fc
  .array(
    fc.oneof(
      fc.integer({ min: 0, max: 0xffff }),
      fc.integer({ min: 0xd800, max: 0xdfff }),
      fc.constantFrom(0xfdd0, 0x64, 0x38, 0x66, 0x30),
    ),
    { maxLength: 40 },
  )
  .map((units) => String.fromCharCode(...units));

describe('canonical names', () => {
  test('escaping a lock name for the wire and unescaping it restores any UTF-16 string', async () => {
    await fc.assert(
      fc.property(utf16, (name) => {
        expect(originalName(canonicalName(name))).toBe(name);
      }),
    );
  });

  test('escaped lock names round-trip through MessagePack', async () => {
    await fc.assert(
      fc.property(utf16, (name) => {
        const canonical = canonicalName(name);
        expect(msgpackCodec.decode(msgpackCodec.encode([[canonical]]))).toEqual([[canonical]]);
      }),
    );
  });

  test('different lock names stay different after escaping', async () => {
    await fc.assert(
      fc.property(utf16, utf16, (a, b) => {
        expect(canonicalName(a) === canonicalName(b)).toBe(a === b);
      }),
    );
    expect(canonicalName('x\ud800')).not.toBe(canonicalName('x\ud801'));
  });

  test("the server's escaping of lock names is idempotent, and leaves names that the SDK has escaped unchanged", async () => {
    await fc.assert(
      fc.property(utf16, (name) => {
        const canonical = canonicalName(name);
        expect(escapeLoneSurrogates(canonical)).toBe(canonical);
        const escaped = escapeLoneSurrogates(name);
        expect(escapeLoneSurrogates(escaped)).toBe(escaped);
      }),
    );
  });

  test('the server escapes a raw lone surrogate in a lock name in the same way as the SDK', () => {
    expect(escapeLoneSurrogates('a\ud800')).toBe(canonicalName('a\ud800'));
  });

  test('a lock name must have 1 to 512 bytes in UTF-8', async () => {
    await fc.assert(
      fc.property(utf16, (name) => {
        expect(utf8ByteLength(name)).toBe(Buffer.byteLength(name));
      }),
    );
    expect(nameProblem('')).toMatch(/empty/);
    expect(nameProblem('a'.repeat(512))).toBeUndefined();
    expect(nameProblem('a'.repeat(513))).toMatch(/512/);
    expect(nameProblem('€'.repeat(171))).toMatch(/512/);
  });
});

describe('durations', () => {
  test.each([
    [0, 0],
    [1.2, 2],
    ['500ms', 500],
    ['5s', 5000],
    ['1.5m', 90_000],
    ['24h', 86_400_000],
    ['7d', 604_800_000],
    ['10 sec', 10_000],
    ['2 minutes', 120_000],
    ['1m30s', 90_000],
    ['1.1h1.1m', 4_026_000],
    [`${5 / 6}h`, 3_000_000],
    ['0.0000001ms', 1],
    ['1.1h0.001ms', 3_960_001],
    ['366d0.001ms', 31_622_400_001],
    ['9007199254740991ms', Number.MAX_SAFE_INTEGER],
  ] as const)('durationMs() parses the duration %s as %d ms', (duration, expected) => {
    expect(durationMs(duration)).toBe(expected);
  });

  test.each(Object.entries({ '': 1, s: 1, m: 60, h: 3600, d: 86_400 }))(
    'durationMs() adds no millisecond to a decimal number with the unit %j',
    (unit, seconds) => {
      const thousandths = Array.from({ length: 3000 }, (_, count) => count);
      expect(thousandths.filter((count) => durationMs(`${count / 1000}${unit}`, 1000) !== count * seconds)).toEqual([]);
    },
  );

  test.each([
    -1,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    '5',
    's',
    '5 parsecs',
    '1m30',
    '1m,30s',
    '-5s',
    '1e3s',
    null,
    undefined,
    {},
    '99999999999999999999h',
  ])('durationMs() returns undefined for the invalid duration %s', (value) => {
    expect(durationMs(value)).toBeUndefined();
  });
});
