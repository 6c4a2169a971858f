import { PROTOCOL_VERSION, SUBPROTOCOL_JSON } from '@lockd/client/protocol';
import { nodeId } from '@lockd/raft';
import { expect, test } from 'vitest';
import { addressesOf, clientUrlOf, peerAddressOf } from '../../src/testing/simulated-node.ts';
import { simulatedHosts } from '../support/simulated-hosts.ts';

test('a node that has forwarded its own removal does not repeat it after it is added again', async () => {
  const { time, internet, start } = simulatedHosts('removal');
  const initialCluster = addressesOf(['n1', 'n2', 'n3']);
  const found = (name: string) => start(name, undefined, { name, initialCluster });
  const [leader, other, removed] = [await found('n1'), await found('n2'), await found('n3')];
  await time.pass(3000);
  expect(leader.service.isServing).toBe(true);

  const socket = internet.dial(other.party, 'n3', clientUrlOf('n3'), [SUBPROTOCOL_JSON]);
  const hello = ['hello', { version: PROTOCOL_VERSION, client: 'test', credentials: null, clusterId: null }];
  socket.on('open', () => socket.send(JSON.stringify([hello, ['admin', 1, 'member-remove', { name: 'n3' }]])));
  await time.pass(500);
  expect(removed.driver.condition()).toBe('removed');

  const node = nodeId('n3');
  leader.driver.proposeConfiguration([{ type: 'add-learner', node }]);
  leader.driver.proposeAddress(node, { peer: peerAddressOf('n3'), client: undefined, isGiven: true });
  await time.pass(6000);
  expect(leader.driver.status().configuration.learners).toEqual(['n3']);
  expect(removed.driver.condition()).toBe('serving');
});
