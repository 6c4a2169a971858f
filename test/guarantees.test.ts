/** A test that would fail if a guarantee were false ends its title with that guarantee's tag. */
import { expect, test } from 'vitest';
import { filesTesting, sectionsOf } from '../scripts/lib/guarantees.ts';
import { readRepository } from './architecture/repository.ts';
import { type Outline, outlineOf } from './architecture/source-file.ts';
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

interface Assumption {
  readonly assumption: string;
  readonly code: readonly [name: string, path: string];
  readonly test: readonly [partOfTitle: string, path: string];
}

/** What each part of the argument assumes of the code, by the heading of that part. */
const assumptions = JSON.parse(repository.get('test/assumptions.json') ?? '') as Record<string, readonly Assumption[]>;

test('the assumptions belong to headings of the safety argument, and each guarantee has some', () => {
  const headings = sectionsOf(argument).flatMap((section) => section.headings);
  expect(Object.keys(assumptions)).toEqual(headings.filter((heading) => heading in assumptions));
  expect(guarantees.filter(({ number, heading }) => !assumptions[`${number}. ${heading}`]?.length)).toEqual([]);
});

const outlines = new Map<string, Outline>();

function outline(path: string): Outline {
  const found = outlines.get(path) ?? outlineOf(path, repository.get(path) ?? '');
  outlines.set(path, found);
  return found;
}

test.each(Object.entries(assumptions))(
  'each assumption of "%s" names a declaration, and one test that every commit runs',
  (_, rows) => {
    const problems: string[] = [];
    for (const row of rows) {
      const [name, source] = row.code;
      const [title, check] = row.test;
      const matches = outline(check).titles.filter((whole) => whole.includes(title)).length;
      if (!outline(source).declarations.includes(name)) problems.push(`${source} does not declare ${name}`);
      if (matches !== 1) problems.push(`${matches} titles in ${check} contain "${title}"`);
      if (full.includes(check)) problems.push(`only a full run has ${check}`);
    }
    expect(problems).toEqual([]);
  },
);

test.each([
  ["const A: B = 1; function f() { const local = g(); } test('one', () => {});", ['A', 'f'], ['one']],
  ["class C { #m() {} } test.each([['one', 'two']])('%s', () => {});", ['C', '#m'], ['one']],
  ["// function f() {} test('one', () => {});", [], []],
  ["describe('all', { tags: 'full' }, () => test('one', () => {})); test.skip('two', () => {});", [], []],
])('in %j, an assumption can name the declarations %j and the titles %j', (text, declarations, titles) => {
  expect(outlineOf('a.ts', text)).toEqual({ declarations, titles });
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
