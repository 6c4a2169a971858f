import { describe, expect, test } from 'vitest';
import { ACCEPTED, reasonToAccept } from '../src/compare/accepted.ts';
import { ROWS } from '../src/compare/rows.ts';
import { judge, type Outcome, type Run } from '../src/compare/verdict.ts';

/** A version whose first seeds have these outcomes, and whose others are harmless. */
const version =
  (...first: Partial<Outcome>[]): Run =>
  async (nth) => ({ locks: 0, quorums: 0, pauseMs: 500, ...first[nth] });

describe('the comparison of two versions', () => {
  test.for([
    { outcome: { pauseMs: 2000 }, seeds: 1, worse: [] },
    { outcome: { pauseMs: 2001 }, seeds: 10, worse: ['pauseMs'] },
    { outcome: { locks: 1 }, seeds: 10, worse: ['locks'] },
    { outcome: { quorums: 1 }, seeds: 10, worse: ['quorums'] },
  ])('judges $outcome with $seeds seeds as worse in $worse', async ({ outcome, seeds, worse }) => {
    expect(await judge(version(), version(outcome), 10)).toMatchObject({ seeds, worse });
  });

  test('passes a row whose harm the release has with another seed', async () => {
    const harm = { locks: 3, quorums: 1, pauseMs: 9000 };
    expect((await judge(version({}, harm), version(harm), 10)).worse).toEqual([]);
  });

  test('fails a row that is better only with the first seed', async () => {
    expect((await judge(version({ locks: 1 }), version({}, { locks: 1 }, { locks: 1 }), 10)).worse).toEqual(['locks']);
  });

  test('accepts a row only against the listed release, and in the listed measures', () => {
    const row = 'busy leader, follower crashes, 5';
    expect(reasonToAccept('0.8.0', row, ['pauseMs'])).toBeDefined();
    expect(reasonToAccept('0.8.0', row, ['locks', 'pauseMs'])).toBeUndefined();
    expect(reasonToAccept('0.9.0', row, ['pauseMs'])).toBeUndefined();
  });

  test('accepts only rows that exist', () => {
    expect(ACCEPTED.flatMap(({ rows }) => rows).filter((row) => !ROWS.has(row))).toEqual([]);
  });
});
