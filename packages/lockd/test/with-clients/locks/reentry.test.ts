import type { HeldLock, LockClient } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

let cluster: TestCluster;
let client: LockClient;
beforeEach(async () => {
  cluster = await testCluster();
  client = await cluster.connect();
});
afterEach(() => cluster.close());

test.each([
  [{ maxHold: '1s' }, 'max-hold'],
  [{ lease: '1s' }, 'lease-expired'],
] as const)(
  'the option %o on a re-entrant acquire ends only the re-entry, not the outer lock',
  async (options, reason) => {
    const outer = await client.acquire('x');
    const inner = await client.acquire('x', { reentrant: outer, ...options });
    await cluster.advance('1m');
    expect(inner.signal.reason).toMatchObject({ reason });
    expect([inner.held, outer.held, outer.holdCount]).toEqual([false, true, 1]);
    await outer.release();
    expect(await client.tryLock('x')).toBeDefined();
  },
);

test("the cluster's refusal of a nested acquire names only the remedies of the SDK", async () => {
  const tracking = await cluster.connect();
  await expect(cluster.advanceUntil(tracking.withLock('x', () => tracking.acquire('x')))).rejects.toThrow(
    /^the caller holds "x", so it would wait for itself \(if the enclosing call/,
  );
});

test('the lease of a re-entry is extended independently of the outer lock', async () => {
  const outer = await client.acquire('x');
  const inner = await client.acquire('x', { reentrant: outer, lease: '2s' });
  await cluster.advance('1s');
  await inner.extend('5s');
  await cluster.advance('4s');
  expect(inner.held).toBe(true);
  await cluster.advance('1s');
  expect([inner.held, outer.held]).toEqual([false, true]);
});

test('a re-entry cannot downgrade the exclusive lock around it', async () => {
  const other = await cluster.connect();
  const outer = await client.acquire('x');
  const inner = await client.acquire('x', { reentrant: outer });
  await expect(inner.downgrade()).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
  await inner.release();
  expect(await other.tryLock('x', { mode: 'shared' })).toBeUndefined();
  await outer.downgrade();
  expect(await other.tryLock('x', { mode: 'shared' })).toBeDefined();
});

test('a caller that holds only a shared re-entry of its released exclusive lock gets another shared lock ahead of a waiting writer', async () => {
  const [reader, writer] = [await cluster.connect({ deadlockAfter: '3s' }), await cluster.connect()];
  const outer = await reader.acquire('x');
  const written = writer.withLock('x', () => 'written');
  const read = reader.withLock('x', { reentrant: outer, mode: 'shared' }, async () => {
    await outer.release();
    return reader.withLock('x', { mode: 'shared' }, () => 'read');
  });
  expect(await cluster.advanceUntil(Promise.all([read, written]))).toEqual(['read', 'written']);
});

test('during close({ drain }), a held lock can be re-entered, and the drain waits for the re-entry', async () => {
  const other = await cluster.connect();
  const outer = await client.acquire('x');
  const pending = client.acquire('x', { reentrant: outer });
  const closed = client.close({ drain: '20s' });
  await (await pending).release();
  const inner = await client.acquire('x', { reentrant: outer });
  await expect(client.acquire('y')).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
  await outer.release();
  await expect(client.acquire('x', { reentrant: outer })).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
  await cluster.advance('10s');
  expect([inner.held, await other.tryLock('x')]).toEqual([true, undefined]);
  await inner.release();
  await cluster.advanceUntil(closed);
});

test('during close() without a drain, the holder of a lock from acquire() can re-enter it, to finish its work', async () => {
  const outer = await client.acquire('x');
  const pending = client.acquire('x', { reentrant: outer });
  const closing = client.close();
  const inner = await Promise.all([pending, client.acquire('x', { reentrant: outer })]);
  expect(inner.map(({ token }) => token)).toEqual([outer.token, outer.token]);
  await Promise.all([...[outer, ...inner].map((lock) => lock.release()), closing]);
});

describe('the `minHold` of a re-entry counts from that re-entry', () => {
  async function reenter(): Promise<HeldLock> {
    const outer = await client.acquire('x');
    await cluster.advance('30s');
    await (await client.acquire('x', { reentrant: outer, minHold: '1m' })).release();
    return outer;
  }

  test.each([false, true])(
    'a lock is free at its release if it was held beyond the minHold of a re-entry (failover: %s)',
    { tags: 'thorough' },
    async (hasFailover) => {
      const outer = await reenter();
      if (hasFailover) await cluster.killLeader();
      await cluster.advance('70s');
      await outer.release();
      expect(await client.tryLock('x')).toBeDefined();
    },
  );

  test('a lock stays reserved for the rest of a re-entry’s minHold if the outer lock is released sooner', {
    tags: 'thorough',
  }, async () => {
    const outer = await reenter();
    await cluster.advance('40s');
    await outer.release();
    await cluster.advance(19_990);
    expect(await client.tryLock('x')).toBeUndefined();
    await cluster.advance('5s');
    expect(await client.tryLock('x')).toBeDefined();
  });
});

test('`reentrant: true` is refused with its remedy, inside and outside the lock', async () => {
  const options = { reentrant: true as never };
  const refusal = { code: 'LOCKD_INVALID', message: expect.stringMatching(/"a".*`{ reentrant: lock }`/) };
  const body = vi.fn<() => void>();
  await expect(client.withLock('a', options, body)).rejects.toMatchObject(refusal);
  await client.withLock('a', { reentrant: false }, async (lock) => {
    await expect(client.withLock('a', options, body)).rejects.toMatchObject(refusal);
    await expect(client.tryLock('a', options)).rejects.toMatchObject(refusal);
    await expect(client.once('a', { keep: '1d', ...options, key: 'k' }, body)).rejects.toMatchObject(refusal);
    expect(await client.withLock('a', { reentrant: lock }, ({ holdCount }) => holdCount)).toBe(2);
  });
  expect(body).not.toHaveBeenCalled();
});
