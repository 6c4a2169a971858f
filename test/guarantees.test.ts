/** A test that would fail if a guarantee were false ends its title with that guarantee's tag. */
import { expect, test } from 'vitest';
import { filesTesting } from '../scripts/lib/guarantees.mjs';
import { readRepository } from './architecture/repository.ts';

const repository = readRepository();
const page = repository.get('docs/reference/guarantees.md') ?? '';
const guarantees = [...page.matchAll(/^## (\d+)\. (.*)$/gm)].map(([, number = '', heading]) => ({ number, heading }));

test('docs/reference/guarantees.md numbers nine guarantees', () => {
  expect(guarantees.map(({ number }) => Number(number))).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

test.each(guarantees)('a test has the tag of guarantee $number: $heading', ({ number }) => {
  expect(filesTesting(number, repository)).not.toEqual([]);
});

test('no test has the tag of a guarantee that does not exist', () => {
  const unknown = String.raw`(?!(?:${guarantees.map(({ number }) => number).join('|')})\b)\d+`;
  expect(filesTesting(unknown, repository)).toEqual([]);
});

test.each([
  ['a.test.ts', 'test(', 'guarantee 6', true],
  ['a.test.ts', '  ', 'guarantees 4, 6 and 7', true],
  ['a.test.ts', 'test(', 'guarantees 4 and 6', true],
  ['a.test.ts', 'test(', 'guarantees 16 and 61', false],
  ['a.test.ts', '  // test(', 'guarantee 6', false],
  ['helpers.ts', 'test(', 'guarantee 6', false],
])('in %s, a title after %j with the tag %j counts for the sixth guarantee: %s', (path, start, tag, counts) => {
  expect(filesTesting('6', [[path, `${start}'a lease ends (${tag})', () => {});`]])).toEqual(counts ? [path] : []);
});
