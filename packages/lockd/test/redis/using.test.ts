/** Tests when the signal of Redlock's `using` aborts in an outage, as stated in docs/guides/migrating.md. */
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';
import { Redlock5 } from './libraries.ts';

const DURATION_MS = 10_000;

afterEach(() => void vi.useRealTimers());

/** Resolves with the time from the end of the lease to the abort, or with undefined if there is none for 20 s. */
async function abortAfterLease(settings: object): Promise<number | undefined> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  const cluster = await testCluster({ advanceTimers: (ms) => vi.advanceTimersByTime(ms) });
  onTestFinished(() => cluster.close());
  const redis = redisForLocks<Redis>(await cluster.connect(), { onError: () => {} });
  const redlock = new Redlock5([redis], { automaticExtensionThreshold: 3000, retryJitter: 0, ...settings });
  const endMs = Date.now() + DURATION_MS;
  let abortedMs: number | undefined;
  void redlock.using(['job'], DURATION_MS, (signal) => {
    signal.addEventListener('abort', () => (abortedMs = Date.now() - endMs));
    return new Promise(() => {});
  });
  await cluster.advance(100);
  await cluster.killLeader();
  await cluster.killLeader();
  // Small steps, because promises run only between them.
  while (abortedMs === undefined && Date.now() < endMs + 20_000) await cluster.advance(50);
  return abortedMs;
}

test('with the default retries, `using` aborts about 2 s after the lock has expired', async () => {
  const abortedMs = await abortAfterLease({});
  expect(abortedMs).toBeGreaterThan(1500);
  expect(abortedMs).toBeLessThan(2500);
});

test('with `retryCount: 0`, `using` aborts before the lock expires', async () => {
  expect(await abortAfterLease({ retryCount: 0 })).toBeLessThan(0);
});

test('with `retryCount: -1`, `using` never aborts', async () => {
  expect(await abortAfterLease({ retryCount: -1 })).toBeUndefined();
});

test('`using` throws for a duration that is less than 100 ms above its threshold', async () => {
  const redlock = new Redlock5([{} as Redis], { automaticExtensionThreshold: 3000 });
  await expect(redlock.using(['job'], 3099, async () => {})).rejects.toThrow('at least 100ms greater');
});
