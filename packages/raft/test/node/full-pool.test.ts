import { describe, expect, test } from 'vitest';
import { nodeId } from '../../src/core/ids.ts';
import { Cluster } from './cluster.ts';
import { IDS, leaderOf, propose } from './harness.ts';

const JOINER = nodeId('n4');

/** Returns a cluster with a compacted log, one second after its leader's pool has filled and a learner was added. */
async function joiningBusyLeader() {
  const cluster = new Cluster({ keepLogBytes: 0 });
  const { clock } = cluster;
  const leader = await cluster.startAll();
  const followers = cluster.nodes.filter((node) => node !== leader);
  propose(leader, 'a');
  await clock.advance(300);
  for (const { driver } of cluster.nodes) driver.makeSnapshot();
  await clock.advance(300);
  cluster.diskOf(leader).fillPool();
  leader.driver.proposeConfiguration([{ type: 'add-learner', node: JOINER }]);
  await clock.advance(10);
  cluster.emptyDisk(JOINER);
  await cluster.start(JOINER, { initialCluster: [], seeds: IDS });
  await clock.advance(990);
  expect(leader.driver.progressOf(JOINER)?.state).toBe('snapshot');
  return { cluster, clock, leader, followers, joiner: cluster.members.get(JOINER)!.node! };
}

describe('a leader with a full pool, whose new member awaits a snapshot', () => {
  test('hands over after 5 s, and its successor sends the snapshot', async () => {
    const { clock, leader, followers, joiner } = await joiningBusyLeader();
    await clock.advance(3900);
    expect(leader.driver.status().role).toBe('leader');
    await clock.advance(300);
    expect(leaderOf(followers)).toBeDefined();
    await clock.advance(500);
    expect(joiner.machine.texts).toEqual(['a']);
  });

  test.for(['that member', 'a voter'])('stays if %s goes down', async (who) => {
    const { cluster, clock, leader, followers } = await joiningBusyLeader();
    cluster.end(who === 'a voter' ? followers[0]!.id : JOINER, 'kill');
    await clock.advance(7000);
    expect(leader.driver.status().role).toBe('leader');
  });

  test('stays while the voters stall in turn, although they lacked no entry, and hands over afterwards', async () => {
    const { cluster, clock, leader, followers } = await joiningBusyLeader();
    await clock.advance(3900);
    for (const follower of followers) {
      cluster.diskOf(follower).fillPool();
      await clock.advance(2000);
      expect(leader.driver.status().role).toBe('leader');
      cluster.diskOf(follower).drainPool();
    }
    await clock.advance(300);
    expect(leaderOf(followers)).toBeDefined();
  });
});

describe('a follower with a full pool', () => {
  test('applies each entry without waiting for a heartbeat, and has its window again after the stall', async () => {
    const cluster = new Cluster({ raft: { maxInflightMessages: 2 } });
    const leader = await cluster.startAll();
    await cluster.clock.advance(300);
    const follower = cluster.nodes.find((node) => node !== leader)!;
    const lagAfterEntry = async (ms: number): Promise<number> => {
      propose(leader, 'x');
      await cluster.clock.advance(ms);
      return leader.machine.texts.length - follower.machine.texts.length;
    };
    cluster.diskOf(follower).fillPool();
    await lagAfterEntry(200);
    for (let count = 0; count < 20; count++) expect(await lagAfterEntry(20)).toBe(0);

    cluster.diskOf(follower).drainPool();
    await cluster.clock.advance(20);
    cluster.diskOf(follower).fillPool();
    for (const lag of [0, 0, 1]) expect(await lagAfterEntry(20)).toBe(lag);
  });

  test.for([1, 8])('applies entries beyond a window of %i appends, up to the limit of bytes', async (messages) => {
    const cluster = new Cluster({ raft: { maxInflightMessages: messages, maxInflightBytes: 2000 } });
    const leader = await cluster.startAll();
    await cluster.clock.advance(300);
    const follower = cluster.nodes.find((node) => node !== leader)!;
    cluster.diskOf(follower).fillPool();
    for (let count = 0; count < 30; count++) {
      propose(leader, 'x'.repeat(99));
      await cluster.clock.advance(50);
    }
    expect(follower.machine.texts).toHaveLength(20);
    cluster.diskOf(follower).drainPool();
    await cluster.clock.advance(200);
    expect(follower.machine.texts).toHaveLength(30);
    expect(leader.driver.progressOf(follower.id)?.inflightBytes).toBe(0);
  });
});
