import type { LockClient } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';

let cluster: TestCluster;
let one: LockClient;
let other: LockClient;
beforeEach(async () => {
  cluster = await testCluster();
  [one, other] = [await cluster.connect(), await cluster.connect()];
});
afterEach(() => cluster.close());

const codeOf = (error: { code: string }): string => error.code;

test('of two clients that wait for each other, one gets LOCKD_DEADLOCK and the other proceeds', async () => {
  const nested = (client: LockClient, first: string, second: string): Promise<string> =>
    client
      .withLock(first, async () => {
        await cluster.sleep('1s');
        return client.withLock(second, { wait: '10m' }, () => 'done');
      })
      .catch(codeOf);
  const both = Promise.all([nested(one, 'a', 'b'), nested(other, 'b', 'a')]);
  await cluster.advance('10s');
  expect((await both).sort()).toEqual(['LOCKD_DEADLOCK', 'done']);
});

test('a nested lock overtakes an acquireAll that is waiting for the caller’s outer lock', async () => {
  const code = one
    .withLock('a', async () => {
      void other.acquireAll(['a', 'b'], { wait: '5m' }).catch(() => {});
      await cluster.sleep('1s');
      return one.withLock('b', () => 'done');
    })
    .catch(codeOf);
  expect(await cluster.advanceUntil(code)).toBe('done');
});

test('sixty independent deadlocks are all broken within ten seconds', { tags: 'thorough' }, async () => {
  const nested = (client: LockClient, first: string, second: string): Promise<string> =>
    client
      .withLock(first, () => cluster.sleep('1s').then(() => client.withLock(second, { wait: '9s' }, () => 'done')))
      .catch(codeOf);
  const pairs = Array.from({ length: 60 }, (_, n) => [nested(one, `a${n}`, `b${n}`), nested(other, `b${n}`, `a${n}`)]);
  const codes = await cluster.advanceUntil(Promise.all(pairs.flat()));
  expect(codes.sort()).toEqual([...Array(60).fill('LOCKD_DEADLOCK'), ...Array(60).fill('done')]);
});

test('of two callers that each hold one of two permits and wait for another, one gets LOCKD_DEADLOCK', async () => {
  const both = [0, 1].map(async () => {
    const semaphore = (await cluster.connect({ deadlockAfter: '3s' })).semaphore('pool', { limit: 2 });
    const inner = () => semaphore.withPermit(() => 'done', { wait: '10m' });
    return semaphore.withPermit(() => cluster.sleep('1s').then(inner)).catch(codeOf);
  });
  expect((await cluster.advanceUntil(Promise.all(both))).sort()).toEqual(['LOCKD_DEADLOCK', 'done']);
});

test('a shared withLock() nested in a shared withLock() of the same name is granted although a writer waits', async () => {
  const reader = await cluster.connect({ deadlockAfter: '3s' });
  const result = reader.withLock('x', { mode: 'shared' }, async () => {
    const written = other.withLock('x', () => 'written');
    await cluster.sleep('1s');
    return { read: await reader.withLock('x', { mode: 'shared' }, () => 'read'), written };
  });
  const { read, written } = await cluster.advanceUntil(result);
  expect([read, await cluster.advanceUntil(written)]).toEqual(['read', 'written']);
});

test('if one lock of an acquireAll() is stolen, its other locks, even re-entered ones, are freed as soon as the holder is notified', async () => {
  const all = await one.acquireAll(['x', 'y']);
  const inner = await one.acquire('y', { reentrant: all });
  await other.acquire('x', { steal: true });
  await cluster.advanceUntil(other.acquire('y', { wait: '1s' }));
  expect(inner.held).toBe(false);
});
