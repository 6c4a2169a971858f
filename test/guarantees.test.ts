/** A test that would fail if a guarantee were false ends its title with that guarantee's tag. */
import { expect, test } from 'vitest';
import { filesTesting } from '../scripts/lib/guarantees.mjs';
import { readRepository } from './architecture/repository.ts';
import { full } from './setup/selection.ts';

const repository = readRepository();
const page = repository.get('docs/reference/guarantees.md') ?? '';
const guarantees = [...page.matchAll(/^## (\d+)\. (.*)$/gm)].map(([, number = '', heading]) => ({ number, heading }));

test('docs/reference/guarantees.md numbers nine guarantees', () => {
  expect(guarantees.map(({ number }) => Number(number))).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

/** The files of which every commit runs every test. */
const alwaysRun = [...repository].filter(
  ([path, text]) => !full.includes(path) && !/tags:.*'full'|FULL_TESTS|firstUnlessFull/.test(text),
);

test.each(guarantees)('every commit runs a test of guarantee $number: $heading', ({ number }) => {
  expect(filesTesting(number, alwaysRun)).not.toEqual([]);
});

test.each([
  ['the data of releases', 'packages/lockd/test/cluster/stored-data.test.ts'],
  ['an upgrade of nodes', 'jepsen-style-tests/test/acceptance/upgrade.slow.test.ts'],
  ['an upgrade of embedded instances', 'packages/lockd/test/embed/deploy.slow.test.ts'],
  ["the README's first program", 'jepsen-style-tests/test/acceptance/readme.slow.test.ts'],
  ["the README's program for three machines", 'test/distribution/three-machines.test.mjs'],
  ['an install from the archive', 'test/distribution/installs.test.mjs'],
])('every commit runs the file that checks %s', (_, path) => {
  expect(repository.has(path)).toBe(true);
  expect(full).not.toContain(path);
});

const argument = repository.get('docs/internals/safety.md') ?? '';

test('the safety argument has a section for each guarantee', () => {
  const sections = argument.split('\n');
  expect(guarantees.filter(({ number, heading }) => !sections.includes(`## ${number}. ${heading}`))).toEqual([]);
});

test('each assumption of the safety argument names existing code, and a test that every commit runs', () => {
  const pathOf = (name: string): string => (repository.has(name) ? name : `packages/${name}`);
  const has = (name: string, text: string): boolean => repository.get(pathOf(name))?.includes(text) === true;
  const isTrue = (row: string): boolean => {
    const cells = / \| `(.+?)` in `(.+?)` \| "(.+)" in `(.+?)` \|$/.exec(row);
    const [, code = '', source = '', title = '', check = ''] = cells ?? [];
    return has(source, code) && has(check, title) && !full.includes(pathOf(check));
  };
  const rows = argument.split('\n').filter((line) => /^\| (?!Assumption \||---)/.test(line));
  expect(rows.length).toBeGreaterThan(guarantees.length);
  expect(rows.filter((row) => !isTrue(row))).toEqual([]);
});

test('the list `full` names only files that exist', () => {
  expect(full.filter((path) => !repository.has(path))).toEqual([]);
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
