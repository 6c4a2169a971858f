import { nodeId } from '@lockd/raft';
import { expect, test } from 'vitest';
import { addressesOf, peerAddressOf } from '../../src/testing/simulated-node.ts';
import { simulatedHosts } from '../support/simulated-hosts.ts';

test('a newcomer that was refused dials a member again, although the former machine of that member keeps probing it', async () => {
  const { time, start } = simulatedHosts('probes');
  const initialCluster = addressesOf(['n1', 'n2', 'n3']);
  const found = (name: string) => start(name, undefined, { name, initialCluster });
  const [n1, n2, n3] = [await found('n1'), await found('n2'), await found('n3')];
  await time.pass(3000);
  const replace = async (name: string, host: string): Promise<void> => {
    const node = nodeId(name);
    for (const type of ['remove', 'add-learner'] as const) {
      expect(n3.driver.proposeConfiguration([{ type, node }]).type).toBe('accepted');
      await time.pass(100);
    }
    n3.driver.proposeAddress(node, { peer: peerAddressOf(host), client: undefined, isGiven: true });
    await time.pass(20_000);
  };
  n1.driver.transferLeadership(nodeId('n3'));
  await time.pass(1000);

  n2.kill();
  await start('new', undefined, { name: 'n2', initialCluster: new Map(), join: addressesOf(['n1', 'n3']) });
  await replace('n2', 'new');
  n3.driver.proposeConfiguration([{ type: 'add-voter', node: nodeId('n2') }]);
  await time.pass(1000);

  n1.kill();
  const join = new Map([...addressesOf(['n3']), ['n2', peerAddressOf('new')]]);
  // The longest delays, so that each probe of the former machine comes before the next redial.
  const newcomer = await start(
    'n1',
    undefined,
    { name: 'n1', initialCluster: new Map(), join },
    { random: (bound) => bound - 1 },
  );
  await start('n2', n2.disk, { name: 'n2', initialCluster });
  await replace('n1', 'n1');
  expect(newcomer.service.status().peers?.toSorted()).toEqual(['n2', 'n3']);
});
