import { expect, test } from 'vitest';
import { logIndex, type ReadRound } from '../../../src/core/ids.ts';
import { CoreCluster } from '../../../src/testing/core-cluster.ts';

// A candidate holds its vote requests until its term is on disk. It must drop them if its campaign ends meanwhile.
test('a candidate that becomes follower before its own vote is durable sends no vote requests', () => {
  const cluster = new CoreCluster(['a', 'b', 'c']);
  cluster.run();
  cluster.slowDisks.add('b');
  const { id: from } = cluster.member('c');
  const b = cluster.member('b');
  b.step({ type: 'campaign' }, cluster.nowMs);
  cluster.run();
  const { role, term } = b.node.status();
  expect(role).toBe('candidate');
  const round = 0 as ReadRound;
  b.step(
    { type: 'receive', message: { type: 'heartbeat', from, to: b.id, term, commitIndex: logIndex(0), round } },
    cluster.nowMs,
  );
  expect(b.node.status().role).toBe('follower');
  cluster.delivered.length = 0;
  b.completeWrite(cluster.nowMs);
  cluster.run();
  expect(cluster.delivered.filter((message) => message.type === 'vote-request')).toEqual([]);
});
