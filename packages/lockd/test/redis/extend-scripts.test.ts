/** Tests the extend scripts whose reply needs a read: the read must not delay the report of a loss. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { redisForLocks } from 'lockd/redis';
import { expect, onTestFinished, test } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';

// The package does not export its scripts.
const universal = readFileSync(createRequire(import.meta.url).resolve('redlock-universal'), 'utf8');
const OF_UNIVERSAL = /ATOMIC_EXTEND_SCRIPT = `([^`]+)`/.exec(universal)?.[1] as string;
const WITH_REASON = `local owner = redis.call('GET', KEYS[1])
  if not owner then return -1 end
  if owner ~= ARGV[1] then return 0 end
  return redis.call('PEXPIRE', KEYS[1], ARGV[3])`;
const LEAST_MS = 100;

async function holding(durationMs: number) {
  const cluster = await testCluster();
  onTestFinished(() => cluster.close());
  const connect = async () => redisForLocks(await cluster.connect(), { onError: () => {} });
  const [redis, other] = [await connect(), await connect()];
  const startMs = cluster.date.getTime();
  await redis.set('job', 'mine', 'PX', durationMs, 'NX');
  const extend = (script: string): Promise<unknown> => redis.eval(script, 1, 'job', 'mine', LEAST_MS, durationMs);
  const loseQuorum = async (): Promise<void> => {
    await cluster.killLeader();
    await cluster.killLeader();
  };
  return { cluster, other, extend, loseQuorum, ageMs: () => cluster.date.getTime() - startMs };
}

test.each([
  ['redlock-universal', 1500, OF_UNIVERSAL, [-1, -2]],
  ['redlock-universal', 5000, OF_UNIVERSAL, [-1, -2]],
  ['a script that returns the reason', 1500, WITH_REASON, -1],
  ['a script that returns the reason', 5000, WITH_REASON, -1],
])('in an outage, the extend of %s fails before a lock of %d ms ends', async (_, durationMs, script, failure) => {
  const { cluster, extend, loseQuorum, ageMs } = await holding(durationMs);
  await loseQuorum();
  await cluster.advance(0.8 * durationMs - ageMs());
  const result = extend(script).then((reply) => [reply, ageMs() < durationMs]);
  expect(await cluster.advanceUntil(result)).toEqual([failure, true]);
});

test('in an outage, the extend of redlock-universal fails within a second if its lease is over', async () => {
  const { cluster, extend, loseQuorum, ageMs } = await holding(1000);
  await loseQuorum();
  await cluster.advance(2000 - ageMs());
  const result = extend(OF_UNIVERSAL).catch(ageMs);
  expect(await cluster.advanceUntil(result)).toBeLessThan(3100);
});

test('the extend of redlock-universal tells a deleted lock from one that has another holder', async () => {
  for (const isTaken of [false, true]) {
    const { cluster, other, extend } = await holding(60_000);
    await other.del('job');
    if (isTaken) await other.set('job', 'other', 'PX', 5000, 'NX');
    const [status, restMs] = (await cluster.advanceUntil(extend(OF_UNIVERSAL))) as [number, number];
    expect([status, restMs === -2, restMs < 30_000]).toEqual([-1, !isTaken, true]);
    await cluster.close();
  }
});
