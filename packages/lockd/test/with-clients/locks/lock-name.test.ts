import type { LockClient } from '@lockd/client';
import { testCluster } from 'lockd/testing';
import { expect, test } from 'vitest';

type Call = (client: LockClient, options: { readonly wait: number }) => Promise<unknown>;
const work = (): void => {};

test.each<[string, Call]>([
  ['acquire', (client, options) => client.acquire('a', options)],
  [
    'withLock in another lock',
    (client, options) => client.withLock('outer', () => client.withLock('a', options, work)),
  ],
  ['withAll', (client, options) => client.withAll(['a', 'b'], options, work)],
  ['once', (client, options) => client.once('a', { key: 'k', keep: '1d', ...options }, work)],
  ['withPermit', (client, options) => client.semaphore('a', { limit: 1 }).withPermit(work, options)],
  ['latch.wait', (client, options) => client.latch('a', { count: 1 }).wait(options)],
  ['keyed.acquire', (client, options) => client.keyed.acquire('a', { lease: '1m', ...options })],
])('the error of %s has the name of the busy lock, without the prefix, and a timeout names `wait`', async (_, call) => {
  await using cluster = await testCluster();
  await (await cluster.connect()).acquire('shop/a');
  const client = await cluster.connect({ prefix: 'shop/' });
  await expect(call(client, { wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY', lockName: 'a' });
  await expect(cluster.advanceUntil(call(client, { wait: 1000 }))).rejects.toMatchObject({
    code: 'LOCKD_WAIT_TIMEOUT',
    lockName: 'a',
    message: expect.stringContaining('raise `wait`'),
  });
});

test('an error that is used as an abort reason keeps the name of its own lock', async () => {
  await using cluster = await testCluster();
  const client = await cluster.connect();
  await client.acquireAll(['a', 'b']);
  const controller = new AbortController();
  const waiting = client.acquire('a', { signal: controller.signal });
  await client.acquire('b', { wait: 0 }).catch((error: unknown) => controller.abort(error));
  await expect(waiting).rejects.toMatchObject({ lockName: 'b' });
});

test.each<[string, (client: LockClient) => Promise<unknown>]>([
  ['LOCKD_NOT_HELD', (client) => client.keyed.extend('a', 'a key that nobody has used', '1m')],
  ['LOCKD_NOT_HELD', async (client) => (await client.withLock('a', (lock) => lock)).assertHeld()],
  ['LOCKD_SELF_DEADLOCK', (client) => client.withLock('a', () => client.acquire('a'))],
  [
    'LOCKD_CONFLICT',
    async (client) => {
      await client.acquire('a', { mode: 'shared' });
      await client.withLock('a', { mode: 'shared' }, (lock) => lock.upgrade());
    },
  ],
])('%s has the name of its lock', async (code, call) => {
  await using cluster = await testCluster();
  await expect(cluster.advanceUntil(call(await cluster.connect()))).rejects.toMatchObject({ code, lockName: 'a' });
});
