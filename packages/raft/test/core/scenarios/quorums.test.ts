/** Tests what counts toward a commit or a read, and by which configuration. */
import { describe, expect, test } from 'vitest';
import type { ConfigurationChange } from '../../../src/core/configuration.ts';
import { logIndex, nodeId, type ReadRound } from '../../../src/core/ids.ts';
import { configurationOf } from '../../../src/core/membership.ts';
import { CoreCluster } from '../../../src/testing/core-cluster.ts';
import { accepted, appendRequest, Subject, term } from '../paper/helpers.ts';

function ledByA(names: readonly string[], learners: readonly string[] = []): CoreCluster {
  const configuration = configurationOf(names.map(nodeId), learners.map(nodeId));
  const cluster = new CoreCluster([...names, ...learners], { configuration });
  cluster.elect('a');
  return cluster;
}

function change(cluster: CoreCluster, type: ConfigurationChange['type'], ...names: readonly string[]): void {
  const changes = names.map((name) => ({ type, node: nodeId(name) }));
  expect(cluster.member('a').node.proposeConfiguration(changes, cluster.nowMs).type).toBe('accepted');
  cluster.run();
}

describe('commits', () => {
  test('five voters commit with three of them, and not with two (guarantee 8)', () => {
    const cluster = ledByA(['a', 'b', 'c', 'd', 'e']);
    cluster.partition(['a', 'b', 'c'], ['d', 'e']);
    cluster.propose('a', 'x');
    expect(cluster.member('a').appliedCommands()).toEqual(['x']);
    cluster.partition(['a', 'b'], ['c', 'd', 'e']);
    cluster.propose('a', 'y');
    expect(cluster.member('a').appliedCommands()).toEqual(['x']);
  });

  test.each([
    ['leader', 'a'],
    ['follower', 'b'],
  ])('an overdue write of a %s counts toward no commit until it completes (guarantee 9)', (_, name) => {
    const cluster = ledByA(['a', 'b', 'c']);
    const slow = cluster.member(name);
    cluster.isolate('c');
    cluster.slowDisks.add(name);
    cluster.hold = ({ type }) => type === 'append-response';
    cluster.propose('a', 'x');
    slow.step({ type: 'write-overdue', write: slow.write!.write }, cluster.nowMs);
    cluster.hold = () => false;
    cluster.release();
    // The leader repeats its append meanwhile.
    cluster.advance(300);
    expect(cluster.member('a').appliedCommands()).toEqual([]);
    cluster.slowDisks.clear();
    cluster.run();
    expect(cluster.member('a').appliedCommands()).toEqual(['x']);
  });

  test('a heartbeat commits no entry that the follower was sent but has not acknowledged (guarantee 1)', () => {
    const cluster = ledByA(['a', 'b', 'c']);
    cluster.lose = ({ type, to }) => type === 'append-request' && to === 'c';
    cluster.propose('a', 'x');
    cluster.transcript();
    cluster.advance(100);
    expect(cluster.transcript().filter((line) => line.includes('heartbeat'))).toEqual([
      'a>b t2 heartbeat round 0 commit 3',
      'a>c t2 heartbeat round 0 commit 2',
    ]);
  });
});

describe('snapshots', () => {
  test('a leader does not count a snapshot that it has sent until the follower acknowledges it (guarantee 9)', () => {
    const cluster = ledByA(['a', 'b', 'c']);
    const leader = cluster.member('a');
    cluster.isolate('c');
    cluster.propose('a', 'x');
    leader.createSnapshot(cluster.nowMs);
    cluster.heal();
    cluster.hold = ({ type }) => type === 'snapshot-request';
    cluster.advance(300);
    expect(cluster.held).not.toEqual([]);
    expect(leader.node.progressOf(nodeId('c'))?.matchIndex).toBe(2);
    cluster.release();
    expect(leader.node.progressOf(nodeId('c'))?.matchIndex).toBe(3);
  });

  test('the response to a snapshot acknowledges no later entry, which may be another leader’s (guarantee 9)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1, 1, 2]);
    const metadata = { index: logIndex(2), term: term(1), configuration: subject.status.configuration };
    expect(
      subject.receive({ type: 'snapshot-request', from: nodeId('b'), to: nodeId('a'), term: term(3), metadata }),
    ).toMatchObject([{ type: 'append-response', success: true, matchIndex: 2 }]);
  });

  test('compaction keeps the entries that are applied but not yet durable (guarantee 9)', () => {
    const subject = new Subject(['a', 'b', 'c'], [1]);
    const { member } = subject;
    member.step({ type: 'receive', message: appendRequest('b', 1, [1, 1], [1], 2) }, 0);
    member.pull();
    member.completeApply(0);
    expect(subject.status).toMatchObject({ appliedIndex: 2, stableIndex: 1 });
    const metadata = { index: logIndex(2), term: term(1), configuration: subject.status.configuration };
    member.step({ type: 'snapshot-created', metadata, compactTo: metadata.index }, 0);
    expect(member.node.baseIndex).toBe(1);
  });
});

test('an append response confirms no read, because it may have been sent before the read (guarantees 1 and 8)', () => {
  const subject = new Subject();
  subject.becomeLeader();
  subject.member.node.requestRead(0);
  subject.settle();
  subject.receive(accepted('b', 1, 1));
  // A late response to an earlier heartbeat makes the leader count the confirmations.
  subject.receive({
    type: 'heartbeat-response',
    from: nodeId('c'),
    to: nodeId('a'),
    term: term(1),
    round: 0 as ReadRound,
  });
  expect(subject.status.commitIndex).toBe(1);
  expect(subject.member.reads).toEqual([]);
});

describe('membership changes', () => {
  test('a leader that has removed itself counts toward neither commits nor reads (guarantees 8 and 9)', () => {
    const cluster = ledByA(['a', 'b', 'c']);
    const leader = cluster.member('a');
    cluster.isolate('c');
    change(cluster, 'remove', 'a');
    expect(leader.node.status()).toMatchObject({ role: 'leader', configuration: { voters: ['b', 'c'] } });
    leader.node.requestRead(cluster.nowMs);
    cluster.propose('a', 'x');
    expect(leader.reads).toEqual([]);
    expect(leader.appliedCommands()).toEqual([]);
  });

  test('a leader appends no further configuration until the one that ends a joint change is applied (guarantee 1)', () => {
    const cluster = ledByA(['a'], ['b', 'c']);
    const leader = cluster.member('a');
    cluster.isolate('a');
    const joint = [nodeId('b'), nodeId('c')].map((node) => ({ type: 'add-voter' as const, node }));
    leader.node.proposeConfiguration(joint, cluster.nowMs);
    leader.pull();
    leader.completeWrite(cluster.nowMs);
    leader.pull();
    leader.completeApply(cluster.nowMs);
    // `run` would never return if each turn appended an entry.
    for (let turn = 0; turn < 3; turn++) leader.node.takeReady();
    expect(leader.logText()).toBe('1:(configuration) 2:(term-start) 2:(configuration) 2:(configuration)');
  });

  test('after a restart, every configuration in the log but the last counts as committed (guarantee 1)', () => {
    const cluster = ledByA(['a'], ['b', 'c']);
    const founder = cluster.member('a');
    // The founder commits the joint configuration alone. Leaving it needs another voter.
    cluster.isolate('a');
    change(cluster, 'add-voter', 'b', 'c');
    cluster.crash('a');
    cluster.restart('a');
    const { commitIndex, lastIndex, configuration } = founder.node.status();
    expect(founder.disk.hardState.commitIndex).toBeLessThan(commitIndex);
    expect(commitIndex).toBe(lastIndex - 1);
    expect(configuration).toMatchObject({ voters: ['a', 'b', 'c'], outgoing: ['a'] });
  });
});
