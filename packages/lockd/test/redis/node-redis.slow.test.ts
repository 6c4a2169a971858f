/** Tests the adapter with node-redis clients and the lock libraries that need them, against a real Redis. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect, type LockClient } from '@lockd/client';
import { redisForLocks } from 'lockd/redis';
import { createClient } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TestNodes } from '../support/nodes.ts';
import { redisLock, redislock } from './libraries.ts';
import { LACKS_REDIS, type RedisServer, startRedis } from './servers.ts';

const RELEASE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])";

describe.skipIf(LACKS_REDIS)('node-redis clients and libraries, with a real Redis', () => {
  let server: RedisServer;
  let nodes: TestNodes;
  let client: LockClient;
  let port: number | undefined;
  let endpoint: string;
  beforeAll(async () => {
    [server, nodes] = await Promise.all([startRedis(), TestNodes.start(1)]);
    port = server.connect().options.port;
    endpoint = (await nodes.leader()).clientUrl;
    client = await connect({ endpoints: [endpoint] });
  });
  afterAll(async () => {
    await client.close();
    await Promise.all([server.stop(), nodes.stop()]);
  });

  async function version4(legacyMode = false) {
    const redis = await createClient4({ url: `redis://127.0.0.1:${port}`, legacyMode }).connect();
    onTestFinished(() => redis.disconnect());
    return redis;
  }

  async function latest() {
    const redis = await createClient({ url: `redis://127.0.0.1:${port}` }).connect();
    onTestFinished(() => redis.destroy());
    return redis;
  }

  test.each<[string, () => Promise<{ eval(...args: never[]): unknown }>]>([
    ['node-redis 4', () => version4()],
    ['node-redis 4 in legacy mode', () => version4(true)],
    ['the latest node-redis', latest],
    ['the legacy client of the latest node-redis', async () => (await latest()).legacy()],
  ])('the Redis adapter can lock in both lockd and Redis through a node-redis client (%s)', async (key, open) => {
    const [redis, both] = [server.connect(), redisForLocks(client, { also: await open() })];
    await redis.set(key, 'old');
    expect([await both.setNX(key, 'new'), await both.get(key)]).toEqual([0, 'old']);
    await redis.del(key);
    expect([await both.set(key, 'new', { NX: true, EX: 60 }), await redis.get(key)]).toEqual(['OK', 'new']);
    expect([await both.expire(key, 6000), (await redis.ttl(key)) > 60]).toEqual([1, true]);
    expect([await both.eval(RELEASE, { keys: [key], arguments: ['new'] }), await redis.get(key)]).toEqual([1, null]);
  });

  test('with the redis-lock library on the Redis adapter, the second caller waits until the first has released', async () => {
    for (const redis of [await version4(), redisForLocks(client), redisForLocks(client, { also: await version4() })]) {
      const lock = redisLock(redis);
      const release = await lock('a', 60_000);
      const value: unknown = await redis.get('lock.a');
      const second = lock('a', 90_000);
      expect([await redis.get('lock.a'), await release()]).toEqual([value, 1]);
      expect(await (await second)()).toBe(1);
    }
  });

  test('the redislock library can acquire, extend and release a lock through the Redis adapter', async () => {
    for (const redis of [redisForLocks(client), redisForLocks(client, { also: await version4(true) })]) {
      const lockOf = () => redislock.createLock(redis as never, { timeout: 60_000, retries: 0 });
      const lock = lockOf();
      await lock.acquire('b');
      await expect(lockOf().acquire('b')).rejects.toMatchObject({ name: 'LockAcquisitionError' });
      await lock.extend(6_000_000);
      expect(await redis.ttl('b')).toBeGreaterThan(60);
      await lock.release();
      expect(await redis.exists('b')).toBe(0);
    }
  });

  test('redlock-universal behaves the same on the Redis adapter as on Redis', { timeout: 120_000 }, async () => {
    const program = fileURLToPath(new URL('redlock-universal.mjs', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, [program, `${port}`, endpoint]);
    const { inRedis, inLockd, errors } = JSON.parse(stdout) as Record<string, unknown[]>;
    expect(inRedis?.slice(-2)).toEqual([[false, true], null]);
    expect({ inLockd, errors }).toEqual({ inLockd: Array(4).fill(inRedis), errors: [] });
  });
});
