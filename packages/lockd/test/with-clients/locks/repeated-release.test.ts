import { setImmediate } from 'node:timers/promises';
import type { HeldLock, LockClient } from '@lockd/client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { testCluster } from '../../../src/testing/index.ts';

let reported: unknown[];
const report = (error: unknown): void => void reported.push(error);
beforeEach(() => {
  reported = [];
  process.on('unhandledRejection', report);
});
afterEach(() => void process.off('unhandledRejection', report));

const HOLDS: Record<string, (client: LockClient) => Promise<HeldLock>> = {
  'an exclusive lock': (client) => client.acquire('a'),
  'a shared lock': (client) => client.acquire('a', { mode: 'shared' }),
  'a lock with a lease': (client) => client.acquire('a', { lease: '1m' }),
  'a re-entry': async (client) => client.acquire('a', { reentrant: await client.acquire('a') }),
  'several names': (client) => client.acquireAll(['a', 'b']),
  permits: (client) => client.semaphore('a', { limit: 3 }).acquire({ permits: 2 }),
  'the lock of a finished withLock': (client) => client.withLock('a', (lock) => lock),
  'a finished term': (client) => client.election('a').run((term) => term.release().then(() => term)),
  'a finished job': async (client) => {
    const result = await client.once('a', { key: 'k', keep: '1d' }, (lock) => lock);
    return result.ran ? result.value : expect.unreachable();
  },
};

test.each(Object.entries(HOLDS))('a repeated release of %s fails only if it is awaited', async (_, hold) => {
  await using cluster = await testCluster();
  const client = await cluster.connect({ onReleaseError: report });
  const lock = await hold(client);
  const release = (): void => {
    for (const options of [undefined, undefined, { timeout: 5000 }, { signal: AbortSignal.abort() }])
      void lock.release(options);
  };
  release();
  await cluster.advance('1s');
  release();
  await expect(lock.release()).rejects.toMatchObject({ code: 'LOCKD_NOT_HELD' });
  await client.close({ force: true });
  release();
  await setImmediate();
  expect(reported).toEqual([]);
});

test('a repeated release of a keyed lock resolves to false', async () => {
  await using cluster = await testCluster();
  const { keyed } = await cluster.connect();
  const { key } = await keyed.acquire('a', { lease: '1m' });
  expect(await Promise.all([keyed.release('a', key), keyed.release('a', key)])).toEqual([true, false]);
});
