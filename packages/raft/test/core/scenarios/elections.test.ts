/**
 * Tests elections among several nodes under partitions, slow disks and closed connections. "Known bug N" refers to the
 * list in test/faults.test.ts of the repository.
 */
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../src/core/ids.ts';
import { configurationOf } from '../../../src/core/membership.ts';
import type { AppendRequest, Message } from '../../../src/core/message.ts';
import { CoreCluster } from '../../../src/testing/core-cluster.ts';
import { bootstrappedDisk, commandOf, type DurableState } from '../../../src/testing/core-member.ts';

/** A disk with entries of these terms after the bootstrap configuration. */
function diskOf(names: readonly string[], terms: readonly number[], inTerm: number): DurableState {
  const disk = bootstrappedDisk(configurationOf(names.map(nodeId)));
  terms.forEach((value, position) =>
    disk.entries.push({ term: term(value), bytes: commandOf(`${value}.${position}`) }),
  );
  disk.hardState = { ...disk.hardState, term: term(inTerm) };
  return disk;
}

const termsOf = (cluster: CoreCluster): number[] => cluster.members.map(({ node }) => node.status().term);

test('an election sends pre-votes, votes and the first append in that order', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.run();
  cluster.member('a').step({ type: 'campaign' }, 0);
  cluster.run();
  expect(cluster.transcript()).toMatchInlineSnapshot(`
    [
      "a>b t2 pre-vote? log 1/1",
      "a>c t2 pre-vote? log 1/1",
      "b>a t2 pre-vote granted",
      "c>a t2 pre-vote granted",
      "a>b t2 vote? log 1/1",
      "a>c t2 vote? log 1/1",
      "b>a t2 vote granted",
      "c>a t2 vote granted",
      "a>b t2 append after 1/1 +1 commit 1",
      "a>c t2 append after 1/1 +1 commit 1",
      "b>a t2 appended 2",
      "c>a t2 appended 2",
    ]
  `);
});

describe('pre-vote, CheckQuorum and stickiness together', () => {
  test('a partitioned node rejoins without causing a change of leader or term (known bug 6)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.isolate('c');
    cluster.advance(60_000);
    expect(termsOf(cluster)).toEqual([2, 2, 2]);
    cluster.heal();
    cluster.advance(2_000);
    expect(cluster.leader?.id).toBe('a');
    expect(termsOf(cluster)).toEqual([2, 2, 2]);
    expect(cluster.member('c').node.status().leader).toBe('a');
  });

  test('a node with a later term and a shorter log than the leader’s can rejoin the cluster (known bug 7)', () => {
    const names = ['a', 'b', 'c'];
    const cluster = new CoreCluster(names, { disks: { c: diskOf(names, [], 9) } });
    cluster.isolate('c');
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.heal();
    cluster.advance(3_000);
    expect(new Set(termsOf(cluster)).size).toBe(1);
    expect(termsOf(cluster)[0]).toBeGreaterThanOrEqual(9);
    expect(cluster.leader?.id).not.toBe('c');
    expect(cluster.member('c').appliedCommands()).toEqual(['x']);
  });

  test('a long log in a low term and a short log in a high term do not deadlock the election (known bug 8)', () => {
    const names = ['a', 'b', 'c'];
    const disks = { a: diskOf(names, [2, 2, 2], 2), b: diskOf(names, [2], 8) };
    const cluster = new CoreCluster(names, { disks });
    cluster.isolate('c');
    cluster.advance(5_000);
    expect(cluster.leader?.id).toBe('a');
    expect(cluster.leader?.node.status().term).toBeGreaterThan(8);
  });

  test('an old leader’s heartbeats do not keep a connected quorum from electing a new leader (known bug 9)', () => {
    const cluster = new CoreCluster(['a', 'b', 'bridge', 'old', 'off']);
    cluster.elect('old');
    // The nodes a, b and `bridge` reach each other. The leader `old` reaches only `bridge`, and `off` is isolated.
    cluster.isolate('off');
    for (const name of ['a', 'b']) {
      cluster.cut(name, 'old');
      cluster.cut('old', name);
    }
    cluster.advance(3_000);
    expect(['a', 'b', 'bridge']).toContain(cluster.leader?.id);
    cluster.propose(cluster.leader!.id, 'x');
    cluster.advance(100);
    expect(cluster.member('bridge').appliedCommands()).toEqual(['x']);
  });

  // The three links among three nodes. Each bit of the test's mask keeps one of them up.
  const LINKS = [
    ['a', 'b'],
    ['b', 'c'],
    ['a', 'c'],
  ] as const;
  test.each([1, 2, 3, 4, 5, 6, 7])(
    'three nodes keep a stable leader under any partial partition that leaves a majority connected (link mask %i, known bug 10)',
    (mask) => {
      const cluster = new CoreCluster(['a', 'b', 'c'], { seed: mask });
      LINKS.forEach(([from, to], position) => {
        if (((mask >> position) & 1) === 1) return;
        cluster.cut(from, to);
        cluster.cut(to, from);
      });
      cluster.advance(5_000);
      const { leader } = cluster;
      const inTerm = leader?.node.status().term;
      cluster.propose(leader!.id, 'x');
      cluster.advance(10_000);
      expect([cluster.leader?.id, cluster.leader?.node.status().term]).toEqual([leader!.id, inTerm]);
      expect(cluster.members.filter((member) => member.appliedCommands().includes('x')).length).toBeGreaterThanOrEqual(
        2,
      );
    },
  );

  test('a leader that can send but not receive is replaced (known bug 11)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.cut('b', 'a');
    cluster.cut('c', 'a');
    cluster.advance(3_000);
    expect(['b', 'c']).toContain(cluster.leader?.id);
  });

  test('a follower that can send to the leader but not receive from it causes no election (known bug 11)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.cut('a', 'c');
    cluster.advance(10_000);
    expect(cluster.leader?.id).toBe('a');
    expect(termsOf(cluster)).toEqual([2, 2, 2]);
  });

  test('a follower does not campaign while it receives appends, even if it rejects them all (known bug 12)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    // Drop all regular messages to and from c, so that it receives only the invalid appends below.
    cluster.lose = ({ from, to }) => from === 'c' || to === 'c';
    const [append] = cluster.delivered
      .filter((message) => message.type === 'append-request' && message.to === 'c')
      .slice(-1);
    for (let round = 0; round < 30; round += 1) {
      cluster.deliver({ ...append!, previousIndex: logIndex(50) } as AppendRequest);
      cluster.advance(100);
    }
    expect(cluster.member('c').node.status()).toMatchObject({ role: 'follower', leader: 'a', term: 2 });
    expect(
      cluster.trace.filter(
        (event) => event.type === 'role' && event.state.role === 'pre-candidate' && event.state.node === 'c',
      ),
    ).toEqual([]);
  });

  test('a candidate’s election timeout starts only once its vote is durable (known bug 13)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.run();
    cluster.slowDisks.add('a');
    cluster.member('a').step({ type: 'campaign' }, 0);
    cluster.member('a').node.setElectionTimeout(5_000);
    cluster.advance(400);
    expect(cluster.member('a').node.status().role).toBe('candidate');
    // The write completes. Only now are the vote requests sent, and the timeout starts.
    cluster.member('a').completeWrite(cluster.nowMs);
    expect(cluster.member('a').node.nextDeadlineMs()).toBeGreaterThanOrEqual(cluster.nowMs + 500);
    cluster.run();
    expect(cluster.leader?.id).toBe('a');
  });
});

describe('fast failover when the link to the leader closes', () => {
  test('the followers elect a leader within 200 ms after their connections to a crashed leader close', () => {
    for (let seed = 1; seed <= 50; seed += 1) {
      const cluster = new CoreCluster(['a', 'b', 'c'], { seed });
      cluster.elect('a');
      cluster.crash('a');
      for (const name of ['b', 'c'])
        cluster.member(name).step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
      cluster.advance(200);
      expect(cluster.leader?.node.status().role).toBe('leader');
      cluster.propose(cluster.leader!.id, 'x');
    }
  });

  test.each([10, 80, 400])(
    'with a round trip of %i ms, followers replace a crashed leader in one term and two round trips',
    { tags: 'thorough' },
    (roundTripMs) => {
      for (let seed = 1; seed <= 30; seed += 1) {
        const cluster = new CoreCluster(['a', 'b', 'c', 'd', 'e'], { seed });
        cluster.elect('a');
        cluster.crash('a');
        for (const name of ['b', 'c', 'd', 'e'])
          cluster.member(name).step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
        const begunMs = cluster.nowMs;
        passApart(cluster, roundTripMs / 2, () => cluster.leader !== undefined);
        expect(cluster.leader?.node.status().term).toBe(3);
        // The first follower campaigns at once, and needs one round trip for the pre-vote and one for the vote.
        expect(cluster.nowMs - begunMs).toBeLessThanOrEqual(1 + 2 * roundTripMs);
      }
    },
  );

  test('a follower that has just ignored a pre-vote request grants it when its own connection to the leader closes', () => {
    for (const laterMs of [1, 5, 60]) {
      const cluster = new CoreCluster(['a', 'b', 'c']);
      cluster.elect('a');
      cluster.crash('a');
      cluster.member('b').step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
      cluster.advance(1);
      expect(cluster.leader).toBeUndefined();
      cluster.nowMs += laterMs;
      cluster.member('c').step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
      cluster.run();
      expect(cluster.leader?.id).toBe('b');
    }
  });

  test('a follower does not grant an old, ignored pre-vote request when its connection to the leader closes much later', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.member('b').step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
    cluster.advance(1000);
    expect(cluster.leader?.id).toBe('a');
    cluster.transcript();
    cluster.member('c').step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
    cluster.run();
    expect(cluster.transcript()).toEqual([]);
  });

  test('a follower starts a pre-vote as soon as its connection to the leader closes, and retries three times at most 80 ms apart', () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const cluster = new CoreCluster(['a', 'b', 'c'], { seed });
      cluster.elect('a');
      cluster.isolate('b');
      const { node } = cluster.member('b');
      node.step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
      const delays: number[] = [];
      for (let attempt = 0; attempt < 6; attempt += 1) {
        delays.push(node.nextDeadlineMs() - cluster.nowMs);
        cluster.nowMs = node.nextDeadlineMs();
        node.step({ type: 'tick' }, cluster.nowMs);
      }
      expect(delays.map((delay) => delay <= 80)).toEqual([true, true, true, true, false, false]);
      expect(delays[0]).toBe(0);
      expect(Math.min(...delays.slice(1))).toBeGreaterThanOrEqual(10);
    }
  });

  test('when their connections to the leader close, followers campaign staggered by name, to avoid a split vote', () => {
    for (let seed = 1; seed <= 50; seed += 1) {
      const names = ['a', 'b', 'c', 'd', 'e'];
      const cluster = new CoreCluster(names, { seed });
      cluster.elect('b');
      cluster.crash('b');
      const delays = ['a', 'c', 'd', 'e'].map((name) => {
        const { node } = cluster.member(name);
        node.step({ type: 'link-closed', peer: nodeId('b') }, cluster.nowMs);
        return node.nextDeadlineMs() - cluster.nowMs;
      });
      for (let later = 1; later < delays.length; later += 1) {
        expect(delays[later]! - delays[later - 1]!).toBeGreaterThanOrEqual(9);
      }
    }
  });

  test('after the leader crashes, a follower with many unapplied entries campaigns later than the others', {
    tags: 'thorough',
  }, () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('c');
    cluster.slowApplies.add('a');
    const commands = new Array<string>(500).fill('x');
    for (let batch = 0; batch < 200; batch += 1) cluster.propose('c', ...commands);
    cluster.crash('c');
    const [behind, ready] = ['a', 'b'].map((name) => {
      const { node } = cluster.member(name);
      node.step({ type: 'link-closed', peer: nodeId('c') }, cluster.nowMs);
      return node.nextDeadlineMs() - cluster.nowMs;
    });
    expect(behind).toBeGreaterThan(80);
    expect(ready).toBeLessThanOrEqual(80);
  });

  test('one follower’s lost connection to the leader causes no election while the others still reach the leader', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.member('b').step({ type: 'link-closed', peer: nodeId('a') }, cluster.nowMs);
    expect(cluster.member('b').node.status().leader).toBeUndefined();
    cluster.advance(2_000);
    expect(cluster.leader?.id).toBe('a');
    expect(termsOf(cluster)).toEqual([2, 2, 2]);
    expect(cluster.member('b').node.status().leader).toBe('a');
  });

  test('a follower keeps its leader when its connection to another follower closes', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.member('b').step({ type: 'link-closed', peer: nodeId('c') }, cluster.nowMs);
    expect(cluster.member('b').node.status().leader).toBe('a');
  });
});

describe('leadership transfer and stepping down', () => {
  test('a leadership transfer completes with timeout-now and one vote, without any timeout (thesis §3.10)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.transcript();
    cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
    cluster.run();
    expect(cluster.leader?.id).toBe('b');
    expect(cluster.transcript()).toMatchInlineSnapshot(`
      [
        "a>b t2 timeout-now",
        "b>a t3 vote? (transfer) log 2/2",
        "b>c t3 vote? (transfer) log 2/2",
        "c>b t3 vote granted",
        "a>b t3 vote granted",
        "b>a t3 append after 2/2 +1 commit 2",
        "b>c t3 append after 2/2 +1 commit 2",
        "c>b t3 appended 3",
        "a>b t3 appended 3",
      ]
    `);
  });

  test('a leadership transfer first brings its target up to date, and refuses new proposals', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.isolate('b');
    cluster.propose('a', 'x');
    cluster.heal();
    cluster.member('a').propose(['y'], cluster.nowMs);
    cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
    expect(cluster.member('a').node.status().transferringTo).toBe('b');
    expect(cluster.member('a').propose(['z'], cluster.nowMs)).toMatchObject({ reason: 'transferring' });
    cluster.advance(300);
    expect(cluster.leader?.id).toBe('b');
    expect(cluster.member('b').appliedCommands()).toEqual(['x', 'y']);
  });

  test('an entry proposed just before a leadership transfer is committed by the new leader', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.member('a').propose(['x'], cluster.nowMs);
    cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
    cluster.run();
    expect(cluster.leader?.id).toBe('b');
    expect(cluster.member('b').appliedCommands()).toEqual(['x']);
  });

  test('a leadership transfer without a target picks the most up-to-date voter', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.isolate('b');
    cluster.propose('a', 'x');
    cluster.member('a').step({ type: 'transfer-leadership', to: undefined }, cluster.nowMs);
    cluster.run();
    expect(cluster.leader?.id).toBe('c');
  });

  test('a leadership transfer without a target skips an unresponsive voter, even if its log is the longest', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.lose = ({ to, type }) => to === 'c' && type === 'append-request';
    cluster.propose('a', 'x');
    cluster.crash('b');
    cluster.advance(600);
    cluster.member('a').step({ type: 'transfer-leadership', to: undefined }, cluster.nowMs);
    expect(cluster.member('a').node.status().transferringTo).toBe('c');
  });

  test.each(['timeout-now is lost', 'the link to the target closes'] as const)(
    'a leadership transfer is aborted, and proposals resume, if the transfer cannot complete (case: %s; known bug 38)',
    (how) => {
      const cluster = new CoreCluster(['a', 'b', 'c']);
      cluster.elect('a');
      cluster.lose = (message) => message.type === 'timeout-now';
      cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
      cluster.advance(499);
      expect(cluster.member('a').propose(['x'], cluster.nowMs)).toMatchObject({ reason: 'transferring' });
      if (how === 'the link to the target closes')
        cluster.member('a').step({ type: 'link-closed', peer: nodeId('b') }, cluster.nowMs);
      else cluster.advance(1);
      expect(cluster.member('a').node.status().transferringTo).toBeUndefined();
      cluster.propose('a', 'x');
      expect(cluster.member('a').appliedCommands()).toEqual(['x']);
    },
  );

  test('a leader that steps down during a transfer accepts proposals when it is elected again (known bug 38)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.lose = (message) => message.type === 'timeout-now';
    cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
    cluster.lose = () => false;
    cluster.member('a').step({ type: 'abdicate' }, cluster.nowMs);
    cluster.advance(2_500);
    cluster.leader!.step({ type: 'transfer-leadership', to: nodeId('a') }, cluster.nowMs);
    cluster.advance(100);
    cluster.propose('a', 'x');
    expect(cluster.member('a').appliedCommands()).toEqual(['x']);
  });

  test('a timeout-now from an earlier term does not depose the current leader (known bug 33)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.hold = (message) => message.type === 'timeout-now';
    cluster.member('a').step({ type: 'transfer-leadership', to: nodeId('b') }, cluster.nowMs);
    cluster.advance(600);
    cluster.member('a').step({ type: 'abdicate' }, cluster.nowMs);
    cluster.elect('c');
    cluster.release();
    expect(cluster.leader?.id).toBe('c');
  });

  test('a leader that steps down sends no more heartbeats, and another node is elected (known bug 43)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c']);
    cluster.elect('a');
    cluster.slowDisks.add('a');
    cluster.member('a').step({ type: 'abdicate' }, cluster.nowMs);
    cluster.transcript();
    cluster.advance(2_500);
    expect(['b', 'c']).toContain(cluster.leader?.id);
    expect(cluster.transcript().filter((line) => line.startsWith('a>') && line.includes('heartbeat'))).toEqual([]);
  });

  test('a leader whose quorum answers heartbeats but persists no entries is replaced by one that can commit (known bug 43)', () => {
    const cluster = new CoreCluster(['a', 'b', 'c', 'd', 'e']);
    cluster.elect('a');
    // b is healthy. c answers heartbeats, but its disk is stuck. d and e are cut off from a, but reach b.
    cluster.slowDisks.add('c');
    for (const other of ['d', 'e']) {
      cluster.cut('a', other);
      cluster.cut(other, 'a');
    }
    cluster.propose('a', 'x');
    cluster.advance(4_000);
    expect(cluster.leader?.id).toBe('a');
    expect(cluster.member('a').appliedCommands()).toEqual([]);
    cluster.advance(6_000);
    expect(cluster.leader?.id).not.toBe('a');
    cluster.propose(cluster.leader!.id, 'y');
    expect(cluster.leader!.appliedCommands()).toContain('y');
  });

  test('a leader does not step down while a follower that its quorum needs is slowly catching up', () => {
    const cluster = new CoreCluster(['a', 'b', 'c'], { raft: { maxAppendBytes: 1, maxInflightMessages: 1 } });
    cluster.elect('a');
    cluster.isolate('b');
    for (let count = 0; count < 40; count += 1) cluster.propose('a', 'x');
    cluster.crash('c');
    cluster.heal();
    // b acknowledges one entry per 400 ms. That is far below the timeout for a stalled follower, but the total is above
    // it.
    cluster.hold = ({ from, type }) => from === 'b' && type === 'append-response';
    for (let count = 0; count < 60; count += 1) {
      cluster.advance(400);
      cluster.release();
    }
    expect(cluster.leader?.id).toBe('a');
    expect(cluster.leader?.node.status().term).toBe(2);
    expect(cluster.member('b').appliedCommands().length).toBe(40);
  });
});

/** Runs the cluster until `isDone` returns true, and delays each message by `delayMs`. */
function passApart(cluster: CoreCluster, delayMs: number, isDone: () => boolean): void {
  const underWay: { readonly dueMs: number; readonly message: Message }[] = [];
  cluster.hold = () => true;
  for (let passedMs = 0; passedMs < 10_000 && !isDone(); passedMs += 1) {
    for (const message of cluster.held.splice(0)) underWay.push({ dueMs: cluster.nowMs + delayMs, message });
    cluster.advance(1);
    while (underWay[0] !== undefined && underWay[0].dueMs <= cluster.nowMs)
      cluster.deliver((underWay.shift() as (typeof underWay)[number]).message);
    cluster.run();
  }
}
