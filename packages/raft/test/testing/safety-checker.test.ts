import { expect, test } from 'vitest';
import { logIndex } from '../../src/core/ids.ts';
import { CoreCluster } from '../../src/testing/core-cluster.ts';

/** Returns a cluster of three with a few committed entries, whose leader is a. */
function working(): CoreCluster {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.propose('a', 'x', 'y');
  return cluster;
}

/** Deletes the vote or the entries from a member's disk, as a faulty disk would, and restarts the member. */
function spoil(cluster: CoreCluster, name: string, what: 'vote' | 'entries'): void {
  cluster.crash(name);
  const { disk } = cluster.member(name);
  if (what === 'vote') disk.hardState = { ...disk.hardState, votedFor: undefined };
  else {
    disk.entries.length = 1;
    disk.hardState = { ...disk.hardState, commitIndex: logIndex(0) };
  }
  cluster.restart(name);
}

test('the safety checker accepts a correct cluster', () => {
  expect(working().checker.committedCount).toBeGreaterThan(3);
});

test('the safety checker detects a second vote in one term', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.elect('a');
  cluster.isolate('a');
  spoil(cluster, 'b', 'vote');
  const { id: to, node } = cluster.member('b');
  const { term } = node.status();
  const last = { lastLogIndex: logIndex(100), lastLogTerm: term };
  expect(() => {
    cluster.deliver({
      ...{ type: 'vote-request', from: cluster.member('c').id, to, term },
      ...{ ...last, preVote: false, transfer: true },
    });
    cluster.run();
  }).toThrow('one vote a term');
});

test('the safety checker detects a leader that lacks a committed entry', () => {
  const cluster = working();
  cluster.isolate('a');
  spoil(cluster, 'b', 'entries');
  spoil(cluster, 'c', 'entries');
  expect(() => cluster.elect('b')).toThrow('leader completeness');
});

// Covers known bug 20 of the list in test/faults.test.ts.
test('the safety checker detects a commit of an entry that is not durable on a quorum', () => {
  const cluster = working();
  cluster.slowDisks.add('b').add('c');
  cluster.propose('a', 'z');
  const { id: to, node } = cluster.member('a');
  const { term, lastIndex } = node.status();
  expect(() => {
    cluster.deliver({
      ...{ type: 'append-response', from: cluster.member('b').id, to, term, success: true },
      ...{ matchIndex: lastIndex, hintIndex: lastIndex, hintTerm: term },
    });
    cluster.run();
  }).toThrow('durable commit');
});
