import { describe, expect, test, vi } from 'vitest';
import { ElectionBackoff, ElectionTimer } from '../../src/core/election.ts';
import { LogStore } from '../../src/log/log-store.ts';
import type { DriverOptions } from '../../src/node/driver-options.ts';
import { Cluster } from './cluster.ts';
import { leaderOf, propose } from './harness.ts';

async function started(options: Partial<DriverOptions> = {}) {
  const delays = { syncMs: 0, messageMs: 0 };
  const cluster = new Cluster(options, { syncDelayMs: () => delays.syncMs, delayMs: () => delays.messageMs });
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

  test('stays and commits through the others if only they recover', async () => {
    const { cluster, clock, leader, followers, term } = await started();
    for (const node of cluster.nodes) cluster.diskOf(node).holdSyncs();
    propose(leader, 'a');
    await clock.advance(3000);
    for (const node of followers) cluster.diskOf(node).releaseSyncs();
    await clock.advance(3000);
    propose(leader, 'b');
    await clock.advance(10);
    expect(leader.driver.status()).toMatchObject({ role: 'leader', term });
    expect(leader.machine.texts).toEqual(['a', 'b']);
  });

  test('stays and confirms reads while another voter is down', async () => {
    const { cluster, clock, leader, followers } = await started();
    cluster.end(followers[0]!.id, 'kill');
    cluster.diskOf(leader).holdSyncs();
    propose(leader, 'a');
    await clock.advance(10_000);
    const read = leader.driver.requestRead();
    await clock.advance(10);
    expect(read).toEqual({ type: 'round', round: leader.record.confirmed });
    expect(leader.machine.texts).toEqual([]);
  });

  test('hands over, without an election timeout, at its limit of unwritten entries', async () => {
    const { cluster, clock, leader, followers } = await started({ raft: { maxUncommittedBytes: 1000 } });
    cluster.diskOf(leader).holdSyncs();
    const proposeAndWait = async (): Promise<void> => {
      propose(leader, 'x'.repeat(499));
      await clock.advance(200);
    };
    for (let count = 0; count < 7; count++) await proposeAndWait();
    expect(leader.driver.status().role).toBe('leader');
    await proposeAndWait();
    expect(leaderOf(followers)?.machine.texts).toHaveLength(8);
  });

  test.for([false, true])(
    'recovers from a loss of power after it has applied unwritten entries (a snapshot is due: %s)',
    async (isSnapshotDue) => {
      const { cluster, clock, leader } = await started();
      cluster.diskOf(leader).holdSyncs();
      for (const text of ['a', 'b']) {
        propose(leader, text);
        await clock.advance(1000);
        if (isSnapshotDue) leader.driver.makeSnapshot();
      }
      expect(leader.machine.texts).toEqual(['a', 'b']);
      cluster.end(leader.id, 'losePower');
      cluster.diskOf(leader).releaseSyncs();
      await cluster.start(leader.id);
      await clock.advance(3000);
      expect(cluster.nodes.map(({ machine }) => machine.texts.join())).toEqual(['a,b', 'a,b', 'a,b']);
    },
  );

  test('completes a snapshot only when its log has every entry of it', async () => {
    const { clock, leader } = await started();
    let resume = (): void => {};
    const resumed = new Promise<void>((resolve) => {
      resume = resolve;
    });
    vi.spyOn(LogStore.prototype, 'persist').mockImplementationOnce(async function (this: LogStore, duty) {
      await resumed;
      return this.persist(duty);
    });
    propose(leader, 'a');
    await clock.advance(10);
    leader.driver.makeSnapshot();
    propose(leader, 'b');
    await clock.advance(1000);
    expect([leader.machine.texts, leader.driver.snapshotCounters.made]).toEqual([['a', 'b'], 0]);
    resume();
    await clock.advance(10);
    expect(leader.driver.snapshotCounters.made).toBe(1);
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

  test('the timeouts double from the third election on, up to eightfold', () => {
    const backoff = new ElectionBackoff(500);
    const factorAfterElectionAt = (nowMs: number): number => {
      backoff.noteElection(nowMs);
      return backoff.factor;
    };
    expect([0, 50, 100, 150].map(factorAfterElectionAt)).toEqual([1, 1, 1, 1]);
    expect([1000, 2000, 3000, 4000, 5000].map(factorAfterElectionAt)).toEqual([1, 2, 4, 8, 8]);
  });

  test.for([
    { everyMs: 100, forMs: 1900, factor: 8 },
    { everyMs: 100, forMs: 2000, factor: 1 },
    { everyMs: 250, forMs: 19_000, factor: 8 },
    { everyMs: 250, forMs: 41_000, factor: 2 },
  ])('heartbeats every $everyMs ms for $forMs ms leave a backoff of $factor', ({ everyMs, forMs, factor }) => {
    const timer = new ElectionTimer(500, () => 0, 0);
    for (const nowMs of [1000, 2000, 3000, 4000, 5000]) timer.backoff.noteElection(nowMs);
    for (let ms = 0; ms <= forMs; ms += everyMs) timer.heardFromLeader(5100 + ms);
    expect(timer.deadlineMs).toBe(5100 + forMs + 500 * factor);
  });

  test('each of seven leaders that fall silent after 3 s is replaced within the normal timeout', async () => {
    const { cluster, clock } = await started();
    for (let count = 0; count < 7; count++) {
      const leader = await cluster.leader();
      const others = cluster.nodes.filter((node) => node !== leader);
      for (const { id } of others) cluster.network.cut(leader.id, id);
      await clock.advanceUntil(() => leaderOf(others) !== undefined, 1100);
      expect(leaderOf(others)).toBeDefined();
      cluster.network.heal();
      await clock.advance(3000);
    }
  });

  test('a leader that was elected with a backoff, and has lasted, notices a silent quorum in the normal time', async () => {
    const { cluster, clock } = await started();
    const isolateLeader = async () => {
      const leader = await cluster.leader();
      const others = cluster.nodes.filter((node) => node !== leader);
      for (const { id } of others) cluster.network.cut(leader.id, id);
      return { leader, others };
    };
    for (let count = 0; count < 8; count++) {
      const { others } = await isolateLeader();
      await clock.advanceUntil(() => leaderOf(others) !== undefined, 10_000);
      cluster.network.heal();
      await clock.advance(300);
    }
    await clock.advance(3000);
    const { leader } = await isolateLeader();
    await clock.advance(700);
    expect(leader.driver.status().role).not.toBe('leader');
  });

  test('the time that an election allowed for slow writes does not lengthen the next failover', () => {
    const timer = new ElectionTimer(500, () => 0, 0);
    timer.lastWriteMs = 2000;
    timer.granted(0);
    expect(timer.deadlineMs).toBe(6500);
    timer.heardFromLeader(1000);
    expect(timer.deadlineMs).toBe(1500);
  });
});
