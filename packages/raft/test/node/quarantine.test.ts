import { expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../src/core/ids.ts';
import { NO_MEMBERS } from '../../src/core/membership.ts';
import { beginLog } from '../../src/log/log-beginning.ts';
import { LogStore } from '../../src/log/log-store.ts';
import { Cluster } from './cluster.ts';
import { propose, type TestNode } from './harness.ts';

const QUARANTINE = { cause: 'test', reason: 'another cluster has a leader' };

function nodeOf(cluster: Cluster, id: string): TestNode {
  return cluster.members.get(id)!.node!;
}

test('a node that is quarantined against split brain stops at once, stays stopped after a power failure, and keeps its data', async () => {
  const cluster = new Cluster({ initialCluster: [nodeId('n1')] });
  await cluster.start('n1');
  const { driver } = await cluster.leader();
  propose(nodeOf(cluster, 'n1'), 'a');
  await cluster.clock.advance(100);

  const marking = driver.quarantine(QUARANTINE);
  expect(driver.requestRead().type).toBe('refused');
  expect(driver.clusterId()).toBeUndefined();
  await cluster.clock.advance(100);
  expect(await marking).toBe(true);

  cluster.end('n1', 'losePower');
  await cluster.start('n1');
  await cluster.clock.advance(5000);
  const again = nodeOf(cluster, 'n1').driver;
  expect([again.condition(), again.quarantined(), again.status().leader]).toEqual([
    'quarantined',
    QUARANTINE,
    undefined,
  ]);

  cluster.end('n1', 'kill');
  const removing = cluster.members.get('n1')!.disk.mount().removeFile('quarantine');
  await cluster.clock.advance(100);
  await removing;
  await cluster.start('n1');
  expect((await cluster.leader()).machine.texts).toEqual(['a']);
});

/** A cluster in which the disk of n1 holds a log that was recovered from a backup for the member `founder`. */
async function recovered(founder: string): Promise<Cluster> {
  const cluster = new Cluster();
  await cluster.start('n2');
  const { disk } = cluster.members.get('n1')!;
  const beginning = beginLog(new LogStore(disk.mount(), cluster.clock, { newInstanceId: () => 'recovered' }), {
    ...{ clusterId: 'new', family: 'old', source: 'old', index: logIndex(1000), term: term(7), format: 1 },
    configuration: { ...NO_MEMBERS, voters: [nodeId(founder)] },
    state: nodeOf(cluster, 'n2').machine.beginSnapshot(),
  });
  await cluster.clock.advance(100);
  await beginning;
  cluster.end('n2', 'kill');
  await cluster.start('n1');
  return cluster;
}

test('a node recovered from a backup serves only after activate() is called, and remembers across restarts whether it was activated', async () => {
  const cluster = await recovered('n1');
  const state = (): unknown[] => {
    const { driver } = nodeOf(cluster, 'n1');
    return [driver.standing()?.recovery?.state, driver.status().isReady, driver.clusterId()];
  };
  const restart = async (): Promise<void> => {
    cluster.end('n1', 'losePower');
    await cluster.start('n1');
    await cluster.clock.advance(5000);
  };
  await restart();
  expect(state()).toEqual(['pending', false, undefined]);
  nodeOf(cluster, 'n1').driver.activate();
  await cluster.clock.advance(100);
  expect(state()).toEqual(['alone', true, 'new']);
  await restart();
  expect(state()).toEqual(['alone', true, 'new']);
});

test('a node refuses to start with a data directory that was recovered for another member', async () => {
  const { driver } = nodeOf(await recovered('n3'), 'n1');
  expect(driver.condition()).toBe('stopped');
  expect(driver.conditionReason()).toMatch(/belongs to member n3, not to n1/);
});
