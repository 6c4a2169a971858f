import type { LockClient, LockdError } from '@lockd/client';
import { redisForLocks } from 'lockd/redis';
import { TestCluster } from 'lockd/service';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

// Typical hand-written Lua scripts.
const RELEASE = "if redis.call('GET',KEYS[1]) == ARGV[1] then return redis.call('DEL',KEYS[1]) else return 0 end";
const EXTEND =
  "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) else return 0 end";

let opened: Awaited<ReturnType<typeof TestCluster.open>>;
let cluster: TestCluster;
let client: LockClient;
let other: LockClient;
let errors: LockdError[];
let redis: ReturnType<typeof adapterOf>;
const adapterOf = (of: LockClient, also?: { eval(...args: unknown[]): unknown }) =>
  redisForLocks<Record<'set' | 'setnx' | 'get' | 'del' | 'exists' | 'ttl' | 'eval' | 'evalsha' | 'hset', Command>>(of, {
    also,
    onError: (error) => errors.push(error),
  });
type Command = (...args: unknown[]) => Promise<unknown>;

beforeEach(async () => {
  opened = await TestCluster.open();
  ({ cluster } = opened);
  [client, other] = [await cluster.connect(), await cluster.connect()];
  errors = [];
  redis = adapterOf(client);
});
afterEach(() => cluster.close());

async function loseQuorum(): Promise<void> {
  await cluster.killLeader();
  await cluster.killLeader();
}

test('with the Redis adapter, a second SET NX with the same value fails, and any client with the value can release the lock', async () => {
  const set = () => redis.set('job', '1', 'EX', 60, 'NX');
  expect([await set(), await set()]).toEqual(['OK', null]);
  const { holders } = await other.inspect('job');
  expect([await redis.tokenOf('job', '1'), await redis.tokenOf('job', '2')]).toEqual([holders[0]?.token, undefined]);
  await redis.quit();
  await client.close();
  const elsewhere = adapterOf(other);
  expect([await elsewhere.eval(RELEASE, 1, 'job', '2'), await elsewhere.eval(RELEASE, 1, 'job', '1')]).toEqual([0, 1]);
  expect(errors).toEqual([]);
});

test('every command of the Redis adapter applies its client’s prefix', async () => {
  const team = adapterOf(await cluster.connect({ prefix: 'team/' }));
  await redis.setnx('job', 'without prefix');
  expect([await team.get('job'), await team.setnx('job', 'v')]).toEqual([null, 1]);
  expect([await team.get('job'), await redis.get('team/job')]).toEqual(['v', 'v']);
  expect([await team.eval(EXTEND, 1, 'job', 'v', 9000), await team.del('job')]).toEqual([1, 1]);
  expect((await other.list()).map(({ name }) => name)).toEqual(['job']);
});

test('the value of a Redis lock appears in no listing and no error', async () => {
  await redis.setnx('job', 'the secret');
  expect(JSON.stringify([await other.list(), await other.tryLock('job')])).not.toContain('secret');
});

test('a Redis adapter lock expires exactly after its duration, and an extend can shorten it', async () => {
  await redis.set('job', 'v', 'NX', 'PX', 9000);
  await redis.setnx('endless', 'v');
  await redis.setnx('shortened', 'v');
  expect(await redis.eval(EXTEND, 1, 'shortened', 'v', 3000)).toBe(1);
  await cluster.advance(8990);
  expect([await redis.get('job'), await redis.get('shortened')]).toEqual(['v', null]);
  await cluster.advance(20);
  expect(await redis.exists('job', 'endless')).toBe(1);
});

test('a Redis adapter GET sees an earlier SETNX that was not awaited', async () => {
  void redis.setnx('job', 'v');
  expect(await redis.get('job')).toBe('v');
});

test('a lock from acquire() blocks the Redis adapter’s SETNX, and cannot be deleted with DEL', async () => {
  await other.acquire('job');
  expect(await redis.setnx('job', 'v')).toBe(0);
  expect(await redis.get('job')).toEqual(expect.any(String));
  await expect(redis.del('job')).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
  expect(errors).toHaveLength(1);
});

test.each<[string, () => Promise<unknown>]>([
  ['LOCKD_UNSUPPORTED', () => redis.set('job', 'v')],
  ['LOCKD_UNSUPPORTED', () => redis.set('job', 'v', 'PX', 1000, 'XX')],
  ['LOCKD_UNSUPPORTED', () => redis.hset('job', { a: 1 })],
  ['LOCKD_UNSUPPORTED', () => redis.eval(`redis.call('incr', 'n') ${RELEASE}`, 1, 'job', 'v')],
  ['LOCKD_INVALID', () => redis.set('job', 'v', 'EX', 8 * 86_400, 'NX')],
  ['LOCKD_INVALID', () => redis.set('job', 'v', 'PX', 0, 'NX')],
  ['LOCKD_INVALID', () => redis.setnx('job', 'v'.repeat(1025))],
])(
  'an unsupported or invalid Redis adapter command rejects with the error code %s and calls onError (case %#)',
  async (code, command) => {
    await expect(command()).rejects.toMatchObject({ code });
    expect(errors).toMatchObject([{ code }]);
  },
);

test('the Redis adapter does not warn about an unknown script hash, and by default warns about other errors with a rate limit', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const plain = redisForLocks(client);
  await expect(plain.evalsha('0'.repeat(40), 1, 'job', 'v')).rejects.toThrow(/^NOSCRIPT/);
  for (const pauseMs of [0, 0, 0, 1000]) {
    await cluster.advance(pauseMs);
    await plain.zadd('job').catch(() => {});
  }
  expect(warn.mock.calls.map(([message]) => message)).toEqual(Array(3).fill(expect.stringContaining('ZADD')));
});

test('in an outage, a Redis adapter extend returns 0 just before the lease ends, and immediately on a retry', async () => {
  await redis.set('job', 'v', 'PX', 8000, 'NX');
  const endMs = opened.nowMs() + 8000;
  await loseQuorum();
  expect(await cluster.advanceUntil(redis.eval(EXTEND, 1, 'job', 'v', 8000))).toBe(0);
  expect(endMs - opened.nowMs()).toBeGreaterThan(0);
  expect(endMs - opened.nowMs()).toBeLessThan(300);
  expect(await redis.eval(EXTEND, 1, 'job', 'v', 8000)).toBe(0);
  expect(errors).toMatchObject([{ code: 'LOCKD_NO_QUORUM' }]);
});

test('a Redis adapter extend succeeds after a short loss of quorum', async () => {
  await redis.set('job', 'v', 'PX', 8000, 'NX');
  await loseQuorum();
  const extended = redis.eval(EXTEND, 1, 'job', 'v', 8000);
  await cluster.advance('2s');
  await cluster.restartNodes();
  expect([await cluster.advanceUntil(extended), errors]).toEqual([1, []]);
});

test('the reads of the Redis adapter wait for a leader, at most for requestTimeout', async () => {
  await redis.setnx('job', 'v');
  const token = await redis.tokenOf('job', 'v');
  await loseQuorum();
  await expect(cluster.advanceUntil(redis.get('job'))).rejects.toMatchObject({ code: 'LOCKD_NO_QUORUM' });
  const reads = Promise.all([redis.get('job'), redis.exists('job'), redis.ttl('job'), redis.tokenOf('job', 'v')]);
  await cluster.advance('4s');
  await cluster.restartNodes();
  expect(await cluster.advanceUntil(reads)).toEqual(['v', 1, -1, token]);
});

test('the Redis adapter extends a slowly granted lock before it reports success, and reports failure if the lock has already expired', async () => {
  opened.internet.lag(opened.hostOf(client), 'in', 400_000);
  expect(await cluster.advanceUntil(redis.set('short', 'v', 'PX', 300, 'NX'))).toBe(null);
  expect(await cluster.advanceUntil(redis.set('job', 'v', 'PX', 2000, 'NX'))).toBe('OK');
  await cluster.advance(1500);
  expect((await other.inspect('job')).holderCount).toBe(1);
});

test('the Redis adapter releases a lock whose grant arrives after the request has timed out', async () => {
  const slow = await cluster.connect({ requestTimeout: 200 });
  opened.internet.lag(opened.hostOf(slow), 'in', 400_000);
  const failure = adapterOf(slow)
    .setnx('job', '1')
    .catch((error: unknown) => error);
  expect(await cluster.advanceUntil(failure)).toMatchObject({ code: 'LOCKD_NO_QUORUM', outcome: 'unknown' });
  await cluster.advance('1s');
  expect(await other.list()).toEqual([]);
});

test('if the Redis server in the adapter’s `also` option does not respond, the acquire fails and leaves no lock', async () => {
  const failure = adapterOf(client, { eval: () => {} })
    .setnx('job', 'v')
    .catch((error: unknown) => error);
  expect(await cluster.advanceUntil(failure)).toMatchObject({ message: expect.stringContaining('`also`') });
  expect(await other.list()).toEqual([]);
});

test('if the Redis server in the adapter’s `also` option grants a lock after the timeout, the adapter deletes it there', async () => {
  const calls: unknown[][] = [];
  const failure = adapterOf(client, { eval: (...args) => calls.push(args) })
    .setnx('job', 'v')
    .catch((error: unknown) => error);
  await cluster.advanceUntil(failure);
  (calls[0]!.at(-1) as (error: null, result: number) => void)(null, 1);
  await cluster.advance(1);
  expect(calls[1]?.slice(0, -1)).toEqual([expect.stringContaining("'del'"), 1, 'job', '', 'v']);
});

test('in an outage, a Redis adapter GET times out although an earlier extend keeps retrying', async () => {
  await redis.set('job', 'v', 'EX', 3600, 'NX');
  await loseQuorum();
  await cluster.advance('20s');
  void redis.eval(EXTEND, 1, 'job', 'v', 3_600_000);
  const failure = await cluster.advanceUntil(redis.get('job').catch((error: unknown) => error));
  expect(failure).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
});

test('the Redis adapter’s quit() waits for a release that is not awaited', async () => {
  await redis.setnx('job', 'v');
  void redis.eval(RELEASE, 1, 'job', 'v');
  await redis.quit();
  await client.close();
  expect([await other.list(), errors]).toEqual([[], []]);
});

test.each<[string, () => Promise<unknown>]>([
  ['DEL', () => redis.del('job')],
  ['EVAL', () => redis.eval(RELEASE, 1, 'job', 'v')],
  [
    'EVAL after an unknown hash',
    () => redis.evalsha('0'.repeat(40), 1, 'job', 'v').catch(() => redis.eval(RELEASE, 1, 'job', 'v')),
  ],
])('close() waits for a Redis adapter release (by %s) that is not awaited', async (_name, release) => {
  await redis.setnx('job', 'v');
  expect(await Promise.all([release(), client.close()])).toEqual([1, undefined]);
  expect([await other.list(), errors]).toEqual([[], []]);
  await expect(release()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
});

test('commands to an unresponsive Redis server in the adapter’s `also` option time out even after the client is closed', async () => {
  const hung = adapterOf(client, { eval: () => {} });
  const failureOf = (command: Promise<unknown>) => command.catch((error: unknown) => error);
  const before = failureOf(hung.setnx('job', 'v'));
  await client.close();
  const failure = { message: expect.stringContaining('`also` did not respond') };
  expect(await cluster.advanceUntil(Promise.all([before, failureOf(hung.del('job'))]))).toMatchObject([
    failure,
    failure,
  ]);
});

test('a Redis adapter lock outlives its session, and can be extended in the next session', async () => {
  await redis.set('job', 'v', 'EX', 60, 'NX');
  const { session } = client;
  for (const node of opened.nodes) opened.internet.cut(opened.hostOf(client), node);
  await cluster.advance('30s');
  opened.internet.mendAll();
  expect(await cluster.advanceUntil(redis.eval(EXTEND, 1, 'job', 'v', 60_000))).toBe(1);
  expect(client.session).not.toBe(session);
});

test('the Redis adapter ignores a promise that a Node-style callback returns', async () => {
  const returned = Promise.resolve();
  const then = vi.spyOn(returned, 'then');
  const results: unknown[] = [];
  const callback = (error: LockdError | null, value?: unknown): object => {
    results.push(error?.code ?? value);
    return returned;
  };
  await Promise.allSettled([redis.setnx('job', 'v', callback), redis.hset('job', callback)]);
  await cluster.advance(1);
  expect([results, then.mock.calls]).toEqual([['LOCKD_UNSUPPORTED', 1], []]);
});

test('during close({ drain }), only a running callback can acquire a Redis adapter lock, and any caller can release one', async () => {
  await redis.setnx('held', 'v');
  const body = client.withLock('work', () => cluster.sleep('1s').then(() => redis.setnx('inside', 'v')));
  await cluster.advance(100);
  const closed = client.close({ drain: '10s' });
  await expect(redis.setnx('outside', 'v')).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
  expect([await redis.eval(RELEASE, 1, 'held', 'v'), await cluster.advanceUntil(body)]).toEqual([1, 1]);
  await cluster.advanceUntil(closed);
});

test('each command of the Redis adapter has the units and replies of Redis', async () => {
  const commands = redisForLocks<Record<string, Command>>(client);
  const send = (line: string) => commands[line.split(' ')[0]!]!(...line.split(' ').slice(1));
  const about = (full: number) => expect.toSatisfy((value: number) => value > 0.9 * full && value <= full);
  const dialogue = [
    ['ttl a', -2],
    ['pttl a', -2],
    ['expire a 5', 0],
    ['set a v EX 100 NX', 'OK'],
    ['ttl a', about(100)],
    ['pttl a', about(100_000)],
    ['expire a 200', 1],
    ['ttl a', about(200)],
    ['pexpire a 300000', 1],
    ['ttl a', about(300)],
    ['set b w NX PX 50000', 'OK'],
    ['ttl b', about(50)],
    ['setnx b x', 0],
    ['get b', 'w'],
    ['exists a b c a', 3],
    ['unlink a c', 1],
    ['del a b', 1],
    ['exists a b', 0],
    ['ping', 'PONG'],
    ['ping hello', 'hello'],
  ] as const;
  for (const [line, reply] of dialogue) expect([line, await send(line)]).toEqual([line, reply]);
  const sha = String(await commands['script']!('load', RELEASE));
  expect([await send(`script exists ${sha} 0`), await send(`evalsha ${sha} 1 a v`)]).toEqual([[1, 0], 0]);
  expect([await send('script flush'), await send(`script exists ${sha}`)]).toEqual(['OK', [0]]);
});

test('the Redis adapter takes the calling conventions of ioredis and node-redis', async () => {
  const any = redisForLocks(client);
  any.defineCommand('counted', { lua: RELEASE, numberOfKeys: 1 });
  any.defineCommand('uncounted', { lua: RELEASE });
  const sha = await any.scriptLoad(RELEASE);
  const releases = [
    () => any.counted('a', 'v'),
    () => any.uncounted(1, 'a', 'v'),
    () => any.evalSha(sha, { keys: ['a'], arguments: ['v'] }),
    () => any.sendCommand(['DEL', 'a']),
    () => any.call('del', 'a'),
    () => any.v4.DEL(['a']),
  ];
  for (const release of releases) {
    expect(await any.set('a', 'v', { NX: true, EX: 100 })).toBe('OK');
    expect(await any.ttl('a')).toBeGreaterThan(90);
    expect(await release()).toBe(1);
  }
});

test.each([
  ['DEL', () => redis.del('job')],
  ['EVAL', () => redis.eval(RELEASE, 1, 'job', 'v')],
])(
  'a Redis adapter release (by %s) of another client’s lock is accepted while close() is under way',
  async (_, release) => {
    await adapterOf(other).setnx('job', 'v');
    await redis.setnx('own', 'v');
    const closed = Promise.all([redis.del('own'), client.close()]);
    expect(await release()).toBe(1);
    await closed;
    expect(await other.list()).toEqual([]);
  },
);
