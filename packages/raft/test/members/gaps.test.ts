import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../src/core/ids.ts';
import { NO_MEMBERS } from '../../src/core/membership.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { bootstrapState } from '../../src/members/founding.ts';
import { Gaps } from '../../src/members/gaps.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import { SimulatedDisk } from '../../src/testing/simulated-disk.ts';
import { Cluster } from '../node/cluster.ts';
import { propose } from '../node/harness.ts';

const ABOVE = 1000;

/** An only voter with the command `a`, stopped, and a copy of its disk. */
async function copied(options: Partial<DriverOptions> = {}) {
  const cluster = new Cluster({
    initialCluster: [nodeId('n1')],
    indexAfterCopy: (lastIndex) => ({ index: lastIndex + ABOVE }),
    ...options,
  });
  await cluster.start('n1');
  propose(await cluster.leader(), 'a');
  await cluster.clock.advance(100);
  cluster.end('n1', 'kill');
  const disk = new SimulatedDisk({ clock: cluster.clock, random: () => 0, identity: 'copy', syncDelayMs: () => 3 });
  disk.copyFrom(cluster.members.get('n1')!.disk);
  return { cluster, useCopy: () => cluster.members.set('n1', { disk, node: undefined }) };
}

async function expectRaised(cluster: Cluster) {
  const leader = await cluster.leader();
  propose(leader, 'b');
  await cluster.clock.advance(100);
  expect(leader.machine.texts).toEqual(['a', 'b']);
  expect(leader.machine.commands.map(({ index }) => index > ABOVE)).toEqual([false, true]);
  return leader;
}

test('a gap has the indexes between its two entries', () => {
  const gaps = new Gaps().with([3, 6]).with([6, 8]);
  expect([2, 3, 4, 5, 6, 7, 8, 9].filter((index) => gaps.includes(index))).toEqual([4, 5, 7]);
  expect(gaps.size).toBe(3);
});

test('an only voter on a copy keeps its state, and skips indexes only once', async () => {
  const { cluster, useCopy } = await copied();
  useCopy();
  await cluster.start('n1');
  const { list } = (await expectRaised(cluster)).driver.gaps();
  cluster.end('n1', 'losePower');
  await cluster.start('n1');
  const leader = await cluster.leader();
  expect([list.length, leader.driver.gaps().list, leader.machine.texts]).toEqual([1, list, ['a', 'b']]);
});

test('an only voter on its own disk skips nothing', async () => {
  const { cluster } = await copied();
  await cluster.start('n1');
  expect((await cluster.leader()).driver.gaps().list).toEqual([]);
});

test.each(['kill', 'losePower'] as const)('the index is raised whenever the start is cut short (%s)', async (how) => {
  for (let ms = 0; ms < 60; ms += 2) {
    const { cluster, useCopy } = await copied();
    useCopy();
    await cluster.start('n1');
    await cluster.clock.advance(ms);
    cluster.end('n1', how);
    await cluster.start('n1');
    await expectRaised(cluster);
  }
});

test('a copy does not serve while no index can be chosen, and reports why', async () => {
  let problem: string | undefined = 'the clock is wrong';
  const { cluster, useCopy } = await copied({
    indexAfterCopy: (lastIndex) => (problem === undefined ? { index: lastIndex + ABOVE } : { problem }),
  });
  useCopy();
  await cluster.start('n1');
  await cluster.clock.advance(5000);
  const { driver } = cluster.nodes[0]!;
  expect([driver.status().role, driver.conditionReason()]).toEqual(['follower', expect.stringContaining(problem)]);
  problem = undefined;
  await expectRaised(cluster);
});

test('a learner that has followed the original into the gap stops instead of taking the copy for its leader', async () => {
  const { cluster, useCopy } = await copied();
  await cluster.start('n1');
  (await cluster.leader()).driver.proposeConfiguration([{ type: 'add-learner', node: nodeId('n2') }]);
  await cluster.start('n2', { initialCluster: [] });
  await cluster.clock.advance(3000);
  const learner = cluster.members.get('n2')!.node!;
  expect(learner.machine.texts).toEqual(['a']);
  // A learner refuses the copy anyway if it has seen a later start of the original, so the original keeps running.
  const original = cluster.members.get('n1')!;
  useCopy();
  cluster.members.get('n1')!.disk.copyFrom(original.disk);
  const copy = cluster.members.get('n1')!;
  cluster.members.set('n1', original);
  propose(await cluster.leader(), 'only in the original');
  await cluster.clock.advance(1000);
  cluster.end('n1', 'kill');

  cluster.members.set('n1', copy);
  await cluster.start('n1');
  await expectRaised(cluster);
  await cluster.clock.advance(5000);
  expect(learner.driver.conditionReason()).toMatch(/older copy of the only voter/);
});

describe('an only member with `indexAtStart`', () => {
  const options = { indexAtStart: (lastIndex: number) => lastIndex + ABOVE };

  test.each(['kill', 'losePower'] as const)(
    'skips indexes at every start, also if it is cut short (%s)',
    async (how) => {
      for (let ms = 0; ms < 60; ms += 2) {
        const cluster = new Cluster({ initialCluster: [nodeId('n1')], ...options }, { seed: ms, syncDelayMs: () => 3 });
        const indexes: number[] = [];
        for (const text of ['a', 'b', 'c', 'd']) {
          await cluster.start('n1');
          await cluster.clock.advance(ms);
          cluster.end('n1', how);
          await cluster.start('n1');
          const leader = await cluster.leader();
          propose(leader, text);
          await cluster.clock.advance(100);
          expect(leader.machine.texts).toEqual(['a', 'b', 'c', 'd'].slice(0, indexes.length + 1));
          expect(leader.machine.commands.at(-1)!.index).toBeGreaterThan((indexes.at(-1) ?? -ABOVE) + ABOVE);
          indexes.push(leader.machine.commands.at(-1)!.index);
          cluster.end('n1', how);
        }
      }
    },
  );

  test('reports no condition meanwhile, and does not campaign although the snapshot is slow', async () => {
    const { cluster } = await copied(options);
    await cluster.start('n1');
    const { disk, node } = cluster.members.get('n1')!;
    disk.holdSyncs();
    await cluster.clock.advance(5000);
    expect([node!.driver.condition(), node!.driver.status().role]).toEqual(['serving', 'follower']);
    disk.releaseSyncs();
    await expectRaised(cluster);
  });

  test('continues at the end of its log if no index is chosen', async () => {
    const { cluster } = await copied({ indexAtStart: () => undefined });
    await cluster.start('n1');
    expect((await cluster.leader(100)).driver.gaps().list).toEqual([]);
  });

  test('skips nothing while it has a learner, and again once that is removed', async () => {
    const cluster = new Cluster({ initialCluster: [nodeId('n1')], ...options });
    await cluster.start('n1');
    const counts: number[] = [];
    for (const type of ['add-learner', 'remove'] as const) {
      (await cluster.leader()).driver.proposeConfiguration([{ type, node: nodeId('n2') }]);
      await cluster.clock.advance(100);
      cluster.end('n1', 'losePower');
      await cluster.start('n1');
      counts.push((await cluster.leader()).driver.gaps().list.length);
    }
    expect(counts).toEqual([0, 1]);
  });

  test("skips nothing if it is the founder's successor, and has only the beginning of the founder's log", async () => {
    const cluster = new Cluster({ initialCluster: [], ...options });
    const storage = new LogStore(cluster.members.get('n1')!.disk.mount(), cluster.clock, {
      newInstanceId: () => 'new',
    });
    await storage.recover();
    const { run, hardState } = bootstrapState({ ...NO_MEMBERS, voters: [nodeId('n1')] });
    const admission = { index: logIndex(50), term: term(3) };
    await storage.persist({
      write: 0,
      hardState: { ...hardState, admission },
      runs: [run],
      term: run.term,
      lastIndex: run.lastIndex,
    });
    await storage.close();
    await cluster.start('n1');
    await cluster.clock.advance(5000);
    expect(cluster.nodes[0]!.driver.status()).toMatchObject({ role: 'follower', lastIndex: 1 });
  });
});
