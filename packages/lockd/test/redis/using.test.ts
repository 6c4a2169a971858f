/** Tests when the signal of Redlock's `using` aborts in an outage, as stated in docs/reference/redis.md. */
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';
import { Redlock5 } from './libraries.ts';

const DURATION_MS = 10_000;

afterEach(() => void vi.useRealTimers());

/**
 * Returns the time from the lease's expiry until Redlock aborts its signal in an outage, or undefined if it does not
 * abort within 20 s.
 */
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
  // Advance in small steps, because promise callbacks run only between them.
  while (abortedMs === undefined && Date.now() < endMs + 20_000) await cluster.advance(50);
  return abortedMs;
}

test('in a lockd outage, Redlock’s using() with the default retries aborts its signal about 2 s after the lock has expired', {
  tags: 'thorough',
}, async () => {
  const abortedMs = await abortAfterLease({});
  expect(abortedMs).toBeGreaterThan(1500);
  expect(abortedMs).toBeLessThan(2500);
});

test('in a lockd outage, Redlock’s using() with `retryCount: 0` aborts its signal before the lock expires', async () => {
  expect(await abortAfterLease({ retryCount: 0 })).toBeLessThan(0);
});

test('in a lockd outage, Redlock’s using() with `retryCount: -1` never aborts its signal', {
  tags: 'thorough',
}, async () => {
  expect(await abortAfterLease({ retryCount: -1 })).toBeUndefined();
});

test('Redlock’s using() rejects a duration that is less than 100 ms above its automaticExtensionThreshold', async () => {
  const redlock = new Redlock5([{} as Redis], { automaticExtensionThreshold: 3000 });
  await expect(redlock.using(['job'], 3099, async () => {})).rejects.toThrow('at least 100ms greater');
});
