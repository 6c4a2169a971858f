import { createHash } from 'node:crypto';
import type { ConnectOptions, LockClient } from '@lockd/client';
import { expect, test } from 'vitest';
import { redisForLocks } from '../../src/redis/index.ts';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connecting, outcome, type Scene } from '../support/setup.ts';
import { World } from '../support/world.ts';

async function withQuota(quota: number, options: Partial<ConnectOptions> = {}): Promise<Scene> {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  const credentials = 'token of app';
  const sha256 = createHash('sha256').update(credentials).digest('hex');
  cluster.accessText = JSON.stringify({ app: { sha256, use: '', quota } });
  cluster.restore([]);
  return { world, cluster, client: await connecting(world, cluster, { credentials, ...options }) };
}

const ACQUIRES: [string, (client: LockClient, name: string) => Promise<unknown>][] = [
  ['acquire', (client, name) => client.acquire(name)],
  ['tryLock', (client, name) => client.tryLock(name)],
  ['acquireAll', (client, name) => client.acquireAll([name])],
  ['keyed.acquire with wait: 0', (client, name) => client.keyed.acquire(name, { lease: '1m', wait: 0 })],
  [
    'keyed.acquire with wait: Infinity',
    (client, name) => client.keyed.acquire(name, { lease: '1m', wait: Number.POSITIVE_INFINITY }),
  ],
  ['the Redis adapter', (client, name) => redisForLocks(client, { onError: () => {} }).setnx(name, 'value')],
];

test.each(ACQUIRES)(
  "a lock call (%s) fails immediately with LOCKD_OVERLOADED if the credential's lock quota is used up",
  async (_name, acquire) => {
    const { world, client } = await withQuota(1);
    const result = outcome(client.acquire('a').then(() => acquire(client, 'b')));
    await world.settle();
    expect(result.error).toMatchObject({ code: 'LOCKD_OVERLOADED', retryable: true, outcome: 'not-applied' });
  },
);

test.each(ACQUIRES)(
  'with awaitRelease: false, a lock call (%s) can use the lock quota that a pending release frees',
  async (_name, acquire) => {
    const { world, cluster, client } = await withQuota(1, { awaitRelease: false });
    const result = outcome(client.withLock('a', () => {}).then(() => acquire(client, 'b')));
    await world.advance(500);
    expect([result.error, cluster.holder('b')]).toEqual([undefined, expect.anything()]);
  },
);

test.each(ACQUIRES)(
  'with awaitRelease: false, a lock call (%s) fails with LOCKD_OVERLOADED if the lock quota is still full after the pending release',
  async (_name, acquire) => {
    const { world, client } = await withQuota(1, { awaitRelease: false });
    const results = outcome(
      client.withLock('a', () => {}).then(() => Promise.allSettled([acquire(client, 'b'), acquire(client, 'c')])),
    );
    await world.advance(500);
    expect(results.value).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'LOCKD_OVERLOADED' } }]);
  },
);

test('with awaitRelease: false, four workers that repeatedly lock never exceed a quota of four locks', async () => {
  const { world, client } = await withQuota(4, { awaitRelease: false });
  world.delayMs = 1;
  const work = async (worker: number): Promise<void> => {
    for (let round = 0; round < 10; round++)
      await client.withLock(`${worker}`, () => new Promise<void>((done) => world.clock.after(worker, done)));
  };
  const result = outcome(Promise.all([0, 1, 2, 3].map(work)));
  await world.advance(1000);
  expect(result).toMatchObject({ state: 'fulfilled' });
});
