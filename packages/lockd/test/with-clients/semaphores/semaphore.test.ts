import type { LockClient, Semaphore } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';

let cluster: TestCluster;
let before: LockClient;
let after: LockClient;
beforeEach(async () => {
  cluster = await testCluster();
  [before, after] = [await cluster.connect(), await cluster.connect()];
});
afterEach(() => cluster.close());

/** Acquires and releases permits continuously, like a service under steady load. */
async function worker(semaphore: Semaphore, limit: number, held: number[], until: AbortSignal): Promise<number> {
  let jobs = 0;
  for (; !until.aborted; jobs += 1) {
    const lock = await semaphore.acquire();
    held.push(limit);
    // The number of holders never exceeds the smallest limit among them.
    expect(held.length).toBeLessThanOrEqual(Math.min(...held));
    await cluster.sleep('100ms');
    held.splice(held.indexOf(limit), 1);
    await lock.release();
  }
  return jobs;
}

test('a rolling deploy that changes a semaphore’s limit starves no worker and exceeds no holder’s limit', async () => {
  const stop = new AbortController();
  const old = before.semaphore('jobs', { limit: 3 });
  const next = after.semaphore('jobs', { limit: 5 });
  const held: number[] = [];
  const workers = [old, old, old, old, next, next, next, next].map((semaphore) =>
    worker(semaphore, semaphore === old ? 3 : 5, held, stop.signal),
  );
  const ended = Promise.all(workers);
  await Promise.race([ended, cluster.advance('1s')]);
  stop.abort();
  const jobs = await cluster.advanceUntil(ended);
  expect(Math.min(...jobs)).toBeGreaterThan(0);
});

test('a deploy can turn a lock into a semaphore, and permits are never held together with the lock', async () => {
  const lock = await before.acquire('jobs');
  const permits = [1, 2].map(() => after.semaphore('jobs', { limit: 2 }).acquire());
  await cluster.advance('1s');
  expect(await after.inspect('jobs')).toMatchObject({ holderCount: 1, waiterCount: 2 });
  await lock.release();
  await Promise.all(permits);
  await expect(before.acquire('jobs', { wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY', because: 'holder' });
});

test('nesting a lock and a permit of the same name fails with LOCKD_SELF_DEADLOCK', async () => {
  const client = await cluster.connect({ deadlockAfter: '3s', prefix: 'test:' });
  const semaphore = client.semaphore('jobs', { limit: 2 });
  const calls = [
    () => client.withLock('jobs', () => semaphore.acquire()),
    () => semaphore.withPermit(() => client.acquire('jobs')),
  ];
  for (const call of calls)
    await expect(cluster.advanceUntil(call())).rejects.toMatchObject({
      code: 'LOCKD_SELF_DEADLOCK',
      message: expect.stringMatching(/^"jobs" is already held by .* release the lock first;/),
    });
});
