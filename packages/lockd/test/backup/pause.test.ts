import { expect, test } from 'vitest';
import { pauseAfter, pauseAssumptions, pauseCoverage } from '../../src/backup/pause.ts';
import { recoveredState } from '../../src/backup/recovered-state.ts';
import { OP } from '../../src/lock-table/commands/definitions.ts';
import type { LockTable } from '../../src/lock-table/lock-table.ts';
import { TableFixture } from '../lock-table/table-fixture.ts';

const MINUTE = 60_000;

function tableWith(level: number, ttlMs: number, session: 'open' | 'closed'): LockTable {
  const fixture = new TableFixture(undefined, level);
  fixture.apply([OP.open, 'nonce', ttlMs, 0, 0, []]);
  if (session === 'closed') fixture.apply([OP.close, fixture.index, 1, 1, 0]);
  return fixture.table;
}

test.each([
  [3, 15_000, 'open', MINUTE],
  [3, 6 * MINUTE, 'closed', 7 * MINUTE],
  [3, 60 * MINUTE, 'closed', 10 * MINUTE],
  [3, 60 * MINUTE, 'open', 70 * MINUTE],
  [2, 6 * MINUTE, 'closed', MINUTE],
  [2, 60 * MINUTE, 'open', 70 * MINUTE],
] as const)(
  'the pause before a recovered cluster grants locks depends on the old sessions’ TTL (feature level %i, TTL %i ms, session %s, pause %i ms)',
  (level, ttlMs, session, pauseMs) => {
    expect(pauseAfter(tableWith(level, ttlMs, session))).toBe(pauseMs);
  },
);

test.each([
  [2, 2, 'open'],
  [2, 3, 'closed'],
  [3, 3, 'closed'],
] as const)(
  'a recovered cluster pauses for the longest TTL of old sessions, also across an upgrade (opened at feature level %i; at level %i they are %s)',
  (first, level, state) => {
    const fixture = new TableFixture(undefined, first);
    const sessions = [15_000, 6 * MINUTE, 30_000].map((ttlMs) => {
      fixture.apply([OP.open, `nonce ${ttlMs}`, ttlMs, 0, 0, []]);
      return fixture.index;
    });
    fixture.table.raiseLevel(level, fixture.index, fixture.term);
    if (state === 'closed') for (const session of sessions) fixture.apply([OP.close, session, 1, 1, 0]);
    expect(pauseAfter(fixture.table)).toBe(7 * MINUTE);
  },
);

test('a second recovery from backup delays new locks as long as the first, because the longest session TTL is preserved', () => {
  expect(pauseAfter(recoveredState(tableWith(3, 6 * MINUTE, 'open'), 100, 2))).toBe(7 * MINUTE);
});

test('`lockd recover` suggests a longer --pause only if a session of the lost cluster could outlast the pause', () => {
  const linesFor = (table: LockTable, pauseMs = pauseAfter(table)) => pauseAssumptions(pauseCoverage(table, pauseMs));
  expect(linesFor(tableWith(3, 100_001, 'closed'))).toEqual([expect.stringContaining('TTL above 100 s')]);
  expect(linesFor(tableWith(3, 60 * MINUTE, 'closed'))).toEqual([
    expect.stringContaining('TTL above 514 s'),
    expect.stringMatching(/TTL of 60 min.*--pause 4200s/),
  ]);
  expect(linesFor(tableWith(2, 15_000, 'open'), 0)).toEqual([
    expect.stringContaining('have expired'),
    expect.stringContaining('--pause 18s'),
  ]);
});
