/**
 * Tests what the Redis adapter refuses, and behavior that Redis does not have. differential.slow.test.ts compares its
 * replies with those of Redis.
 */
import type { LockClient, LockdError } from '@lockd/client';
import { redisForLocks } from 'lockd/redis';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { testCluster } from '../../src/testing/index.ts';

const IS_MINE = "redis.call('get', KEYS[1]) == ARGV[1]";
const DELETE = "redis.call('del', KEYS[1])";
const releaseThatReturns = (reply: number): string => `if ${IS_MINE} then return ${DELETE} end return ${reply}`;
const RELEASE = releaseThatReturns(0);

let cluster: Awaited<ReturnType<typeof testCluster>>;
let client: LockClient;
let errors: LockdError[];
let redis: ReturnType<typeof adapterOf>;
const adapterOf = (of: LockClient) => redisForLocks(of, { onError: (error) => errors.push(error) });

beforeEach(async () => {
  cluster = await testCluster();
  client = await cluster.connect();
  errors = [];
  redis = adapterOf(client);
});
afterEach(() => cluster.close());

test('the Redis adapter refuses a Lua script that is not a plain release or extend, explains why, and changes nothing', async () => {
  await redis.setnx('job', 'v');
  for (const [lua, cause] of [
    [`return ${DELETE}`, `calls "DEL" although the key lacks the caller's value`],
    [RELEASE.replace('==', '~='), 'although the key lacks'],
    [RELEASE.replace("'del', KEYS[1]", "'del', KEYS[2]"), 'uses several keys'],
    [`if ${IS_MINE} then ${DELETE} redis.call('publish', 'free', KEYS[1]) end`, 'calls "PUBLISH"'],
    [`if ${IS_MINE} then return redis.call('pexpire', KEYS[1], ARGV[2], 'GT') end`, 'unsupported arguments'],
    [`if ${IS_MINE} then redis.call('set', KEYS[1], ARGV[2], 'px', 5000) end`, 'unsupported arguments'],
    [`if ${IS_MINE} or redis.call('get', KEYS[1]) == ARGV[2] then ${DELETE} end`, 'several values'],
    [RELEASE.replace('ARGV[1]', 'tonumber(ARGV[1])'), 'compares something other'],
    [`if ${IS_MINE} then return ${DELETE} else return 0 end redis.call('incr', 'n')`, 'is never reached'],
    [`return ${IS_MINE}`, 'neither deletes nor expires'],
    ['while true do end', 'unsupported "while"'],
    [`return ${'('.repeat(5000)}`, 'is too long'],
    [`${RELEASE} ${'--[=['.repeat(3000)}`, 'unsupported "--[=['],
    [RELEASE.padEnd(16_385), 'more than 16384 characters'],
  ] as const) {
    for (const refused of [redis.eval(lua, 2, 'job', 'job', 'v', 5000), redis.script('LOAD', lua)]) {
      const { code, message } = await refused.catch((error: unknown) => error);
      expect([code, message]).toEqual(['LOCKD_UNSUPPORTED', expect.stringContaining(cause)]);
      expect(message).toContain('Use a script that only deletes or expires one key');
    }
  }
  expect([await redis.get('job'), await redis.ttl('job')]).toEqual(['v', -1]);
});

test('the Redis adapter refuses unsupported commands, and options such as XX or GT that it cannot honor', async () => {
  const refused = [
    redis.set('job', 'v', { PX: 5000 }),
    redis.set('job', 'v', { NX: true, PX: 5000, GET: true }),
    redis.set('job', 'v', { NX: false, PX: 5000 }),
    redis.set('job', 'v', { NX: true, PX: 5000, EX: 5 }),
    redis.set('job', 'v', { nx: true, px: 5000 }),
    redis.set('job', 'v', { condition: 'XX', expiration: { type: 'PX', value: 5000 } }),
    redis.set('job', 'v', { condition: 'NX', expiration: { type: 'PXAT', value: 5000 } }),
    redis.expire('job', 5, 'GT'),
    redis.script('KILL'),
    redis.sendCommand(['INCR', 'job']),
    redis.hSet('job', { a: 1 }),
  ];
  await Promise.allSettled(refused);
  expect(errors.map(({ code }) => code)).toEqual(refused.map(() => 'LOCKD_UNSUPPORTED'));
  await expect(redis.eval(RELEASE, { keys: ['job'], args: ['v'] })).rejects.toThrow('{ keys, arguments }');
  await expect(redis.eval(RELEASE, 0, 'job', 'v')).rejects.toThrow('needs KEYS[1]');
  expect(await client.list()).toEqual([]);
});

test('the Redis adapter has methods only for real Redis commands, so a library can add its own with defineCommand()', async () => {
  expect([redis.unlock, redis.then, redis.options, typeof redis.zadd]).toEqual([
    undefined,
    undefined,
    undefined,
    'function',
  ]);
  redis.defineCommand('unlock', { numberOfKeys: 1, lua: RELEASE });
  expect([await redis.setnx('job', 'v'), await redis.unlock('job', 'v')]).toEqual([1, 1]);
});

test('the Redis adapter caches 256 scripts each for EVAL and SCRIPT LOAD, and EVAL does not evict loaded scripts', async () => {
  const [loaded, first] = [await redis.scriptLoad(RELEASE), await adapterOf(client).scriptLoad(releaseThatReturns(1))];
  const others = Array.from({ length: 256 }, (_, at) => releaseThatReturns(at + 2));
  await redis.eval(releaseThatReturns(1), 1, 'job', 'v');
  expect(await redis.scriptExists([loaded, first])).toEqual([1, 1]);
  await Promise.all(others.map((lua) => redis.eval(lua, 1, 'job', 'v')));
  expect(await redis.scriptExists([loaded, first])).toEqual([1, 0]);
  await Promise.all(others.map((lua) => redis.scriptLoad(lua)));
  await expect(redis.evalsha(loaded, 1, 'job', 'v')).rejects.toThrow(/^NOSCRIPT/);
});

test.each<[string, () => Promise<unknown>]>([
  ['an unknown hash', () => redis.evalsha('0'.repeat(40), 1, 'job', 'v')],
  ['SCRIPT LOAD', () => redis.scriptLoad(RELEASE)],
  ['an unsupported command', () => redis.incr('job')],
  ['a closed client', () => client.close().then(() => redis.setnx('job', 'v'))],
])('a tight loop of Redis adapter calls does not starve the event loop (case: %s)', async (_, command) => {
  let hasRun = false;
  setImmediate(() => (hasRun = true));
  for (let count = 0; count < 5000 && !hasRun; count++) await command().catch(() => {});
  expect(hasRun).toBe(true);
});

test('close() waits for a Redis adapter release that must load its Lua script first', async () => {
  await redis.setnx('job', 'v');
  const released = redis.scriptLoad(RELEASE).then((sha: string) => redis.evalsha(sha, 1, 'job', 'v'));
  expect(await Promise.all([released, client.close()])).toEqual([1, undefined]);
});

test('without a quorum, the Redis adapter’s extend script returns by the end of the lease, and reports the key as missing', async () => {
  const extend = `if not redis.call('get', KEYS[1]) then return -1 end
    return ${IS_MINE} and redis.call('pexpire', KEYS[1], ARGV[2]) or 0`;
  await redis.set('job', 'v', 'PX', 3000, 'NX');
  for (let node = 0; node < 2; node++) await cluster.killLeader();
  let reply: unknown;
  void redis.eval(extend, 1, 'job', 'v', 3000).then((value: unknown) => (reply = value));
  await cluster.advance(3100);
  expect(reply).toBe(-1);
});

test('PING on the Redis adapter rejects with LOCKD_CLOSED after its client is closed', async () => {
  await client.close();
  await expect(redis.ping()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
});
