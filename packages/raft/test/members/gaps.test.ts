import { expect, test } from 'vitest';
import { nodeId } from '../../src/core/ids.ts';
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
