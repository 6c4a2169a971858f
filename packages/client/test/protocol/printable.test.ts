import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { printable, printableJson } from '../../src/protocol/index.ts';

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
    ['a terminal code of one character', '\u009b31m', '\\u009b31m'],
    ['a second line', 'a\nFORGED\rb\u2028c\u0085d', 'a\\u000aFORGED\\u000db\\u2028c\\u0085d'],
    ['an invisible character', 'zero\u200bwidth', 'zero\\u200bwidth'],
    ['an invisible character beyond U+FFFF', 'a\u{e0041}', 'a\\udb40\\udc41'],
    ['text turned around', 'a\u202egpj.exe', 'a\\u202egpj.exe'],
    ['a space that is another one', 'a\u00a0b', 'a\\u00a0b'],
    ['half a character', 'a\ud800', 'a\\ud800'],
    ['a letter in two parts', 'cafe\u0301', 'cafe\\u0301'],
    ['a letter that looks like another', '1\u212b', '1\\u212b'],
    ['marks without end', `a${'\u0316'.repeat(5)}`, `a${'\\u0316'.repeat(5)}`],
  ])('%s is escaped', (_, text, shown) => {
    expect(printable(text)).toBe(shown);
  });

  test.each(['invoice:7', 'café', '東京 3', 'नमस्ते', 'שלום', '🔒', 'a\\b "c"'])('%s stays as it is', (text) => {
    expect(printable(text)).toBe(text);
    expect(printable(text, 'name')).toBe(text);
  });

  test('the output has no control or invisible characters, and escaping is idempotent', () => {
    fc.assert(
      fc.property(anyText, (text) => {
        const shown = printable(text);
        expect(shown).not.toMatch(UNSEEN);
        expect(printable(shown)).toBe(shown);
      }),
    );
  });

  test('printableJson parses back to the original text', () => {
    fc.assert(
      fc.property(anyText, (text) => {
        expect(JSON.parse(printableJson([text, { [text]: text }]))).toEqual([text, { [text]: text }]);
      }),
    );
  });

  test('different names are displayed differently, even after Unicode normalization', () => {
    fc.assert(
      fc.property(anyText, anyText, (a, b) => {
        fc.pre(a !== b);
        for (const as of ['name', 'word'] as const)
          expect(printable(a, as).normalize()).not.toBe(printable(b, as).normalize());
      }),
    );
    expect(printable('zero\\u200bwidth', 'name')).toBe(String.raw`"zero\\u200bwidth"`);
  });

  test.each(['', ' a', 'a ', 'a  1 held', '"a"', 'a\tb'])('the name %j is quoted', (name) => {
    expect(printable(name, 'name')).toBe(JSON.stringify(name));
  });

  test('a word that contains a space is quoted, so that it cannot look like two fields', () => {
    expect(printable('x owner=root', 'word')).toBe('"x owner=root"');
  });
});
