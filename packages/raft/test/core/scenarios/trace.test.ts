/** Tests that a node's trace events alone are enough to reconstruct its state. */
import { expect, test } from 'vitest';
import { configurationOf } from '../../../src/core/membership.ts';
import type { TraceEvent } from '../../../src/core/trace.ts';
import { CoreCluster } from '../../../src/testing/core-cluster.ts';
import { textOf } from '../../../src/testing/core-member.ts';

const eventsOf = (cluster: CoreCluster, name: string): TraceEvent[] =>
  cluster.trace.filter(({ state }) => state.node === name);

test('a Raft node’s trace events show its election, appends and commits in order', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.propose('a', 'x');
  const steps = eventsOf(cluster, 'a')
    .filter(({ type }) => type !== 'send' && type !== 'receive')
    .map(
      ({ type, state }) =>
        `${type}: ${state.role} ${state.term} ${state.votedFor} ${state.commitIndex}/${state.lastIndex}`,
    );
  expect(steps).toEqual([
    'start: follower 1 undefined 1/1',
    'configuration: follower 1 undefined 1/1',
    'role: pre-candidate 1 undefined 1/1',
    'role: candidate 2 a 1/1',
    'durable: candidate 2 a 1/1',
    'role: leader 2 a 1/1',
    'append: leader 2 a 1/2',
    'durable: leader 2 a 1/2',
    'commit: leader 2 a 2/2',
    'append: leader 2 a 2/3',
    'durable: leader 2 a 2/3',
    'commit: leader 2 a 3/3',
  ]);
  expect(cluster.trace.every(({ state }) => state.configuration.voters.length === 3)).toBe(true);
  const appended = eventsOf(cluster, 'b').flatMap((event) => (event.type === 'append' ? [event.run] : []));
  expect(appended.map((run) => textOf(run.entry(run.firstIndex)))).toEqual(['(term-start)', 'x']);
});

test('a Raft node’s trace shows a restart as a second start event with the persisted state', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.propose('a', 'x');
  cluster.crash('b');
  cluster.restart('b');
  const starts = eventsOf(cluster, 'b').filter(({ type }) => type === 'start');
  expect(starts.map(({ state }) => [state.term, state.votedFor, state.lastIndex])).toEqual([
    [1, undefined, 1],
    [2, 'a', 3],
  ]);
});

test('the trace event of a completed write reports the term that was written, even if the node’s term has advanced since', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.slowDisks.add('c');
  cluster.propose('a', 'x');
  cluster.crash('a');
  cluster.lose = ({ to, type }) => to === 'c' && type === 'append-request';
  cluster.advance(700);
  cluster.member('b').step({ type: 'campaign' }, cluster.nowMs);
  cluster.run();
  cluster.member('c').completeWrite(cluster.nowMs);
  const event = eventsOf(cluster, 'c').at(-1);
  expect(event).toMatchObject({
    type: 'durable',
    hardState: { term: 2 },
    state: { term: 3, votedFor: 'b', stableIndex: 3 },
  });
  cluster.crash('c');
  cluster.restart('c');
  expect(eventsOf(cluster, 'c').find(({ type, state }) => type === 'start' && state.lastIndex === 3)?.state.term).toBe(
    2,
  );
});

test('a Raft node’s trace shows that a snapshot replaces the log at once, but is durable only after its installation', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.isolate('c');
  cluster.propose('a', 'x', 'y');
  cluster.member('a').createSnapshot(cluster.nowMs);
  cluster.heal();
  cluster.trace.length = 0;
  cluster.advance(400);
  const steps = eventsOf(cluster, 'c')
    .filter(({ type }) => type === 'snapshot' || type === 'configuration' || type === 'durable')
    .map(({ type, state }) => `${type} ${state.stableIndex}/${state.lastIndex}`);
  expect(steps.slice(0, 3)).toEqual(['snapshot 2/4', 'configuration 4/4', 'durable 4/4']);
  expect(eventsOf(cluster, 'c').at(-1)?.state.configuration).toEqual(
    configurationOf(cluster.members.map(({ id }) => id)),
  );
});
