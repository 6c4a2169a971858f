import { formatEntry, type NodeId, type ProposeResult, type RaftStatus } from '@lockd/raft';
import { describe, expect, test } from 'vitest';
import type { Cluster } from '../../src/cluster/admin-operation.ts';
import { FinishUpgrade } from '../../src/cluster/finish-upgrade.ts';
import { LevelKeeper } from '../../src/cluster/level-keeper.ts';
import { BASE_LEVEL, LAST_RELEASE_LEVEL, LATEST_LEVEL } from '../../src/lock-table/commands/levels.ts';
import type { NodeVersion } from '../../src/peers/node-version.ts';
import { silentLogger } from '../../src/support/log.ts';
import { TableFixture } from '../lock-table/table-fixture.ts';
import { FakeClock } from '../support/fake-clock.ts';

const DAY_MS = 24 * 3600 * 1000;
const UNRELEASED_LEVEL = LAST_RELEASE_LEVEL + 1;

interface Setup {
  readonly level: number;
  readonly supports?: number;
  readonly isUsed?: boolean;
  readonly voters?: readonly string[];
  /** Overrides the version of the other members. Null if they are disconnected. */
  readonly others?: (Partial<NodeVersion> & { readonly laterMs?: number }) | null;
}

/** The leader n1, which has just been upgraded. */
function leaderOf({ level, supports = LATEST_LEVEL, isUsed = true, voters = ['n1', 'n2'], others = {} }: Setup) {
  const clock = new FakeClock();
  const own = { software: 'test', level: supports, sinceMs: clock.wallMs(), isEmbedded: false };
  const fixture = new TableFixture(undefined, level);
  if (isUsed) fixture.open('a');
  const { table } = fixture;
  const configuration = { voters, outgoing: [], learners: [], learnersNext: [] };
  const proposed: number[] = [];
  const raft = { term: 1 };
  const driver = {
    status: () => ({ role: 'leader', isReady: true, term: raft.term, configuration }) as unknown as RaftStatus,
    propose: (entry: Uint8Array) => {
      proposed.push(entry[1] as number);
      expect(entry).toEqual(formatEntry(entry[1] as number));
      return { type: 'accepted' } as ProposeResult;
    },
    isConfigurationConfirmed: () => voters.includes('n1'),
    // The storage is busy with an earlier write, and so knows of no proposal.
    formatInUse: () => level,
  };
  const peers = { version: others && { ...own, sinceMs: own.sinceMs + (others.laterMs ?? 0), ...others } };
  const levels = new LevelKeeper({
    ...{ self: 'n1' as NodeId, own, clock, log: silentLogger, table, driver },
    transport: { versionOf: () => peers.version ?? undefined },
  });
  /** Returns all levels that were proposed by the end of that time. */
  const after = (ms: number): number[] => {
    clock.advance(ms);
    levels.tick();
    return [...proposed];
  };
  return {
    own,
    raft,
    peers,
    table,
    levels,
    after,
    command: new FinishUpgrade({ driver, levels } as unknown as Cluster),
  };
}

test.each([1, 2])('a used cluster of level %i rises to the base level at once, even without a member', (level) => {
  const { levels, after } = leaderOf({ level, others: null });
  expect(levels.isBelowBase).toBe(true);
  expect([after(0), levels.isBelowBase]).toEqual([[BASE_LEVEL], false]);
});

test('a leader proposes a level once in each term', () => {
  const { raft, after } = leaderOf({ level: 1, others: null });
  expect([after(0), after(0)]).toEqual([[BASE_LEVEL], [BASE_LEVEL]]);
  raft.term++;
  expect(after(1000)).toEqual([BASE_LEVEL, BASE_LEVEL]);
});

describe('a new cluster', () => {
  test.each([BASE_LEVEL, LATEST_LEVEL])('starts at level %i if that is the highest of a member', (level) => {
    expect(leaderOf({ level: 1, isUsed: false, others: { level } }).after(0)).toEqual([level]);
  });

  test('waits for a missing member, which may support only a lower level', () => {
    const { own, peers, after } = leaderOf({ level: 1, isUsed: false, others: null });
    expect([after(0), after(1999)]).toEqual([[], []]);
    peers.version = { ...own, level: BASE_LEVEL };
    expect(after(0)).toEqual([BASE_LEVEL]);
  });

  test('starts at the latest level if a member stays away for two seconds', () => {
    const { after } = leaderOf({ level: 1, isUsed: false, others: null });
    expect([after(0), after(2000)]).toEqual([[], [LATEST_LEVEL]]);
  });
});

describe('an upgraded cluster', () => {
  test.each([true, false])('rises at once to the level of the last release (embedded: %s)', (isEmbedded) => {
    for (const supports of [LAST_RELEASE_LEVEL, UNRELEASED_LEVEL])
      expect(leaderOf({ level: BASE_LEVEL, supports, others: { isEmbedded } }).after(0)).toEqual([LAST_RELEASE_LEVEL]);
  });

  test.each([{ level: BASE_LEVEL }, null])('does not rise beside the member %j', (others) => {
    expect(leaderOf({ level: BASE_LEVEL, others }).after(2 * DAY_MS)).toEqual([]);
  });

  test('rises above the last release a day after its last member was upgraded, unless that is embedded', () => {
    const after = (ms: number, isEmbedded = false): number[] =>
      leaderOf({ level: LAST_RELEASE_LEVEL, supports: UNRELEASED_LEVEL, others: { laterMs: 1000, isEmbedded } }).after(
        ms,
      );
    expect([after(DAY_MS + 999), after(DAY_MS + 1000), after(2 * DAY_MS, true)]).toEqual([[], [UNRELEASED_LEVEL], []]);
  });

  test.each([
    [{ level: BASE_LEVEL }, 'not-upgraded'],
    [null, 'not-connected'],
    [{}, 'change-pending'],
  ])('whose leader has removed itself does not rise beside the members %j, because of %s', (others, reason) => {
    const { command, after } = leaderOf({ level: BASE_LEVEL, voters: ['n2', 'n3'], others });
    expect(command.step()).toMatchObject({ ok: false, reason, level: BASE_LEVEL });
    expect(after(DAY_MS)).toEqual([]);
  });

  test('proposes the level once while that entry is uncommitted, and finish-upgrade waits for it', () => {
    const { table, command, after } = leaderOf({ level: BASE_LEVEL });
    after(0);
    expect([command.step(), after(1000)]).toEqual([undefined, [LATEST_LEVEL]]);
    table.raiseLevel(LATEST_LEVEL, table.index + 1, 1);
    expect(command.step()).toEqual({ ok: true, level: LATEST_LEVEL });
  });

  test('has nothing to finish at the latest level, even while a member is disconnected', () => {
    const { command } = leaderOf({ level: LATEST_LEVEL, others: null });
    expect(command.step()).toEqual({ ok: true, level: LATEST_LEVEL, already: true });
  });
});
