import { syncBuiltinESMExports } from 'node:module';
import timers, { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@lockd/testkit';
import { registerStoreTestSuite } from '@verrou/core/test_suite';
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { afterAll, assert, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';
import { RedisStore, Redlock5 } from './libraries.ts';
import { SCENARIOS } from './scenarios.ts';
import { LACKS_REDIS, LockdProcesses, type RedisServer, startRedis } from './servers.ts';

let lockd: LockdProcesses;
beforeAll(async () => {
  lockd = await LockdProcesses.start();
  await lockd.connect();
});
afterAll(() => lockd.stop());

let prefixCount = 0;

/**
 * Returns a function that connects Redis adapters under a new name prefix. Any error that they report fails the test.
 */
function adapters(): (also?: Redis) => Promise<Redis> {
  const prefix = `${++prefixCount}:`;
  const errors: unknown[] = [];
  onTestFinished(() => assert.deepEqual(errors, []));
  return async (also) => {
    const client = await lockd.connect(prefix);
    onTestFinished(() => client.close());
    return redisForLocks<Redis>(client, { also, onError: (error) => errors.push(error) });
  };
}

describe.skipIf(LACKS_REDIS)('lock libraries, compared with a real Redis', () => {
  let server: RedisServer;
  beforeAll(async () => {
    server = await startRedis();
  });
  afterAll(() => server.stop());

  const undisturbed = async (): Promise<void> => {};

  test.each(Object.entries(SCENARIOS))(
    'the Redis adapter behaves like Redis, also through a failover, for a lock library (%s)',
    { timeout: 180_000 },
    async (_, scenario) => {
      await server.connect().flushall();
      const run = async (connect: () => Redis | Promise<Redis>, disturb = undisturbed): Promise<unknown> =>
        await scenario({ one: await connect(), two: await connect(), disturb });
      const [inRedis, inLockd] = await Promise.all([run(() => server.connect()), run(adapters())]);
      expect(inLockd).toEqual(inRedis);

      await server.connect().flushall();
      const migrating = adapters();
      expect(await run(() => migrating(server.connect())), 'in both').toEqual(inRedis);

      expect(await run(adapters(), () => lockd.killLeader()), 'through a leader kill').toEqual(inRedis);
      await lockd.restartNodes();
    },
  );

  /**
   * Simulates rolling deploys through `versions`, with four application instances that compete for two locks. Returns
   * how often a lock had two holders.
   */
  async function deploy(versions: readonly (() => Redis | Promise<Redis>)[]): Promise<number> {
    const holders = new Set<string>();
    let overlaps = 0;
    const start = async (connect: () => Redis | Promise<Redis>) => {
      const redlock = new Redlock5([await connect()], { retryCount: -1, retryDelay: 5, retryJitter: 5 });
      const instance = { grants: 0, isStopped: false, work: Promise.resolve<unknown>(undefined) };
      const work = async (name: string): Promise<void> => {
        while (!instance.isStopped) {
          await redlock.using([name], 10_000, { automaticExtensionThreshold: 9000 }, async () => {
            if (holders.has(name)) overlaps++;
            holders.add(name);
            await sleep(5);
            holders.delete(name);
            instance.grants++;
          });
          await sleep(10);
        }
      };
      instance.work = Promise.all(['a', 'b'].map(work));
      return instance;
    };
    const instances = await Promise.all([0, 1, 2, 3].map(() => start(versions[0]!)));
    for (const version of versions.slice(1)) {
      for (const [place, old] of instances.entries()) {
        const replacement = await start(version);
        await until('20 grants of the new instance', () => replacement.grants >= 20, 600_000);
        old.isStopped = true;
        await old.work;
        instances[place] = replacement;
      }
    }
    for (const instance of instances) instance.isStopped = true;
    await Promise.all(instances.map(({ work }) => work));
    return overlaps;
  }

  test('a rolling migration from Redis to lockd, and its rollback, never give a lock two holders', {
    timeout: 600_000,
  }, async () => {
    const connect = adapters();
    const [redis, both] = [() => server.connect(), () => connect(server.connect())];
    expect(await deploy([redis, both, connect, both, redis])).toBe(0);
  });

  test('switching from Redis to lockd in a single deploy, without locking in both, can give a lock two holders', {
    tags: 'full',
    timeout: 600_000,
  }, async () => {
    expect(await deploy([() => server.connect(), adapters()])).toBeGreaterThan(0);
  });

  test('a Redis adapter that locks in both stores removes its key from Redis if lockd refuses the lock', async () => {
    const [connect, redis] = [adapters(), server.connect()];
    await (await connect()).setnx('taken', 'theirs');
    const both = await connect(redis);
    expect([await both.setnx('taken', 'mine'), await redis.get('taken'), await both.get('taken')]).toEqual([
      0,
      null,
      'theirs',
    ]);
  });
});

describe('the conformance suite of Verrou', () => {
  /** Matches the Verrou test cases that sleep until just before or after an expiry. They run in virtual time. */
  const TIMED = /expire|ttl/;
  /** Added to each virtual sleep. A real sleep also ends late, and one Verrou test case relies on that. */
  const OVERSLEEP_MS = 5;

  async function inVirtualTime(): Promise<Redis> {
    const cluster = await testCluster();
    const sleeps = vi.spyOn(timers, 'setTimeout').mockImplementation((ms = 0) => cluster.advance(ms + OVERSLEEP_MS));
    syncBuiltinESMExports();
    const errors: unknown[] = [];
    onTestFinished(async () => {
      sleeps.mockRestore();
      syncBuiltinESMExports();
      await cluster.close();
      assert.deepEqual(errors, []);
    });
    return redisForLocks<Redis>(await cluster.connect(), { onError: (error) => errors.push(error) });
  }

  const japaAssert = {
    ...assert,
    rejects: (call: () => Promise<unknown>, message: string) => expect(call()).rejects.toThrow(message),
  };
  let connection: Redis;
  /** The part of Japa's `test` that the suite uses. */
  const japaTest = (title: string, body: (context: object) => Promise<void>) => {
    let expectedError: string | undefined;
    test(`the Redis adapter passes the Verrou lock library’s store test "${title}"`, async () => {
      connection = await (TIMED.test(title) ? inVirtualTime() : adapters()());
      const error = await body({ assert: japaAssert }).catch((thrown: Error) => thrown);
      expect(error?.message).toBe(expectedError);
      // Waits for a release that some cases do not await.
      await connection.exists('foo');
    });
    return {
      throws(_message: unknown, kind: new () => Error) {
        expectedError = new kind().message;
      },
    };
  };
  registerStoreTestSuite({ test: japaTest as never, createStore: () => new RedisStore({ connection }) });
});
