import { type ConfigurationChange, nodeId } from '@lockd/raft';
import { expect, test } from 'vitest';
import { addressesOf, peerAddressOf } from '../../src/testing/simulated-node.ts';
import { simulatedHosts } from '../support/simulated-hosts.ts';

test.each([
  ['another member', 'n1'],
  ['the successor', 'n3'],
])('a member that has missed a replacement gives up its link to the old machine, if %s leads', async (_, next) => {
  const { time, internet, start } = simulatedHosts('replacement');
  const initialCluster = addressesOf(['n1', 'n2', 'n3', 'n4', 'n5']);
  const found = (name: string) => start(name, undefined, { name, initialCluster });
  const [leader, lagging] = [await found('n1'), await found('n2')];
  for (const name of ['n3', 'n4', 'n5']) await found(name);
  await time.pass(3000);
  const change = async (type: ConfigurationChange['type']): Promise<void> => {
    expect(leader.driver.proposeConfiguration([{ type, node: nodeId('n3') }]).type).toBe('accepted');
    await time.pass(6000);
  };

  for (const apart of ['n2', 'n3']) {
    for (const other of ['n1', 'n4', 'n5', 'new']) {
      internet.cut(apart, other);
      internet.cut(other, apart);
    }
  }
  await change('remove');
  await change('add-learner');
  leader.driver.proposeAddress(nodeId('n3'), { peer: peerAddressOf('new'), client: undefined, isGiven: true });
  const successor = await start('new', undefined, { name: 'n3', initialCluster: new Map(), join: addressesOf(['n1']) });
  await time.pass(6000);
  await change('add-voter');
  leader.driver.transferLeadership(nodeId(next));
  await time.pass(1000);
  expect(lagging.service.status().peers).toEqual(['n3']);

  internet.mendAll();
  await time.pass(20_000);
  expect(successor.service.status().peers).toEqual(['n1', 'n2', 'n4', 'n5']);
  expect(lagging.driver.status().leader).toBe(next);
});
