/** Programs that were written for `lockd/service` 0.1. */
import { expect, test, vi } from 'vitest';
import { NodeService } from '../../src/node/node-service.ts';
import { testCluster } from '../../src/testing/index.ts';

const open = NodeService.open.bind(NodeService);

test.each(['not allowed', ''])('acceptClient refuses a client if the refusal is the string %j', async (refusal) => {
  let isRefusing = false;
  vi.spyOn(NodeService, 'open').mockImplementation(async (...args) => {
    const service = await open(...args);
    const accept = service.acceptClient.bind(service);
    service.acceptClient = (socket, subprotocol) => accept(socket, subprotocol, isRefusing ? refusal : undefined);
    return service;
  });
  await using cluster = await testCluster();
  isRefusing = true;
  await expect(cluster.advanceUntil(cluster.connect())).rejects.toMatchObject({ code: 'LOCKD_UNAUTHORIZED' });
});

test('nodes whose storage has only the methods of 0.1 form a cluster at level 1, which survives a failover', async () => {
  const methods = [
    'recover',
    'bootstrap',
    'persist',
    'compact',
    'createSnapshot',
    'openSnapshot',
    'rememberClusterId',
    'markDamaged',
    'freeBytes',
    'close',
  ] as const;
  vi.spyOn(NodeService, 'open').mockImplementation((configuration, { storage, ...environment }) => {
    const old = Object.fromEntries(methods.map((name) => [name, storage[name].bind(storage)]));
    return open(configuration, { ...environment, storage: old as never });
  });
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const lock = await client.acquire('a');
  await cluster.killLeader();
  await cluster.advance('30s');
  expect(lock.held).toBe(true);
  expect(await client.status()).toMatchObject({ level: 1 });
});
