import { type TestCluster, testCluster } from 'lockd/testing';
import { describe, expect, test } from 'vitest';

/** Returns the virtual milliseconds that `work` needs. With any but 0, a plain `await` would hang. */
async function msFor(cluster: TestCluster, work: Promise<unknown>): Promise<number> {
  const startMs = cluster.date.getTime();
  await cluster.advanceUntil(work);
  return cluster.date.getTime() - startMs;
}

describe.each([1, 2])('calls that do not wait need no time on a test cluster (seed %i)', (seed) => {
  test('a client connects after killLeader(), and after restartNodes()', async () => {
    await using cluster = await testCluster({ seed });
    const connectThree = () => msFor(cluster, Promise.all([cluster.connect(), cluster.connect(), cluster.embed()]));
    for (let round = 1; round <= 2; round++) {
      await cluster.killLeader();
      expect(await connectThree()).toBe(0);
      await cluster.restartNodes();
      expect(await connectThree()).toBe(0);
    }
  });

  test.each([{ sessionTtl: '3s' }, { sessionTtl: '1m' }, { requestTimeout: 20 }] as const)(
    'a client with %o gets a free lock after an outage',
    async (options) => {
      await using cluster = await testCluster({ seed });
      const clients = [await cluster.connect(options), await cluster.connect(options), await cluster.connect(options)];
      await cluster.killLeader();
      await cluster.killLeader();
      await cluster.advance('5s');
      await cluster.restartNodes();
      expect(await msFor(cluster, Promise.all(clients.map((client, at) => client.acquire(`free-${at}`))))).toBe(0);
    },
  );
});

test('restartNodes() does not wait for a closed client', async () => {
  await using cluster = await testCluster();
  await (await cluster.connect()).close();
  expect(await msFor(cluster, cluster.restartNodes())).toBe(0);
});
