import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { printable } from '../../src/support/printable.ts';
import { shellWord } from '../../src/support/shell-word.ts';

const ENGLAND = '\u{1f3f4}\u{e0067}\u{e0062}\u{e0065}\u{e006e}\u{e0067}\u{e007f}';
const unit = fc.constantFrom(
  'a',
  'f',
  '0',
  ' ',
  "'",
  '"',
  '$',
  '\\',
  '\\u00a0',
  '\n',
  '\u00a0',
  '\u202e',
  'é',
  'e\u0301',
  ENGLAND,
);

test.skipIf(!existsSync('/bin/bash')).each(['C', 'C.UTF-8'])(
  'Bash reads each word back in the locale %s',
  async (locale) => {
    const texts = await fc.sample(fc.string({ unit }), { numRuns: 300 });
    const words = texts.map(shellWord).join(' ');
    const output = execFileSync('/bin/bash', ['--norc', '-c', `printf '%s\\0' ${words}`], {
      env: { LC_ALL: locale },
      encoding: 'utf8',
    });
    expect(output.split('\0').slice(0, -1)).toEqual(texts);
    expect(printable(words)).toBe(words);
  },
);

test('a character that no argument can contain does not shorten the word', () => {
  expect(shellWord('a\0b\ud800')).toBe(String.raw`$'a\\u0000b\\ud800'`);
});
