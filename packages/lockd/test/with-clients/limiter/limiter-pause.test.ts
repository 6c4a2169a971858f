import type { LimiterOptions } from '@lockd/client';
import { expect, test } from 'vitest';
import { ignore, range } from '../each/each-fixture.ts';
import { open } from './limiter-fixture.ts';

const LIMITS = { rate: 20, per: '1s' } as const;

test.each<[string, LimiterOptions]>([
  ['nothing else', { concurrency: 2 }],
  ['a shorter pause', LIMITS],
  ['a deploy', LIMITS],
  ['a crash', LIMITS],
  ['a failover', { concurrency: 2 }],
])('a pause stops the backlog of another instance for its time, through %s', async (event, limits) => {
  const { cluster, a, b, api } = await open();
  const [own, other] = [a.limiter('api', limits), b.limiter('api', limits)];
  for (const _ of range(100)) other.run(() => api.call(100)).catch(ignore);
  await cluster.advance(950);
  const fromMs = cluster.date.getTime();
  await own.pause('10s');
  if (event === 'a shorter pause') await other.pause('1s');
  if (event === 'a deploy') await cluster.advanceUntil(a.close());
  if (event === 'a crash') void cluster.crash(a);
  if (event === 'a failover') await cluster.killLeader();
  await cluster.advance('17s');
  const nextMs = api.arrivals.find((at) => at > fromMs + 110)! - fromMs;
  expect(nextMs).toBeGreaterThanOrEqual(10_000);
  expect(nextMs).toBeLessThan(event === 'a failover' ? 16_000 : 10_500);
});

test('the calls of the pausing instance stop before the cluster has responded', async () => {
  const { cluster, a, api, lag } = await open();
  const limiter = a.limiter('api', LIMITS);
  await limiter.run(ignore);
  lag(a, 20);
  limiter.run(() => api.call(1)).catch(ignore);
  void limiter.pause('5s');
  await cluster.advance('4s');
  expect(api.arrivals).toEqual([]);
});

test.each<[string, (now: number) => unknown, number | undefined]>([
  ['a short number', () => 800, 800],
  ['a fraction of seconds', () => '1.5s', 1500],
  ['more than a day', () => '90000s', 86_400_000],
  ['a date', (now) => new Date(now + 5000), 5000],
  ['zero', () => '0s', undefined],
  ['a negative number', () => -1000, undefined],
  ['a negative duration', () => '-1200ms', undefined],
  ['a past date', (now) => new Date(now - 1000), undefined],
])('pause accepts %s, and a refusal has the rest', async (_, timeAt, restMs) => {
  const { cluster, a, b } = await open();
  await a.limiter('api', LIMITS).pause(timeAt(cluster.date.getTime()) as never);
  const run = b.limiter('api', LIMITS).run({ wait: 0 }, ignore);
  expect(await run.catch((error) => error.retryAfterMs)).toEqual(restMs && expect.closeTo(restMs, -1.5));
});

test.each<[unknown, number]>([
  [30, 1],
  [-30, 1],
  [0, 0],
  ['30s', 0],
])('pause(%j) causes %i warnings of a missing unit', async (time, count) => {
  const { a, warnings } = await open();
  await a.limiter('api', LIMITS).pause(time as never);
  expect(warnings()).toEqual(range(count).map(() => expect.stringMatching(/^LOCKD_INVALID .*needs a unit/)));
});

test.each([Number.NaN, new Date('soon'), '30', '-30', '-3 weeks', undefined])('pause refuses %s', async (time) => {
  const { a } = await open();
  await expect(a.limiter('api', LIMITS).pause(time as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
});

test('a timeout names the pause, and `unreserve` ends it', async () => {
  const { cluster, a } = await open();
  const limiter = a.limiter('api', LIMITS);
  await limiter.pause('1h');
  const waiting = limiter.run(() => 'ran');
  await expect(cluster.advanceUntil(limiter.run({ wait: '1s' }, ignore))).rejects.toMatchObject({
    message: expect.stringContaining('it is paused'),
    retryAfterMs: 3_600_000,
  });
  await a.unreserve('api/lockd:pause');
  expect(await Promise.race([waiting, cluster.advance('6s')])).toBe('ran');
});

test('a lock with the name of the limiter and "/pause" does not pause it', async () => {
  const { a } = await open();
  expect(await a.withLock('api/pause', () => a.limiter('api', LIMITS).run({ wait: 0 }, () => 'ran'))).toBe('ran');
});
