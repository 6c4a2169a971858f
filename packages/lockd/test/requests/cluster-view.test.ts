import type { Member } from '@lockd/client/protocol';
import { nodeId, type RaftStatus } from '@lockd/raft';
import { expect, test } from 'vitest';
import { ClusterView } from '../../src/requests/cluster-view.ts';

function statusOf(...voters: string[]): RaftStatus {
  const configuration = { voters: voters.map(nodeId), outgoing: [], learners: [], learnersNext: [], autoLeave: false };
  return { role: 'follower', configuration } as unknown as RaftStatus;
}

test('a node tells clients that leases have a grace period only while every member is known to support it', () => {
  const giving = new Set(['n1', 'n2']);
  const broadcasts: boolean[] = [];
  const view = new ClusterView(statusOf(), {
    clientAddressOf: () => undefined,
    givesLeaseGrace: (node) => giving.has(node),
    broadcast: (message: readonly [string, boolean | object | null | readonly Member[]]) => {
      if (message[0] === 'lease-grace') broadcasts.push(message[1] as boolean);
    },
  });
  expect(view.hasLeaseGrace()).toBe(false);
  // The third member may run another version, and may become the next leader.
  view.update(statusOf('n1', 'n2', 'n3'), nodeId('n1'));
  expect([view.hasLeaseGrace(), broadcasts]).toEqual([false, []]);
  giving.add('n3');
  view.peersChanged();
  expect([view.hasLeaseGrace(), broadcasts]).toEqual([true, [true]]);
  view.update(statusOf('n1', 'n2', 'n3', 'n4'), nodeId('n1'));
  expect([view.hasLeaseGrace(), broadcasts]).toEqual([false, [true, false]]);
});
