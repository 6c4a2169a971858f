import { expect, test } from 'vitest';
import { firstIndex, indexAtStart, type KnownIndexes } from '../../src/backup/first-index.ts';

const TODAY_MS = 1_800_000_000_000;
/** The margin that is added to `--above`, for entries that clients may have seen after the last known fencing token. */
const MARGIN = 1_000_000;
const known: KnownIndexes = { wallMs: TODAY_MS, sourceIndex: 5000, writtenMs: undefined, above: undefined };

test('a cluster recovered from a backup starts its log at the Unix time in microseconds, unless --above demands a higher index', () => {
  expect(firstIndex(known)).toEqual({ index: TODAY_MS * 1000 });
  expect(firstIndex({ ...known, above: 5000 })).toEqual({ index: TODAY_MS * 1000 });
  const above = TODAY_MS * 1000 + 5;
  expect(firstIndex({ ...known, above })).toEqual({ index: above + MARGIN });
});

test('two recoveries from one backup, a millisecond apart, begin at different log indexes', () => {
  const [first, second] = [TODAY_MS, TODAY_MS + 1].map((wallMs) => firstIndex({ ...known, wallMs }));
  expect(second).not.toEqual(first);
});

test.each([
  ['in 1970', { wallMs: 5000 }, 'in the year 1970'],
  ['in 2100', { wallMs: 4_102_444_800_001 }, 'in the year 2100'],
  ['earlier than the backup', { writtenMs: TODAY_MS + 3_600_000 }, 'newer than the current time'],
  ['behind the fencing tokens in the backup', { sourceIndex: TODAY_MS * 1000 }, 'Pass --above N'],
] as const)(
  'recovery from a backup refuses to derive the first log index from a wrong clock (one that is %s)',
  (_, wrong, problem) => {
    expect(firstIndex({ ...known, ...wrong })).toEqual({ problem: expect.stringContaining(problem) });
  },
);

test('`lockd recover --above` chooses the first log index if the clock, in microseconds, is below the backup’s last index', () => {
  const sourceIndex = TODAY_MS * 1000 + 10;
  expect(firstIndex({ ...known, sourceIndex, above: sourceIndex + 10 })).toEqual({ index: sourceIndex + 10 + MARGIN });
  expect(firstIndex({ ...known, sourceIndex, above: sourceIndex - MARGIN })).toEqual({ problem: expect.any(String) });
  expect(firstIndex({ ...known, above: Number.MAX_SAFE_INTEGER })).toEqual({ problem: expect.any(String) });
});

test.each([
  ['is right', TODAY_MS, TODAY_MS * 1000 - 1, TODAY_MS * 1000],
  ['is behind the log', TODAY_MS, TODAY_MS * 1000, undefined],
  ['is in 1970', 5000, TODAY_MS * 1000, undefined],
  ['is in 2090', Date.UTC(2090, 0), TODAY_MS * 1000, undefined],
  ['is right, and the log began at 1', TODAY_MS, 5000, undefined],
])('the index of an only member at its start, if the clock %s', (_, wallMs, lastIndex, expected) => {
  expect(indexAtStart(wallMs, lastIndex)).toBe(expected);
});
