import { describe, expect, test } from 'vitest';
import { ElectionBackoff } from '../../src/core/election.ts';
import { Cluster } from './cluster.ts';
import { leaderOf, propose } from './harness.ts';

async function started() {
  const delays = { syncMs: 0, messageMs: 0 };
  const cluster = new Cluster({}, { syncDelayMs: () => delays.syncMs, delayMs: () => delays.messageMs });
  const leader = await cluster.startAll();
  await cluster.clock.advance(300);
  const followers = cluster.nodes.filter((node) => node !== leader);
  return { cluster, clock: cluster.clock, delays, leader, followers, term: leader.driver.status().term };
}

describe('a leader with slow writes', () => {
  test('stays and commits if every voter is as slow', async () => {
    const { clock, delays, leader, term } = await started();
    delays.syncMs = 700;
    for (let number = 0; number < 10; number++) {
      propose(leader, `${number}`);
      await clock.advance(500);
    }
    await clock.advance(3000);
    expect(leader.driver.status()).toMatchObject({ role: 'leader', term });
    expect(leader.machine.texts).toHaveLength(10);
  });

  test('stays and confirms reads if the others stall after they have stored its last entry', async () => {
    const { cluster, clock, leader, followers, term } = await started();
    cluster.diskOf(leader).holdSyncs();
    propose(leader, 'a');
    await clock.advance(400);
    for (const node of followers) cluster.diskOf(node).holdSyncs();
    await clock.advance(10_000);
    const read = leader.driver.requestRead();
    await clock.advance(10);
    expect(read).toEqual({ type: 'round', round: leader.record.confirmed });

    for (const node of followers) cluster.diskOf(node).releaseSyncs();
    await clock.advance(300);
    cluster.diskOf(leader).releaseSyncs();
    await clock.advance(2000);
    expect(leader.driver.status()).toMatchObject({ role: 'leader', term });
  });

  test('hands over, without an election timeout, if only the others recover', async () => {
    const { cluster, clock, leader, followers } = await started();
    for (const node of cluster.nodes) cluster.diskOf(node).holdSyncs();
    propose(leader, 'a');
    await clock.advance(3000);
    for (const node of followers) cluster.diskOf(node).releaseSyncs();
    await clock.advance(600);
    expect(leaderOf(followers)?.machine.texts).toEqual(['a']);
  });

  test.for(['all voters', 'the followers'])(
    'steps down after %s have stalled for two minutes',
    { tags: 'thorough' },
    async (who) => {
      const { cluster, clock, leader, followers } = await started();
      for (const node of who === 'all voters' ? cluster.nodes : followers) cluster.diskOf(node).holdSyncs();
      propose(leader, 'a');
      await clock.advance(119_000);
      expect(leader.driver.status().role).toBe('leader');
      await clock.advance(2000);
      expect(leader.driver.status().role).not.toBe('leader');
    },
  );
});

describe('elections', () => {
  test('one term is enough although each write outlasts the election timeout', async () => {
    const { cluster, clock, delays, leader, term } = await started();
    delays.syncMs = 1200;
    propose(leader, 'a');
    await clock.advance(5000);
    cluster.end(leader.id, 'kill');
    expect((await cluster.leader(10_000)).driver.status().term).toBe(term + 1);
  });

  test('a leader lasts although a round trip outlasts the election timeout', { tags: 'thorough' }, async () => {
    const { cluster, clock, delays, leader } = await started();
    delays.messageMs = 400;
    cluster.end(leader.id, 'kill');
    const next = await cluster.leader(60_000);
    const { term } = next.driver.status();
    await clock.advance(80_000);
    expect(next.driver.status()).toMatchObject({ role: 'leader', term });
  });

  test('the timeouts double from the third election on, up to eightfold, and halve with every calm 20 s', () => {
    const backoff = new ElectionBackoff(500);
    const factorAfterElectionAt = (nowMs: number): number => {
      backoff.noteElection(nowMs);
      return backoff.factorAt(nowMs);
    };
    expect([0, 50, 100, 150].map(factorAfterElectionAt)).toEqual([1, 1, 1, 1]);
    expect([1000, 2000, 3000, 4000, 5000].map(factorAfterElectionAt)).toEqual([1, 2, 4, 8, 8]);
    expect([24_999, 25_000, 45_000, 65_000].map((nowMs) => backoff.factorAt(nowMs))).toEqual([8, 4, 2, 1]);
    expect([105_000, 106_000].map(factorAfterElectionAt)).toEqual([1, 1]);
  });
});
