/** Sends the same random commands and scripts to a real Redis and to the adapter, and compares what they do. */
import { createHash } from 'node:crypto';
import type { LockClient, LockdError } from '@lockd/client';
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';
import { Redlock5 } from './libraries.ts';
import { ARGV, KEYS, mutants, scripts } from './script-spellings.ts';
import { LACKS_REDIS, type RedisServer, startRedis } from './servers.ts';

const RUNS = Number(process.env['FC_RUNS'] ?? 100);

type Client = Record<string, (...args: unknown[]) => Promise<unknown>>;

let server: RedisServer;
let redis: Redis;
let cluster: Awaited<ReturnType<typeof testCluster>>;
let client: LockClient;
const newAdapter = () => redisForLocks<Redis>(client, { onError: () => {} });

/**
 * The adapter runs in virtual time, and Redis in real time. Redis gets all durations multiplied by this factor, so that
 * its keys never expire by themselves. The test shortens their TTLs whenever virtual time passes.
 */
const SCALE = 10_000;
/**
 * The step by which virtual time advances. No generated duration is near a multiple of it, so no expiry is a close
 * call.
 */
const STEP_MS = 2500;
const PASS_TIME = `for _, key in ipairs(redis.call('keys', '*')) do
  local rest = redis.call('pttl', key)
  if rest >= 0 then redis.call('pexpire', key, rest - ${STEP_MS * SCALE}) end
end`;

const RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
const EXTEND = `local value = redis.call('get', KEYS[1])
  if not value then return -1 elseif value ~= ARGV[1] then return 0 end
  return redis.call('pexpire', KEYS[1], ARGV[2])`;
const shaOf = (lua: string): string => createHash('sha1').update(lua).digest('hex');

/**
 * Marks a command argument as a duration, which `withScale` multiplies by `SCALE` before it is sent to the real Redis.
 */
class Scaled {
  readonly amount: number;

  constructor(amount: number) {
    this.amount = amount;
  }
}

function withScale(value: unknown, scale: number, isText = false): unknown {
  if (value instanceof Scaled) return isText ? `${value.amount * scale}` : value.amount * scale;
  if (Array.isArray(value)) return value.map((item) => withScale(item, scale, true));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, withScale(item, scale)]));
}

/** The client library whose conventions the call follows, the method, and the arguments. */
type Call = readonly ['ioredis' | 'node-redis', string, ...unknown[]];

function calls(): fc.Arbitrary<Call> {
  const { scripts: redlock } = new Redlock5([newAdapter()]) as unknown as {
    readonly scripts: Record<`${'acquire' | 'extend' | 'release'}Script`, { readonly value: string }>;
  };
  // Two keys that are always locked together, by Redlock's scripts. Other commands must not write them, because the
  // adapter cannot change only part of a multi-key lock.
  const pair = ['x', 'y'];
  const key = fc.constantFrom('a', 'b', 'ü 1');
  return fc
    .tuple(
      key,
      fc.oneof(key, fc.constantFrom(...pair)),
      fc.constantFrom('1', '2', ''),
      fc.constantFrom(3, 6, 9, 9, 0, -1),
    )
    .chain(([name, anyName, value, seconds]) => {
      const [s, ms, positiveMs] = [seconds, 1000 * seconds, 1000 * Math.max(3, seconds)].map(
        (each) => new Scaled(each),
      );
      return fc.constantFrom<Call>(
        ['ioredis', 'set', name, value, 'PX', ms, 'NX'],
        ['ioredis', 'set', name, value, 'nx', 'ex', s],
        ['ioredis', 'set', name, value, 'NX'],
        ['ioredis', 'set', name, value, 'NX', 'PX', '1.5'],
        ['node-redis', 'set', name, value, { NX: true, PX: ms }],
        ['node-redis', 'set', name, value, { condition: 'NX', expiration: { type: 'EX', value: s } }],
        ['ioredis', 'setnx', name, value],
        ['node-redis', 'setNX', name, value],
        ['ioredis', 'get', anyName],
        ['node-redis', 'sendCommand', ['GET', anyName]],
        ['ioredis', 'exists', name, anyName],
        ['ioredis', 'del', name],
        ['node-redis', 'unlink', [name, 'a']],
        ['ioredis', 'expire', name, s],
        ['node-redis', 'pExpire', name, ms],
        ['ioredis', 'call', 'PEXPIRE', name, ms],
        ['ioredis', 'ttl', anyName],
        ['ioredis', 'pttl', anyName],
        ['node-redis', 'pTTL', name],
        ['ioredis', 'eval', RELEASE, 1, name, value],
        ['ioredis', 'eval', RELEASE, 3, name, value],
        ['ioredis', 'evalsha', shaOf(RELEASE).toUpperCase(), 1, [name, value]],
        ['node-redis', 'eval', EXTEND, { keys: [name], arguments: [value, ms] }],
        ['node-redis', 'evalSha', shaOf(EXTEND), { keys: [name], arguments: [value, ms] }],
        ['ioredis', 'script', 'load', RELEASE],
        ['node-redis', 'scriptLoad', EXTEND],
        ['node-redis', 'scriptExists', [shaOf(EXTEND), shaOf(RELEASE)]],
        ['ioredis', 'script', 'FLUSH'],
        ['ioredis', 'ping'],
        ['ioredis', 'eval', redlock.acquireScript.value, 2, pair, value, positiveMs],
        ['ioredis', 'eval', redlock.extendScript.value, 2, pair, value, positiveMs],
        ['ioredis', 'eval', redlock.releaseScript.value, 2, pair, value],
      );
    });
}

/**
 * Returns the reply to a call, with errors normalized: their messages differ between Redis and the adapter, except for
 * NOSCRIPT.
 */
function replyTo([, method, ...args]: Call, target: unknown, scale: number): Promise<unknown> {
  return (target as Client)[method]!(...args.map((argument) => withScale(argument, scale))).catch((error: Error) =>
    error.message.startsWith('NOSCRIPT') ? 'NOSCRIPT' : 'an error',
  );
}

/**
 * Checks the adapter's reply to `TTL` or `PTTL`. `TTL` rounds down, and the time may be up to 100 ms too low. It may be
 * too high only for a lock that another adapter acquired.
 */
function expectTime(reply: number, unitMs: number, exactMs: number, isOwn: boolean): void {
  if (exactMs < 0) {
    expect(reply).toBe(exactMs);
    return;
  }
  expect(reply).toBeGreaterThanOrEqual(Math.floor((exactMs - 100) / unitMs));
  if (isOwn) expect(reply * unitMs).toBeLessThanOrEqual(exactMs);
}

/**
 * Returns a key's state in a comparable form. Remaining times are reduced to their order of magnitude, and a key with
 * less than ten seconds counts as expired.
 */
function stateOf(value: unknown, restMs: number): unknown {
  if (restMs === -1) return [value, 'no expiry'];
  return restMs < 10_000 ? 'free' : [value, Math.round(Math.log10(restMs))];
}

/**
 * Runs the script in Redis and in the adapter and compares them: with the caller's value in the key, with another
 * value, and without the key. Returns false if the adapter refuses the script.
 */
async function compareScript(lua: string): Promise<boolean> {
  const args = [lua, KEYS.length, ...KEYS, ...ARGV] as const;
  const adapter = newAdapter();
  if ((await adapter.script('LOAD', lua).catch((error: LockdError) => error.code)) === 'LOCKD_UNSUPPORTED')
    return false;
  for (const stored of ['mine', 'theirs', undefined]) {
    // A mutated script may use any of its inputs as the key.
    const names = [...new Set([...KEYS, ...ARGV])];
    const transaction = redis.multi().flushall();
    if (stored !== undefined) for (const name of names) transaction.set(name, stored);
    transaction.eval(...args).exists('count');
    for (const name of names) transaction.get(name).pttl(name);
    const results = (await transaction.exec())!.slice(-2 - 2 * names.length).map(([error, reply]) => error ?? reply);

    if (stored !== undefined) await Promise.all(names.map((name) => adapter.setnx(name, stored)));
    const reply = await adapter.eval(...args).catch((error: LockdError) => error.code);
    const states = await Promise.all(
      names.map(async (name) => stateOf(await adapter.get(name), await adapter.pttl(name))),
    );
    await adapter.del(names);
    // Unlike Redis, the adapter refuses an invalid duration or a missing argument even if the key has another value.
    if (reply === 'LOCKD_INVALID') {
      expect(states).toEqual(names.map(() => stateOf(stored, stored === undefined ? -2 : -1)));
      return false;
    }
    const expected = names.map((_, at) => stateOf(results[2 + 2 * at], results[3 + 2 * at] as number));
    expect({ stored, reply, others: 0, states }).toEqual({
      stored,
      reply: results[0],
      others: results[1],
      states: expected,
    });
  }
  return true;
}

describe.skipIf(LACKS_REDIS)('compared with a real Redis', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    [server, cluster] = await Promise.all([startRedis(), testCluster()]);
    redis = server.connect();
    client = await cluster.connect();
  });
  afterAll(() => Promise.all([server.stop(), cluster.close()]));

  test('the Redis adapter and a real Redis give the same replies to a random sequence of commands', async () => {
    const nodeRedis = await createClient({ url: `redis://127.0.0.1:${redis.options.port}` }).connect();
    onTestFinished(() => nodeRedis.destroy());
    const step = fc.oneof(
      { arbitrary: calls(), weight: 20 },
      { arbitrary: fc.constantFrom('time passes', 'time passes', 'another adapter takes over'), weight: 2 },
    );
    const names = ['a', 'b', 'ü 1', 'x', 'y'];
    const property = fc.property(fc.array(step, { minLength: 1, maxLength: 60, size: 'max' }), async (steps) => {
      await Promise.all([redis.flushall(), redis.script('FLUSH'), newAdapter().del(names)]);
      let adapter = newAdapter();
      let inherited = new Set<unknown>();
      for (const each of steps) {
        if (each === 'time passes') {
          await Promise.all([redis.eval(PASS_TIME, 0), cluster.advance(STEP_MS)]);
        } else if (typeof each === 'string') {
          adapter = newAdapter();
          inherited = new Set(await redis.keys('*'));
          await redis.script('FLUSH');
        } else {
          const [conventions, method, name] = each;
          const expected = await replyTo(each, conventions === 'ioredis' ? redis : nodeRedis, SCALE);
          const reply = await replyTo(each, adapter, 1);
          if (/ttl/i.test(method)) {
            const restMs = await redis.pttl(name as string);
            const exactMs = restMs < 0 ? restMs : 100 * Math.ceil(restMs / SCALE / 100);
            expectTime(reply as number, method === 'ttl' ? 1000 : 1, exactMs, !inherited.has(name));
          } else {
            expect(reply).toEqual(expected);
          }
        }
        for (const name of inherited) if ((await redis.exists(name as string)) === 0) inherited.delete(name);
      }
      expect(await Promise.all(names.map((name) => adapter.get(name)))).toEqual(await redis.mget(names));
    });
    await fc.assert(property, { numRuns: RUNS });
  });

  test('generated variants of the Lua release and extend scripts have the same reply and effect in the adapter as in Redis', async () => {
    await fc.assert(
      fc.property(scripts, (lua) => compareScript(lua)),
      { numRuns: 2 * RUNS },
    );
  });

  test('a randomly mutated Lua lock script is either refused by the Redis adapter, or behaves as in Redis', async () => {
    const outcomes = new Set<boolean>();
    await fc.assert(
      fc.property(mutants, async (lua) => void outcomes.add(await compareScript(lua))),
      // Do not shrink a failing script: it is already short, and shrinking takes minutes.
      { numRuns: 15 * RUNS, endOnFailure: true },
    );
    expect(outcomes.size).toBe(2);
  });
});
