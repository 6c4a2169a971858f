/** Runs the example for a store without SQL in docs/guides/fencing.md, on a real Redis. */
import { readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import type { Redis } from 'ioredis';
import { testCluster } from 'lockd/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { LACKS_REDIS, type RedisServer, startRedis } from './servers.ts';

const PAGE = readFileSync(new URL('../../../../docs/guides/fencing.md', import.meta.url), 'utf8');
const EXAMPLE = /^## Redis and other stores$.*?^```js\n(.*?)^```$/ms.exec(PAGE)?.[1] ?? '';

function buyerOf(program: string, locks: object, redis: object): () => Promise<boolean> {
  return compileFunction(`${program}\nreturn buy`, ['locks', 'redis'])(locks, redis);
}

describe.skipIf(LACKS_REDIS)('the fencing guide’s example for Redis', () => {
  let server: RedisServer;
  let redis: Redis;
  beforeAll(async () => {
    server = await startRedis();
    redis = server.connect();
  });
  afterAll(() => server.stop());
  beforeEach(async () => {
    await redis.flushall();
    await redis.set('tickets', 1);
  });

  /** Starts a purchase, and resolves when it has read the stock. `resume` resolves to whether Redis took its write. */
  async function freezeBeforeWrite(program: string, locks: object): Promise<{ resume(): Promise<boolean> }> {
    let isSold = false;
    let onFrozen = (): void => {};
    let thaw = (): void => {};
    const frozen = new Promise<void>((resolve) => (onFrozen = resolve));
    const thawed = new Promise<void>((resolve) => (thaw = resolve));
    const connection = {
      get: (key: string) => redis.get(key),
      async eval(script: string, keyCount: number, ...values: string[]): Promise<unknown> {
        if (!values.includes('SET')) return redis.eval(script, keyCount, ...values);
        onFrozen();
        await thawed;
        const reply = await redis.eval(script, keyCount, ...values);
        isSold = true;
        return reply;
      },
    };
    const buying = buyerOf(program, locks, connection)();
    await Promise.race([frozen, buying]);
    return {
      async resume() {
        thaw();
        await Promise.allSettled([buying]);
        return isSold;
      },
    };
  }

  /** Alice reads, freezes and loses her lock. Bob reads. Alice's write arrives, and then Bob's. */
  async function buyersOfLastTicket(program: string): Promise<{ alice: boolean; bob: boolean }> {
    await using cluster = await testCluster();
    const alice = await freezeBeforeWrite(program, await cluster.connect({ onReleaseError() {} }));
    await cluster.loseLock('tickets');
    const bob = await freezeBeforeWrite(program, await cluster.connect());
    return { alice: await alice.resume(), bob: await bob.resume() };
  }

  test('sells the last ticket once if a holder freezes after its read', async () => {
    expect(await buyersOfLastTicket(EXAMPLE)).toEqual({ alice: false, bob: true });
  });

  test('sells the last ticket twice if only the writes are fenced', async () => {
    const withPlainRead = EXAMPLE.replace("fenced(lock, 'GET', ", 'redis.get(');
    expect(await buyersOfLastTicket(withPlainRead)).toEqual({ alice: true, bob: true });
  });

  test('tells apart the largest neighboring fencing tokens, and sells nothing when the stock is empty', async () => {
    const buyWith = (token: number): Promise<boolean> => {
      const withLock = (name: string, body: (lock: object) => unknown): unknown => body({ name, token });
      return buyerOf(EXAMPLE, { withLock }, redis)();
    };
    expect(await buyWith(Number.MAX_SAFE_INTEGER)).toBe(true);
    await expect(buyWith(Number.MAX_SAFE_INTEGER - 1)).rejects.toThrow('stale fencing token');
    expect(await buyWith(Number.MAX_SAFE_INTEGER)).toBe(false);
  });
});
