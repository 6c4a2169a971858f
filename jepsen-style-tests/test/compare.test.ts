import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import type { Outcome } from '../src/compare/outcome.ts';
import { REGRESSIONS } from '../src/compare/planted.ts';
import { ROWS } from '../src/compare/rows.ts';
import { judge, type Run } from '../src/compare/verdict.ts';
import { applyEdits } from '../src/sim/planted/edit.ts';

const HARMLESS: Outcome = {
  locks: 0,
  quorums: 0,
  pauseMs: 500,
  firstLockMs: 100,
  deadHolderMs: 15_000,
  contendedMs: 10,
};

/** A version whose first seeds have these outcomes, and whose others are harmless. */
const version =
  (...first: Partial<Outcome>[]): Run =>
  async (nth) => ({ ...HARMLESS, ...first[nth] });

describe('the comparison of two versions', () => {
  test.for([
    { outcome: { pauseMs: 2000 }, seeds: 1, worse: [] },
    { outcome: { pauseMs: 2001 }, seeds: 10, worse: ['pauseMs'] },
    { outcome: { locks: 1 }, seeds: 10, worse: ['locks'] },
    { outcome: { quorums: 1 }, seeds: 10, worse: ['quorums'] },
    { outcome: { firstLockMs: 1200, deadHolderMs: 20_000, contendedMs: 25 }, seeds: 1, worse: [] },
    { outcome: { firstLockMs: 1201 }, seeds: 10, worse: ['firstLockMs'] },
    { outcome: { deadHolderMs: 20_001 }, seeds: 10, worse: ['deadHolderMs'] },
  ])('judges $outcome with $seeds seeds as worse in $worse', async ({ outcome, seeds, worse }) => {
    expect(await judge(version(), version(outcome), 10, false)).toMatchObject({ seeds, worse });
  });

  test('fails a pause that grows from 0 to 0.8 s only in a healthy row', async () => {
    const [before, after] = [version({ pauseMs: 0 }), version({ pauseMs: 800 })];
    expect((await judge(before, after, 1, true)).worse).toEqual(['pauseMs']);
    expect((await judge(before, after, 1, false)).worse).toEqual([]);
  });

  test('judges the contended call by the median of the seeds', async () => {
    const slow = { contendedMs: 26 };
    expect((await judge(version(), version(slow), 3, false)).worse).toEqual([]);
    expect((await judge(version(), version(slow, slow), 3, false)).worse).toEqual(['contendedMs']);
  });

  test('passes a row whose harm the release has with another seed', async () => {
    const harm = { locks: 3, quorums: 1, pauseMs: 9000 };
    expect((await judge(version({}, harm), version(harm), 10, false)).worse).toEqual([]);
  });

  test('fails a row that is better only with the first seed', async () => {
    expect((await judge(version({ locks: 1 }), version({}, { locks: 1 }, { locks: 1 }), 10, false)).worse).toEqual([
      'locks',
    ]);
  });

  test.for(REGRESSIONS)('can still plant $name, and has its row', ({ edit, row }) => {
    const source = readFileSync(new URL(`../../packages/${edit.module}.ts`, import.meta.url), 'utf8');
    expect(applyEdits(source, [edit])).not.toBe(source);
    expect(ROWS.has(row)).toBe(true);
  });
});
