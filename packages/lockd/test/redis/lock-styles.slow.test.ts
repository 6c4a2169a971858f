/** Runs hand-written locks on several adapters beside a model of Redis, and checks that model against the server. */
import type { LockClient } from '@lockd/client';
import { sampleSize } from '@lockd/testkit';
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { type RedisForLocksOptions, redisForLocks } from 'lockd/redis';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { INSTANCES, ModelKey, programs, run, send, TICK_MS } from './lock-styles.ts';
import { LACKS_REDIS, type RedisServer, startRedis } from './servers.ts';

const RUNS = Number(process.env['FC_RUNS'] ?? sampleSize(100));

let cluster: TestCluster;
const clients: LockClient[] = [];
let keyCount = 0;
const adapterOf = (client: LockClient, options?: RedisForLocksOptions) =>
  redisForLocks<Redis>(client, { onError: () => {}, ...options });

beforeAll(async () => {
  cluster = await testCluster();
  while (clients.length < INSTANCES) clients.push(await cluster.connect());
});
afterAll(() => cluster.close());

test.each([
  ['in any style, a job that holds its lock in Redis also holds it in lockd', false],
  ['jobs that check their unique value get the same replies as from Redis', true],
])('%s', { timeout: 600_000 }, async (_title, isCareful) => {
  const property = fc.property(programs(isCareful), async (jobs) => {
    const key = `key ${++keyCount}`;
    const model = new ModelKey();
    const adapters = clients.map((client) => adapterOf(client));
    // It has its own adapter, because a GET can end the sparing.
    const observer = adapterOf(clients[0]!);
    const compare = async (): Promise<void> => {
      if (model.value !== null) expect(await observer.get(key), 'the holder in lockd').toBe(model.value);
    };
    await run(jobs, {
      async send(instance, command) {
        const reply = await send(adapters[instance]!, key, command);
        // A spared lock lasts longer than in Redis. A job that it keeps out must not start in the model either.
        if (!isCareful && command.type === 'set' && reply === null) return reply;
        const expected = model.apply(command);
        if (isCareful || command.type === 'set') expect(reply).toBe(expected);
        await compare();
        return reply;
      },
      async tick() {
        model.pass(TICK_MS);
        await cluster.advance(TICK_MS);
        await compare();
      },
    });
  });
  await fc.assert(property, { numRuns: RUNS });
});

describe.skipIf(LACKS_REDIS)('with a real Redis', { timeout: 600_000 }, () => {
  let server: RedisServer;
  let redis: Redis;
  beforeAll(async () => {
    server = await startRedis();
    redis = server.connect();
  });
  afterAll(() => server.stop());

  test('the model gives the same replies as the server', async () => {
    // Durations are so long that only the test makes a key expire.
    const scale = 10_000;
    const property = fc.property(programs(false), async (jobs) => {
      const key = `key ${++keyCount}`;
      const model = new ModelKey();
      await run(jobs, {
        async send(_instance, command) {
          const reply = await send(redis, key, command, scale);
          expect(model.apply(command)).toBe(reply);
          return reply;
        },
        async tick() {
          model.pass(TICK_MS);
          const restMs = await redis.pttl(key);
          if (restMs >= 0) await redis.pexpire(key, restMs - TICK_MS * scale);
          expect(model.value).toBe(await redis.get(key));
        },
      });
    });
    await fc.assert(property, { numRuns: RUNS });
  });

  describe.each(['both systems', 'Redis alone'])('if the next holder locks in %s', (where) => {
    const HOUR_MS = 3_600_000;

    test.each([
      [1, 2],
      [3, 3],
      [null, null],
    ])('a spared EXPIRE of 2 hours turns %s hours in `also` into %s, and warns', async (hours, expected) => {
      const key = `key ${++keyCount}`;
      const warnings: string[] = [];
      const former = adapterOf(clients[0]!, { also: redis, onError: ({ code }) => warnings.push(code) });
      await former.set(key, 'locked', 'PX', 5000, 'NX');
      await Promise.all([cluster.advance(6000), redis.del(key)]);
      const next = where === 'Redis alone' ? redis : adapterOf(clients[1]!, { also: redis });
      await send(next, key, { type: 'set', value: 'locked', ms: hours }, HOUR_MS);
      expect([await former.pexpire(key, 2 * HOUR_MS), await former.del(key)]).toEqual([0, 0]);
      const restMs = await redis.pttl(key);
      expect(restMs === -1 ? null : Math.ceil(restMs / HOUR_MS)).toBe(expected);
      await expect.poll(() => warnings).toEqual(['LOCKD_CONFLICT', 'LOCKD_CONFLICT']);
    });
  });
});
