import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { publicSurface } from './documentation/surface.ts';

// This is no snapshot, because `vitest --update` would drop a missing name without a word.
const promised = new Set(
  readFileSync(new URL('public-surface.txt', import.meta.url), 'utf8')
    .trim()
    .split(/\r?\n/),
);
const current = publicSurface();

test('no public name has disappeared', () => {
  expect([...promised.difference(current)], 'only a major release may remove these names').toEqual([]);
});

test('each public name is on the list', () => {
  expect([...current.difference(promised)], 'add these lines to test/public-surface.txt').toEqual([]);
});
