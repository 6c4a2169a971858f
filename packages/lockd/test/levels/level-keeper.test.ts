import type { NodeId, ProposeResult, RaftStatus } from '@lockd/raft';
import { expect, test } from 'vitest';
import { LevelKeeper } from '../../src/levels/level-keeper.ts';
import { FIRST_INDEX_MIN, LATEST_LEVEL } from '../../src/lock-table/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import { silentLogger } from '../../src/log.ts';
import { Bench } from '../lock-table/bench-client.ts';
import { FakeClock } from '../support/fake-clock.ts';

const DAY_MS = 24 * 3600 * 1000;

/** Returns whether the level rises so long after the start of the only member. */
function risesAfter(ms: number, appliedIndex: number, table = new LockTable(), level = LATEST_LEVEL): boolean {
  const clock = new FakeClock();
  let isRaised = false;
  const keeper = new LevelKeeper({
    self: 'n1' as NodeId,
    own: { software: '0.2.0', level, sinceMs: clock.wallMs(), isEmbedded: false },
    clock,
    log: silentLogger,
    table,
    firstIndexMin: FIRST_INDEX_MIN,
    driver: {
      status: () =>
        ({
          ...{ role: 'leader', isReady: true, appliedIndex },
          configuration: { voters: ['n1'], outgoing: [], learners: [], learnersNext: [] },
        }) as unknown as RaftStatus,
      propose: () => {
        isRaised = true;
        return { type: 'accepted' } as ProposeResult;
      },
      isConfigurationConfirmed: () => true,
      formatInUse: () => 1,
    },
    transport: { versionOf: () => undefined },
  });
  clock.advance(ms);
  keeper.look();
  return isRaised;
}

test('a cluster of the first release can go back for a day, also if nobody has used it yet', () => {
  expect(risesAfter(DAY_MS - 1, 11)).toBe(false);
  expect(risesAfter(DAY_MS, 11)).toBe(true);
});

test('a new cluster has the latest level when its last founder comes, also if it was used before', () => {
  const bench = new Bench(undefined, 1);
  bench.open('a');
  expect(bench.table.isUntouched).toBe(false);
  expect(risesAfter(0, FIRST_INDEX_MIN, bench.table)).toBe(true);
});

test('a cluster that is not new waits a day for the next level, whoever founded it', () => {
  const table = new LockTable();
  table.raiseLevel(LATEST_LEVEL, FIRST_INDEX_MIN, 1);
  expect(risesAfter(DAY_MS - 1, FIRST_INDEX_MIN, table, LATEST_LEVEL + 1)).toBe(false);
  expect(risesAfter(DAY_MS, FIRST_INDEX_MIN, table, LATEST_LEVEL + 1)).toBe(true);
});
