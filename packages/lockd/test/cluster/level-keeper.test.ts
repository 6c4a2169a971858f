import { isDeepStrictEqual } from 'node:util';
import { formatEntry, type NodeId, type ProposeResult, type RaftStatus } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import type { Cluster } from '../../src/cluster/admin-operation.ts';
import { FinishUpgrade } from '../../src/cluster/finish-upgrade.ts';
import { LevelKeeper } from '../../src/cluster/level-keeper.ts';
import { FIRST_INDEX_MIN, LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import { LockTable } from '../../src/lock-table/lock-table.ts';
import type { NodeVersion } from '../../src/peers/node-version.ts';
import { silentLogger } from '../../src/support/log.ts';
import { TableFixture } from '../lock-table/table-fixture.ts';
import { FakeClock } from '../support/fake-clock.ts';

const DAY_MS = 24 * 3600 * 1000;

/**
 * Returns the cluster level that the leader n1 proposes `ms` after its start, if any. `other` overrides the version of
 * a second member.
 */
function raisedLevelAfter(
  ms: number,
  appliedIndex: number,
  table = new LockTable(),
  level = LATEST_LEVEL,
  other: Partial<NodeVersion> & { readonly laterMs?: number } = {},
): number | undefined {
  const clock = new FakeClock();
  const own = { software: 'test', level, sinceMs: clock.wallMs(), isEmbedded: false };
  let proposed: Uint8Array | undefined;
  const keeper = new LevelKeeper({
    self: 'n1' as NodeId,
    own,
    clock,
    log: silentLogger,
    table,
    firstIndexMin: FIRST_INDEX_MIN,
    driver: {
      status: () =>
        ({
          ...{ role: 'leader', isReady: true, appliedIndex },
          configuration: { voters: ['n1'], outgoing: [], learners: ['n2'], learnersNext: [] },
        }) as unknown as RaftStatus,
      propose: (entry) => {
        proposed = entry;
        return { type: 'accepted' } as ProposeResult;
      },
      isConfigurationConfirmed: () => true,
      formatInUse: () => 1,
    },
    transport: { versionOf: () => ({ ...own, sinceMs: own.sinceMs + (other.laterMs ?? 0), ...other }) },
  });
  clock.advance(ms);
  keeper.tick();
  const levels = Array.from({ length: level }, (_, position) => position + 2);
  return levels.find((each) => isDeepStrictEqual(formatEntry(each), proposed));
}

const risesAfter = (...given: Parameters<typeof raisedLevelAfter>): boolean => raisedLevelAfter(...given) !== undefined;

test('the feature level of a cluster whose log began at entry 1 is raised only a day after the upgrade, even if the cluster is unused', () => {
  expect(risesAfter(DAY_MS - 1, 11)).toBe(false);
  expect(risesAfter(DAY_MS, 11)).toBe(true);
});

test('a new cluster is raised to the latest feature level once all initial members are connected, even if clients already use it', () => {
  const fixture = new TableFixture(undefined, 1);
  fixture.open('a');
  expect(fixture.table.isUntouched).toBe(false);
  expect(risesAfter(0, FIRST_INDEX_MIN, fixture.table)).toBe(true);
});

test('an existing cluster waits a day after an upgrade before it raises its feature level', () => {
  const table = new LockTable();
  table.raiseLevel(LATEST_LEVEL, FIRST_INDEX_MIN, 1);
  expect(risesAfter(DAY_MS - 1, FIRST_INDEX_MIN, table, LATEST_LEVEL + 1)).toBe(false);
  expect(risesAfter(DAY_MS, FIRST_INDEX_MIN, table, LATEST_LEVEL + 1)).toBe(true);
});

test("the one-day wait before the cluster's feature level is raised starts when the last member was upgraded", () => {
  expect(risesAfter(DAY_MS + 999, 11, undefined, undefined, { laterMs: 1000 })).toBe(false);
  expect(risesAfter(DAY_MS + 1000, 11, undefined, undefined, { laterMs: 1000 })).toBe(true);
});

test("the cluster's feature level rises only to the highest level that every member supports", () => {
  expect(raisedLevelAfter(DAY_MS, 11, undefined, 3, { level: 2 })).toBe(2);
  expect(raisedLevelAfter(DAY_MS, 11, undefined, 2, { level: 3 })).toBe(2);
});

test("the cluster's feature level is not raised automatically while any member is embedded or not upgraded", () => {
  expect(risesAfter(2 * DAY_MS, 11, undefined, undefined, { isEmbedded: true })).toBe(false);
  expect(risesAfter(2 * DAY_MS, 11, undefined, undefined, { level: 1 })).toBe(false);
});

test.each([
  ['until its last member connects', 10, true],
  ['for two seconds if a member is missing', 2000, false],
])(
  'while a new cluster raises its feature level, client commands are delayed for a limited time (%s)',
  (_, ms, connects) => {
    const clock = new FakeClock();
    const own = { software: 'test', level: LATEST_LEVEL, sinceMs: clock.wallMs(), isEmbedded: false };
    const configuration = { voters: ['n1', 'n2'], outgoing: [], learners: [], learnersNext: [] };
    const status = { role: 'leader', isReady: true, appliedIndex: FIRST_INDEX_MIN, lastIndex: FIRST_INDEX_MIN };
    let [format, isConnected] = [1, false];
    const keeper = new LevelKeeper({
      self: 'n1' as NodeId,
      own,
      clock,
      log: silentLogger,
      table: new LockTable(),
      firstIndexMin: FIRST_INDEX_MIN,
      driver: {
        status: () => ({ ...status, configuration }) as unknown as RaftStatus,
        propose: () => {
          format = LATEST_LEVEL;
          return { type: 'accepted' } as ProposeResult;
        },
        isConfigurationConfirmed: () => true,
        formatInUse: () => format,
      },
      transport: { versionOf: () => (isConnected ? own : undefined) },
    });
    keeper.tick();
    clock.advance(ms - 1);
    expect(keeper.isAboutToRaise()).toBe(true);
    clock.advance(1);
    isConnected = connects;
    keeper.tick();
    expect([keeper.isAboutToRaise(), format]).toEqual([false, connects ? LATEST_LEVEL : 1]);
  },
);

describe('a leader that supports level 3, a day after the upgrade', () => {
  /** `othersLevel` is undefined if the other members are disconnected. */
  function leaderOf(voters: string[], level: number, othersLevel: number | undefined) {
    const clock = new FakeClock();
    const own = { software: 'test', level: 3, sinceMs: clock.wallMs() - DAY_MS, isEmbedded: false };
    const table = new LockTable();
    if (level > 1) table.raiseLevel(level, FIRST_INDEX_MIN, 1);
    const configuration = { voters, outgoing: [], learners: [], learnersNext: [] };
    const status = { role: 'leader', isReady: true, appliedIndex: FIRST_INDEX_MIN, configuration };
    const proposed: number[] = [];
    const driver = {
      status: () => status as unknown as RaftStatus,
      propose: (entry: Uint8Array) => {
        proposed.push(isDeepStrictEqual(entry, formatEntry(2)) ? 2 : 3);
        return { type: 'accepted' } as ProposeResult;
      },
      isConfigurationConfirmed: () => voters.includes('n1'),
      formatInUse: () => Math.max(level, ...proposed),
    };
    const other = othersLevel === undefined ? undefined : { ...own, software: 'test', level: othersLevel };
    const levels = new LevelKeeper({
      ...{ self: 'n1' as NodeId, own, clock, log: silentLogger, table, firstIndexMin: FIRST_INDEX_MIN, driver },
      transport: { versionOf: () => other },
    });
    return { clock, table, levels, proposed, command: new FinishUpgrade({ driver, levels } as unknown as Cluster) };
  }

  describe.each([
    ['support only the current level 1', 1, 1, 'not-upgraded'],
    ['support only the current level 2', 2, 2, 'not-upgraded'],
    ['are disconnected', 1, undefined, 'not-connected'],
    ['support a higher level', 2, 3, 'change-pending'],
  ])('has removed itself, and the members %s', (_, level, othersLevel, reason) => {
    test('it proposes no level', () => {
      const { levels, proposed } = leaderOf(['n2', 'n3'], level, othersLevel);
      levels.tick();
      expect(proposed).toEqual([]);
    });

    test(`finish-upgrade is refused as ${reason}`, () => {
      const { command, proposed } = leaderOf(['n2', 'n3'], level, othersLevel);
      expect(command.step()).toMatchObject({ ok: false, reason, level });
      expect(proposed).toEqual([]);
    });
  });

  test('proposes level 2 once while that entry is uncommitted, and finish-upgrade waits for it', () => {
    const { clock, table, levels, command, proposed } = leaderOf(['n1', 'n2'], 1, 2);
    levels.tick();
    clock.advance(1000);
    levels.tick();
    expect(command.step()).toBeUndefined();
    expect(proposed).toEqual([2]);
    table.raiseLevel(2, FIRST_INDEX_MIN, 1);
    expect(command.step()).toEqual({ ok: true, level: 2 });
  });

  test('finish-upgrade has nothing to do at level 3, even while a member is disconnected', () => {
    expect(leaderOf(['n1', 'n2'], 3, undefined).command.step()).toEqual({ ok: true, level: 3, already: true });
  });
});
