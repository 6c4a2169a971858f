import { sampleSize } from '@lockd/testkit';
import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../src/core/ids.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import type { PeerPayload } from '../../src/node/transport.ts';
import { seededRandom } from '../../src/testing/seeded-random.ts';
import { Cluster } from '../node/cluster.ts';
import { IDS, propose, type TestNode } from '../node/harness.ts';

/** A Unix time in microseconds, which serves as the first log index. */
const NOW = 1_782_000_000_000_000;

/** Node options that derive the first log index from the current time, with a different clock offset for each node. */
function clocks(cluster: () => Cluster): (id: string) => Partial<DriverOptions> {
  return (id) => ({
    newClusterId: () => `cluster-of-${id}-${cluster().clock.nowMs()}`,
    firstIndex: () => ({ index: NOW + cluster().clock.nowMs() * 1000 + IDS.indexOf(nodeId(id)) * 5000 }),
  });
}

async function founded(settings: ConstructorParameters<typeof Cluster>[1] = {}): Promise<Cluster> {
  const cluster: Cluster = new Cluster({}, settings);
  const options = clocks(() => cluster);
  for (const id of IDS) await cluster.start(id, options(id));
  await cluster.leader();
  return cluster;
}

const firstIndexes = (nodes: readonly TestNode[]): number[] =>
  nodes.map(({ machine }) => machine.commands[0]?.index ?? 0);

test('an empty node reports that it is waiting to bootstrap only after its peers have had time to answer', async () => {
  const cluster = new Cluster();
  await cluster.start('n1');
  const [{ driver }] = cluster.nodes as [TestNode];
  await cluster.clock.advance(1000);
  expect([driver.condition(), driver.isFounding()]).toEqual(['joining', false]);
  await cluster.clock.advance(10_000);
  expect(driver.isFounding()).toBe(true);
});

describe('a log whose first index is the bootstrap time', () => {
  test('at bootstrap, one initial member chooses the first log index, and the others adopt it', async () => {
    const cluster = await founded();
    propose(await cluster.leader(), 'a');
    await cluster.clock.advance(200);
    const [first, ...others] = firstIndexes(cluster.nodes);
    expect(first).toBeGreaterThan(NOW);
    expect(first).toBeLessThan(NOW + 1_000_000);
    expect(others).toEqual([first, first]);
    expect(new Set(cluster.nodes.map(({ driver }) => driver.clusterId())).size).toBe(1);
    expect(cluster.nodes.every(({ driver }) => driver.isConfigurationConfirmed())).toBe(true);
  });

  test('a new cluster whose first log index is derived from the clock elects a leader within 700 ms', async () => {
    const cluster = await founded({ syncDelayMs: () => 5, delayMs: () => 1 });
    expect(cluster.clock.nowMs()).toBeLessThan(700);
  });

  test('a single node bootstraps at once, with a first log index that is derived from the clock', async () => {
    const cluster = new Cluster({ initialCluster: [nodeId('n1')] });
    await cluster.start('n1', { firstIndex: () => ({ index: NOW }) });
    const leader = await cluster.leader(100);
    propose(leader, 'a');
    await cluster.clock.settle();
    expect(firstIndexes([leader])[0]).toBeGreaterThan(NOW);
  });

  test('a bootstrapping node reports a wrong clock, and continues once the clock is corrected', async () => {
    const cluster: Cluster = new Cluster();
    const options = clocks(() => cluster);
    let problem: string | undefined = 'the clock is wrong';
    const firstIndex = (): ReturnType<NonNullable<DriverOptions['firstIndex']>> =>
      problem === undefined ? { index: NOW } : { problem };
    await cluster.start('n1', { firstIndex });
    for (const id of ['n2', 'n3']) await cluster.start(id, options(id));
    await cluster.clock.advance(10_000);
    expect(cluster.nodes.map(({ driver }) => driver.conditionReason())).toEqual([
      'the clock is wrong',
      'waiting for n1, which bootstraps the new cluster',
      'waiting for n1, which bootstraps the new cluster',
    ]);
    problem = undefined;
    expect((await cluster.leader()).driver.clusterId()).toBe('cluster-of-n1');
  });

  test('a new cluster’s log begins at index 1 if one initial member cannot derive the first index from the clock', async () => {
    const cluster: Cluster = new Cluster();
    const options = clocks(() => cluster);
    for (const id of ['n1', 'n2']) await cluster.start(id, options(id));
    await cluster.start('n3');
    propose(await cluster.leader(), 'a');
    await cluster.clock.advance(200);
    expect(Math.max(...firstIndexes(cluster.nodes))).toBeLessThan(100);
  });

  test('a node that loses power right after it bootstraps resumes the same cluster from its disk', async () => {
    const cluster: Cluster = new Cluster();
    const options = clocks(() => cluster);
    let isCut = true;
    cluster.network.filter = (from, _to, payload) =>
      !(isCut && from === 'n1' && payload.kind === 'probe' && (payload.probe.beginning ?? 0) > 0);
    for (const id of IDS) await cluster.start(id, options(id));
    const first = cluster.members.get('n1')!;
    await cluster.clock.advanceUntil(() => first.node?.driver.condition() === 'serving', 1000);
    const clusterId = first.node?.driver.clusterId();
    expect(clusterId).toBeDefined();
    cluster.end('n1', 'losePower');
    await cluster.clock.advance(5000);
    expect(cluster.nodes.map(({ driver }) => driver.condition())).toEqual(['joining', 'joining']);
    isCut = false;
    await cluster.start('n1', options('n1'));
    expect((await cluster.leader()).driver.clusterId()).toBe(clusterId);
  });

  test('the logs of two concurrent bootstraps never mix, even over connections opened before both', async () => {
    const cluster: Cluster = new Cluster({ found: true });
    const held: { readonly to: NodeId; readonly payload: PeerPayload }[] = [];
    let isSlow = true;
    // Messages from n1 are delayed. So the others bootstrap without n1, which has already bootstrapped its own log.
    cluster.network.filter = (from, to, payload) => {
      if (from !== 'n1' || !isSlow) return true;
      held.push({ to, payload });
      return false;
    };
    const ahead = { n1: 50, n2: 0, n3: 0 };
    for (const [id, entries] of Object.entries(ahead))
      await cluster.start(id, { firstIndex: () => ({ index: NOW + entries }) });
    const leader = await cluster.leader(20_000);
    expect(leader.driver.clusterId()).toBe('cluster-of-n2');
    const texts = Array.from({ length: 100 }, (_, number) => `${number}`);
    for (const text of texts) {
      propose(leader, text);
      await cluster.clock.advance(1);
    }
    isSlow = false;
    for (const { to, payload } of held) {
      const { handler } = cluster.members.get(to)!.node!.driver;
      if (payload.kind === 'raft') handler.onMessage(payload.message);
      else if (payload.kind === 'probe') handler.onProbe(nodeId('n1'), payload.probe);
    }
    await cluster.clock.advance(5000);
    propose(await cluster.leader(), 'end');
    await cluster.clock.advance(1000);
    expect(cluster.nodes.map(({ machine }) => machine.texts)).toEqual([[], [...texts, 'end'], [...texts, 'end']]);
    // n1 has ignored the other cluster's entries, and is not marked as damaged.
    expect(cluster.members.get('n1')?.node?.driver.condition()).toBe('serving');
  });
});

describe('bootstrap under crashes, power failures, disk loss and partitions', () => {
  test.each(Array.from({ length: sampleSize(60) }, (_, seed) => seed + 1))(
    'a bootstrap under random faults never commits two commands at one index (seed %i)',
    { tags: 'thorough' },
    async (seed) => {
      const below = seededRandom(seed * 104_729);
      const cluster: Cluster = new Cluster(
        {},
        { seed, syncDelayMs: () => below(8), delayMs: () => (below(20) === 0 ? below(300) : below(5)) },
      );
      const options = clocks(() => cluster);
      const { clock, network } = cluster;
      const committed = new Map<number, string>();
      const check = (): void => {
        for (const { id, machine } of cluster.nodes) {
          for (const { index, text } of machine.commands) {
            expect(committed.get(index) ?? text, `entry ${index} at ${id}`).toBe(text);
            committed.set(index, text);
          }
        }
      };
      const mayLoseDisks = seed % 3 === 0;
      let proposed = 0;
      for (let step = 0; step < 30; step++) {
        const id = IDS[below(3)]!;
        const member = cluster.members.get(id)!;
        const running = cluster.nodes.length;
        if (member.node === undefined) await cluster.start(id, { ...options(id), found: below(10) === 0 });
        else if (below(4) === 0) {
          cluster.end(id, below(2) === 0 ? 'kill' : 'losePower');
          // Wipe a disk only while nothing is committed, because losing committed data is outside Raft's fault model.
          if (mayLoseDisks && committed.size === 0 && running === 3) cluster.emptyDisk(id);
        } else if (below(6) === 0) network.cut(id, IDS[below(3)]!);
        else if (below(3) === 0) network.heal();
        await clock.advance(below(5) === 0 ? below(3000) : below(120));
        for (const node of cluster.nodes) if (node.driver.status().isReady) propose(node, `${seed}/${++proposed}`);
        check();
      }
      network.heal();
      for (const id of IDS) {
        if (cluster.members.get(id)?.node === undefined) await cluster.start(id, options(id));
      }
      await clock.advance(15_000);
      check();
      // If no disk is lost, the bootstrap must eventually succeed.
      if (!mayLoseDisks) {
        propose(await cluster.leader(), 'end');
        await clock.advance(1000);
        check();
        expect([...committed.values()]).toContain('end');
      }
      expect(Math.min(...committed.keys())).toBeGreaterThan(NOW);
    },
  );
});
