import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { printable, printableJson } from '../../src/support/printable.ts';

/** Control characters and invisible characters. */
const UNSEEN = /[\p{C}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]|(?! )\p{Zs}/u;
const anyText = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string({
    unit: fc.constantFrom('a', 'e', '"', '\\', ' ', '\n', '\u001b', '\u009b', '\u0301', '\u200b', '\ud800'),
  }),
  fc.array(fc.integer({ min: 0, max: 0xffff })).map((units) => String.fromCharCode(...units)),
);

describe('displaying untrusted text', () => {
  test.each([
    ['a terminal code', '\u001b[31mred', '\\u001b[31mred'],
    ['a single-character terminal code', '\u009b31m', '\\u009b31m'],
    ['line breaks', 'a\nFORGED\rb\u2028c\u0085d', 'a\\u000aFORGED\\u000db\\u2028c\\u0085d'],
    ['an invisible character', 'zero\u200bwidth', 'zero\\u200bwidth'],
    ['an invisible character beyond U+FFFF', 'a\u{e0041}', 'a\\udb40\\udc41'],
    ['a right-to-left override', 'a\u202egpj.exe', 'a\\u202egpj.exe'],
    ['a no-break space', 'a\u00a0b', 'a\\u00a0b'],
    ['a lone surrogate', 'a\ud800', 'a\\ud800'],
    ['a decomposed letter', 'cafe\u0301', 'cafe\\u0301'],
    ['a letter that looks like another', '1\u212b', '1\\u212b'],
    ['five combining marks in a row', `a${'\u0316'.repeat(5)}`, `a${'\\u0316'.repeat(5)}`],
  ])('printable() escapes dangerous characters in text for the terminal (case: %s)', (_, text, shown) => {
    expect(printable(text)).toBe(shown);
  });

  test.each(['invoice:7', 'café', '東京 3', 'नमस्ते', 'שלום', '🔒', 'a\\b "c"'])(
    'printable() leaves the harmless text %s unchanged',
    (text) => {
      expect(printable(text)).toBe(text);
      expect(printable(text, 'name')).toBe(text);
    },
  );

  test('printable() removes all control and invisible characters from its output, and is idempotent', async () => {
    await fc.assert(
      fc.property(anyText, (text) => {
        const shown = printable(text);
        expect(shown).not.toMatch(UNSEEN);
        expect(printable(shown)).toBe(shown);
      }),
    );
  });

  test('the output of printableJson() parses back to the original value', async () => {
    await fc.assert(
      fc.property(anyText, (text) => {
        expect(JSON.parse(printableJson([text, { [text]: text }]))).toEqual([text, { [text]: text }]);
      }),
    );
  });

  test('printable() displays different lock names differently, even after Unicode normalization', async () => {
    await fc.assert(
      fc.property(anyText, anyText, (a, b) => {
        fc.pre(a !== b);
        for (const as of ['name', 'word'] as const)
          expect(printable(a, as).normalize()).not.toBe(printable(b, as).normalize());
      }),
    );
    expect(printable('zero\\u200bwidth', 'name')).toBe(String.raw`"zero\\u200bwidth"`);
  });

  test.each(['', ' a', 'a ', 'a  1 held', '"a"', 'a\tb'])(
    'printable() puts quotes around the ambiguous lock name %j',
    (name) => {
      expect(printable(name, 'name')).toBe(JSON.stringify(name));
    },
  );

  test('printable() quotes a value that contains a space, so that it cannot look like two key=value fields', () => {
    expect(printable('x owner=root', 'word')).toBe('"x owner=root"');
  });
});
