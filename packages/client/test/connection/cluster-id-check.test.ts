import { connect, type LockClient } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { outcome } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

/** Two clusters whose endpoints are mixed in one list. The second has the ID `other`. */
function twoClusters(sizes: readonly [number, number] = [3, 1]): {
  readonly world: World;
  readonly clusters: readonly [ScriptedCluster, ScriptedCluster];
  readonly endpoints: readonly string[];
  readonly start: (options?: object) => ReturnType<typeof outcome<LockClient>>;
} {
  const world = new World();
  const named = (prefix: string, count: number): string[] =>
    Array.from({ length: count }, (_, index) => `fake://${prefix}${index + 1}`);
  const clusters = [
    new ScriptedCluster(world, named('n', sizes[0])),
    new ScriptedCluster(world, named('m', sizes[1]), 'other'),
  ] as const;
  const endpoints = clusters.flatMap((cluster) => cluster.endpoints);
  let seed = 0;
  const start = (options: object = {}): ReturnType<typeof outcome<LockClient>> =>
    outcome(
      connect({
        endpoints,
        clock: world.clock,
        random: fixedRandom(++seed),
        transport: {
          open: (endpoint, handler) =>
            (clusters.find((cluster) => cluster.endpoints.includes(endpoint)) as ScriptedCluster).transport.open(
              endpoint,
              handler,
            ),
        },
        ...options,
      }),
    );
  return { world, clusters, endpoints, start };
}

/** Returns the lock, or the error of `connect` or `acquire`. */
async function lockedBy(world: World, connecting: ReturnType<typeof outcome<LockClient>>): Promise<unknown> {
  await world.advance(100);
  if (connecting.value === undefined) return connecting.error;
  const acquiring = outcome(connecting.value.acquire('payout', { wait: '1s' }));
  await world.advance(5000);
  return acquiring.value ?? acquiring.error;
}

describe('endpoints of two clusters in one list', () => {
  test('a client whose endpoints belong to two clusters gets no lock, and its error names the addresses and clusters', async () => {
    const { world, clusters, start } = twoClusters();
    for (let client = 0; client < 8; client++) {
      const result = await lockedBy(world, start());
      expect(result).toMatchObject({ code: 'LOCKD_PROTOCOL', retryable: false, outcome: 'not-applied' });
      const { message } = result as Error;
      for (const text of ['fake://m1', 'fake://n2', 'fake', 'other', 'clusterId']) expect(message).toContain(text);
    }
    expect(clusters.flatMap((cluster) => cluster.grants)).toEqual([]);
  });

  test('a client with `clusterId` acquires locks only in that cluster, even if its endpoints include another one', async () => {
    const { world, clusters, start } = twoClusters();
    for (let client = 0; client < 4; client++) {
      const connecting = start({ clusterId: 'other' });
      expect(await lockedBy(world, connecting)).toMatchObject({ held: true });
      void connecting.value?.close({ force: true });
      await world.settle();
    }
    expect([clusters[0].grants.length, clusters[1].grants.length]).toEqual([0, 4]);
  });

  test('connect() fails immediately if no endpoint belongs to its `clusterId`, and the error names the clusters that it found', async () => {
    const { world, start } = twoClusters();
    const connecting = start({ clusterId: 'third' });
    await world.advance(1000);
    expect(connecting.error).toMatchObject({
      code: 'LOCKD_PROTOCOL',
      message: expect.stringMatching(/no endpoint belongs to cluster third.*fake:\/\/m1 belongs to other/),
    });
  });

  test('connect() with `clusterId` keeps retrying while that cluster is down and another one responds', async () => {
    const { world, clusters, start } = twoClusters();
    for (const endpoint of clusters[0].endpoints) clusters[0].kill(endpoint);
    const connecting = start({ clusterId: 'fake' });
    await world.advance(3000);
    expect(connecting.state).toBe('pending');
    for (const endpoint of clusters[0].endpoints) clusters[0].start(endpoint);
    clusters[0].elect('fake://n1');
    await world.advance(3000);
    expect(connecting.value?.session).toBe(clusters[0].session.id);
  });

  test('clients whose endpoints belong to two clusters that are both still bootstrapping get locks from at most one', async () => {
    const { world, clusters, start } = twoClusters([1, 1]);
    clusters[0].wipe('fake');
    clusters[1].wipe('other');
    // Each client starts with a different endpoint.
    const connecting = [0.1, 0.9].map((next) => start({ random: { ...fixedRandom(10 * next), next: () => next } }));
    await world.advance(100);
    for (const { value } of connecting) if (value !== undefined) void outcome(value.acquire('payout'));
    await world.advance(1000);
    expect(clusters.map((cluster) => cluster.isFounded)).toEqual([true, true]);
    expect(clusters.filter((cluster) => cluster.grants.length > 0).length).toBeLessThanOrEqual(1);
  });

  test('inspect() rejects with LOCKD_PROTOCOL if the endpoints turn out to belong to two clusters', async () => {
    const { world, clusters, start } = twoClusters();
    world.delayMs = 5;
    // The second cluster responds only after the session is open.
    for (const endpoint of clusters[1].endpoints) clusters[1].stop(endpoint);
    const connecting = start({ endpoints: ['fake://n1', 'fake://m1'] });
    await world.advance(600);
    clusters[1].resume('fake://m1');
    await world.advance(100);
    const reading = outcome((connecting.value as LockClient).inspect('a'));
    await world.advance(1000);
    expect(reading.error).toMatchObject({ code: 'LOCKD_PROTOCOL' });
  });
});

describe('one cluster', () => {
  test('an unresponsive endpoint does not delay connect, and delays the first lock by at most 500 ms', async () => {
    const { world, clusters, start } = twoClusters([3, 1]);
    const [cluster, dead] = clusters;
    dead.stop('fake://m1');
    const connecting = start({ endpoints: ['fake://n1', 'fake://m1', 'fake://n2'], random: fixedRandom(5) });
    await world.settle();
    expect(connecting.state).toBe('fulfilled');
    const acquiring = outcome((connecting.value as LockClient).acquire('a'));
    await world.advance(490);
    expect([acquiring.state, cluster.grants.length]).toEqual(['pending', 0]);
    await world.advance(20);
    expect(acquiring.value?.held).toBe(true);
  });

  test('an endpoint that refuses connections does not delay the first lock', async () => {
    const { world, clusters, start } = twoClusters([3, 3]);
    for (const endpoint of clusters[1].endpoints) clusters[1].kill(endpoint);
    const connecting = start();
    await world.advance(100);
    const acquiring = outcome((connecting.value as LockClient).acquire('a'));
    await world.settle();
    expect(acquiring.value?.held).toBe(true);
  });

  test('an acquire that is aborted while the client checks the cluster ID of its endpoints is never sent', async () => {
    const { world, clusters, start } = twoClusters([1, 1]);
    clusters[1].stop('fake://m1');
    const connecting = start({ endpoints: ['fake://n1', 'fake://m1'], random: fixedRandom(5) });
    await world.advance(600);
    const fresh = start({ endpoints: ['fake://n1', 'fake://m1'], random: fixedRandom(5) });
    await world.settle();
    const controller = new AbortController();
    const acquiring = outcome((fresh.value as LockClient).acquire('a', { signal: controller.signal }));
    controller.abort('enough');
    await world.settle();
    expect([connecting.state, acquiring.error]).toEqual(['fulfilled', 'enough']);
    await world.advance(3000);
    expect(clusters[0].sent('acquire')).toEqual([]);
  });

  test('a client checks the cluster ID of 64 endpoints with at most 8 connections at a time, and keeps only one open', async () => {
    const { world, clusters, start } = twoClusters([64, 1]);
    const [cluster] = clusters;
    let most = 0;
    cluster.intercept = () => {
      most = Math.max(most, cluster.connections.size);
      return false;
    };
    world.delayMs = 2;
    const connecting = start({ endpoints: cluster.endpoints });
    await world.advance(2000);
    expect(connecting.state).toBe('fulfilled');
    expect(new Set(cluster.dials).size).toBe(64);
    expect(most).toBeLessThanOrEqual(8);
    expect(cluster.connections.size).toBe(1);
  });

  test('a client with a single endpoint, such as a load balancer, dials it only once', async () => {
    const { world, clusters, start } = twoClusters([1, 1]);
    start({ endpoints: ['fake://n1'] });
    await world.settle();
    expect(clusters[0].dials).toEqual(['fake://n1']);
  });
});

const OPERATIONS = [
  ['reset-completion', (client: LockClient) => client.resetCompletion('job', 'key')],
  ['unreserve', (client: LockClient) => client.unreserve('a')],
  ['set-limit', (client: LockClient) => client.semaphore('a', { limit: 1 }).setLimit(2)],
  ['count-down', (client: LockClient) => client.latch('a', { count: 1 }).countDown('key')],
] as const;

test.each(OPERATIONS)(
  'close() waits for a request of the type %s that is delayed while the client checks the cluster ID of its endpoints',
  async (type, call) => {
    const { world, clusters, start } = twoClusters();
    clusters[1].stop('fake://m1');
    const connecting = start({ random: { ...fixedRandom(), next: () => 0 } });
    await world.advance(100);
    const client = connecting.value as LockClient;
    const results = outcome(Promise.all([call(client), client.close()]));
    await world.advance(1000);
    expect([results.state, clusters[0].sent(type).length, clusters[0].sessions.size]).toEqual(['fulfilled', 1, 0]);
  },
);

test.each(OPERATIONS)(
  'a client never sends a request of the type %s if its endpoints belong to two clusters',
  async (type, call) => {
    const { world, clusters, start } = twoClusters();
    // The node of the second cluster responds after the session is open.
    clusters[1].stop('fake://m1');
    const connecting = start({ random: { ...fixedRandom(), next: () => 0 } });
    await world.advance(100);
    const client = connecting.value as LockClient;
    const early = outcome<unknown>(call(client));
    await world.advance(100);
    clusters[1].resume('fake://m1');
    await world.advance(100);
    const late = outcome<unknown>(call(client));
    await world.advance(100);
    expect([early.error, late.error]).toMatchObject([{ code: 'LOCKD_PROTOCOL' }, { code: 'LOCKD_PROTOCOL' }]);
    expect(clusters.flatMap((cluster) => cluster.sent(type))).toEqual([]);
  },
);
