/** What the Redis adapter remembers between commands. The test scripts each response of lockd and of Redis. */
import { describe, expect, test, vi } from 'vitest';
import type { RedisPort } from '../../src/api/redis-port.ts';
import { expiredError, finalError, noQuorumError } from '../../src/errors/errors.ts';
import { LockStore } from '../../src/redis/lock-store.ts';
import { NameQueues } from '../../src/redis/name-queues.ts';
import { OldRedis, RedisLease } from '../../src/redis/old-redis.ts';
import { outcome } from '../support/setup.ts';
import { World } from '../support/world.ts';

const JOB = { keys: ['job'], database: undefined };
const PAIR = { keys: ['job', 'other'], database: undefined };
const [OWN, NEXT] = [
  { value: 'v', token: 7 },
  { value: 'v', token: 8 },
] as const;
const CONFLICT = finalError('LOCKD_CONFLICT', 'refused');
const UNSENT = noQuorumError('no leader', 'not-applied');
const UNCERTAIN = noQuorumError('no leader', 'unknown');

/** By default, every write succeeds and every read finds nothing. */
function setUp(hasRedis = false) {
  const world = new World();
  const { clock } = world;
  const pause = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const stopwatch =
    (startMs = clock.nowMs()) =>
    () =>
      clock.nowMs() - startMs;
  const lockd = {
    acquire: vi.fn<RedisPort['acquire']>(async () => OWN.token),
    extend: vi.fn<RedisPort['extend']>(async () => true),
    release: vi.fn<RedisPort['release']>(async () => 1),
    get: vi.fn<RedisPort['get']>(async () => null),
  };
  const port = {
    ...{ ...lockd, pause, stopwatch, requestTimeoutMs: 5000, maxPending: 1000 },
    endOfTurn: async () => {},
    admitAcquire() {},
    delayClose() {},
    releaseInBackground: lockd.release,
    longestRestMs: async () => 3000,
    within: (ms: number, work: Promise<unknown>, errorOf: () => Error) =>
      Promise.race([work, pause(ms).then(() => Promise.reject(errorOf()))]),
  } as unknown as RedisPort;
  const old = new OldRedis(async () => clock.nowMs(), port);
  const redis = {
    acquire: vi.spyOn(old, 'acquire'),
    extend: vi.spyOn(old, 'extend'),
    prolong: vi.spyOn(old, 'prolong'),
    release: vi.spyOn(old, 'release').mockResolvedValue(1),
    get: vi.spyOn(old, 'get').mockResolvedValue(null),
    ttl: vi.spyOn(old, 'ttl'),
  };
  const errors: unknown[] = [];
  return {
    ...{ world, port, lockd, redis, errors, pause },
    store: new LockStore(port, hasRedis ? old : undefined, (error) => errors.push(error)),
    /** Returns a response that takes `ms`. */
    slow:
      <Value>(ms: number, value: Value) =>
      async () => (clock.freeze(ms), value),
    releasedTokens: () => lockd.release.mock.calls.map(([, , token]) => token),
  };
}

async function holding(hasRedis = false) {
  const scene = setUp(hasRedis);
  await scene.store.acquire(JOB, 'v', 10_000);
  return scene;
}

describe('an acquire', () => {
  test.each([
    ['within a tenth of its duration is accepted', 1000, 0, true, [true, 0, []]],
    ['later restarts its lease', 1001, 0, true, [true, 1, []]],
    ['later fails if the lock has gone', 1001, 0, false, [false, 1, [7]]],
    ['later fails if the new lease is over too', 1001, 10_000, true, [false, 1, [7]]],
    ['after its duration restarts its lease', 10_000, 0, true, [true, 1, []]],
  ])('that is granted %s', async (_, grantMs, extendMs, isHeld, expected) => {
    const { store, lockd, slow, releasedTokens } = setUp();
    lockd.acquire.mockImplementation(slow(grantMs, OWN.token));
    lockd.extend.mockImplementation(slow(extendMs, isHeld));
    expect([await store.acquire(JOB, 'v', 10_000), lockd.extend.mock.calls.length, releasedTokens()]).toEqual(expected);
  });

  test.each([
    ['refuses it', 0, 0, false],
    ['grants it after its end in Redis', 10_000, 7, false],
    ['grants it late', 2000, 7, true],
  ])('keeps its key in Redis only if it succeeds (lockd %s)', async (_, ms, token, isHeld) => {
    const { store, lockd, redis, slow } = setUp(true);
    lockd.acquire.mockImplementation(slow(ms, token));
    expect([await store.acquire(JOB, 'v', 10_000), redis.release.mock.calls.length]).toEqual([isHeld, isHeld ? 0 : 1]);
  });

  test('that Redis refuses does not reach lockd', async () => {
    const { store, lockd, redis } = setUp(true);
    redis.acquire.mockResolvedValue(undefined);
    expect([await store.acquire(JOB, 'v', 1000), lockd.acquire.mock.calls, lockd.get.mock.calls]).toEqual([
      false,
      [],
      [],
    ]);
  });

  test.each([
    ['DEL', (store: LockStore) => store.release(JOB, null)],
    ['EXPIRE 0', (store: LockStore) => store.expire('job', 0)],
  ])('does not reuse a read from before a pipelined %s', async (_, free) => {
    const { store, lockd } = setUp();
    const acquire = () => store.acquire(JOB, 'w', 1000);
    lockd.acquire.mockResolvedValueOnce(0);
    lockd.get.mockImplementation(async () => (lockd.release.mock.calls.length === 0 ? NEXT : null));
    await acquire();
    const results = await Promise.all([acquire(), acquire(), free(store), acquire()]);
    expect(results.map(Boolean)).toEqual([false, false, true, true]);
  });
});

describe('an extend', () => {
  test('waits for the previous one, and is tied to the lease that it has started in Redis', async () => {
    const { world, store, lockd, redis, pause } = await holding(true);
    lockd.extend.mockImplementationOnce(() => pause(10).then(() => true));
    for (const ms of [20_000, 30_000]) void store.extend(JOB, 'v', ms);
    await world.settle();
    expect(lockd.extend).toHaveBeenCalledOnce();
    await world.advance(10);
    expect(redis.extend.mock.calls.map((call) => call[3]?.end)).toEqual([11_000, 21_000]);
  });

  test('that has to read the lock does not undo a later one', async () => {
    const { world, store, lockd, pause } = setUp();
    lockd.get.mockImplementation(() => pause(10).then(() => OWN));
    const acquired = store.acquire(JOB, 'v', 10_000);
    const earlier = outcome(store.extend(JOB, 'v', 7000));
    await acquired;
    await store.extend(JOB, 'v', 70_000);
    await world.advance(10);
    expect([earlier.value, lockd.extend.mock.calls.map((call) => call[3])]).toEqual([true, [60_000]]);
  });

  test.each([
    ['was not applied', UNSENT, true],
    ['may still be applied', noQuorumError('silent', 'unknown'), false],
    ['was refused for good', finalError('LOCKD_UNAUTHORIZED', 'revoked'), false],
  ])('is repeated only if that is safe and can help (it %s)', async (_, error, isRepeated) => {
    const { world, store, lockd, errors } = await holding();
    lockd.extend.mockRejectedValueOnce(error);
    const result = outcome(store.extend(JOB, 'v', 10_000));
    await world.advance(10_000);
    expect([result.value, lockd.extend.mock.calls.length, errors.length]).toEqual(
      isRepeated ? [true, 2, 0] : [false, 1, 1],
    );
  });

  test.each([CONFLICT, finalError('LOCKD_INVALID', 'invalid'), new Error('a bug')])(
    'rejects with %s',
    async (error) => {
      const { store, lockd } = await holding();
      lockd.extend.mockRejectedValueOnce(error);
      await expect(store.extend(JOB, 'v', 1000)).rejects.toBe(error);
    },
  );

  test('that finds the key gone in Redis stops trying in lockd, where the lock is still released by token', async () => {
    const { world, store, lockd, redis, releasedTokens } = await holding(true);
    await world.advance(9000);
    lockd.extend.mockRejectedValue(UNSENT);
    lockd.get.mockResolvedValue(OWN);
    redis.extend.mockResolvedValue(undefined);
    expect(await store.extend(JOB, 'v', 10_000)).toBe(false);
    await world.advance(2000);
    await store.release(JOB, 'v');
    expect([lockd.extend.mock.calls.length, releasedTokens()]).toEqual([1, [7]]);
  });

  test('of an unknown lock that has failed keeps failing for requestTimeout', async () => {
    const { world, store, lockd } = setUp();
    lockd.get.mockRejectedValueOnce(UNSENT).mockResolvedValue(OWN);
    const extend = () => store.extend(JOB, 'v', 1000);
    expect([await extend(), await extend()]).toEqual([false, false]);
    await world.advance(5001);
    expect(await extend()).toBe(true);
  });

  test('of two locks at once shortens the known lease of each, and keeps their tokens', async () => {
    const { store, lockd, releasedTokens } = await holding();
    lockd.get.mockImplementation(async (name) => (name === 'job' ? OWN : NEXT));
    await store.extend(PAIR, 'v', 2000);
    expect(await store.ttl('job')).toBe(2000);
    await store.release(JOB, 'v');
    expect(releasedTokens()).toEqual([7]);
  });

  test('counts its lease from its own start', async () => {
    const { world, store, lockd } = await holding();
    lockd.get.mockResolvedValue(OWN);
    await world.advance(5000);
    await store.extend(JOB, 'v', 2000);
    expect(await store.ttl('job')).toBe(2000);
  });

  test('that fails may still have shortened the lease in Redis', async () => {
    const { store, redis } = setUp(true);
    const lease = new RedisLease(5, () => 0, 10_000);
    redis.acquire.mockResolvedValue(lease);
    redis.extend.mockRejectedValue(CONFLICT);
    await store.acquire(JOB, 'v', 10_000);
    await store.extend(JOB, 'v', 2000).catch(() => {});
    expect(lease.restMs).toBe(2000);
  });
});

describe('a command whose last step is refused has the outcome `unknown`', () => {
  const REFUSED = { code: 'LOCKD_CONFLICT', outcome: 'unknown' };

  test('if it has acquired the lock, and cannot restart its lease', async () => {
    const { store, lockd, slow } = setUp();
    lockd.acquire.mockImplementation(slow(2000, OWN.token));
    lockd.extend.mockRejectedValue(CONFLICT);
    await expect(store.acquire(JOB, 'v', 10_000)).rejects.toMatchObject(REFUSED);
  });

  test.each(['uncertain', 'slow'])('if its first extend was %s', async (first) => {
    const { store, lockd, world, slow } = await holding();
    const lost: RedisPort['extend'] = (_names, _value, _token, _leaseMs, _timeoutMs, onUncertain) => {
      onUncertain?.(() => false);
      return Promise.reject(UNCERTAIN);
    };
    lockd.extend.mockImplementationOnce(first === 'slow' ? slow(3000, true) : lost).mockRejectedValue(CONFLICT);
    const extending = outcome(store.extend(JOB, 'v', 5000));
    await world.advance(1000);
    expect(extending.error).toMatchObject(REFUSED);
  });

  test('if it has deleted another of its keys', async () => {
    const { store, lockd } = await holding();
    lockd.release.mockResolvedValueOnce(1).mockRejectedValueOnce(CONFLICT);
    await expect(store.release(PAIR, null)).rejects.toMatchObject(REFUSED);
  });

  test.each(['acquire', 'extend', 'release'] as const)('if its %s has reached Redis', async (command) => {
    const { store, lockd } = command === 'extend' ? await holding(true) : setUp(true);
    lockd[command].mockRejectedValue(command === 'release' ? UNSENT : CONFLICT);
    await expect(store[command](JOB, 'v', 5000)).rejects.toMatchObject({ outcome: 'unknown' });
  });
});

describe('a release', () => {
  test.each([
    [UNSENT, UNCERTAIN, [7, 7]],
    [CONFLICT, CONFLICT, [7]],
  ])('that fails with %s rejects, and only a transient failure is retried', async (error, reported, tokens) => {
    const { store, lockd, releasedTokens } = await holding();
    lockd.release.mockRejectedValueOnce(error);
    await expect(store.release(JOB, 'v')).rejects.toEqual(reported);
    expect(releasedTokens()).toEqual(tokens);
  });

  test('that is sent again after a failure never falls back to the value', async () => {
    const { store, lockd, releasedTokens } = await holding();
    lockd.release.mockRejectedValueOnce(CONFLICT).mockResolvedValue(0);
    await store.release(JOB, 'v').catch(() => {});
    expect([await store.extend(JOB, 'v', 5000), await store.release(JOB, 'v'), releasedTokens()]).toEqual([
      true,
      0,
      [7, 7],
    ]);
  });

  test('whose session ends succeeds only if its retry does', async () => {
    const { store, lockd } = await holding();
    lockd.release.mockRejectedValueOnce(expiredError('unknown')).mockRejectedValueOnce(UNSENT);
    await expect(store.release(JOB, 'v')).rejects.toEqual(UNCERTAIN);
  });

  test.each([
    ['its release', 0, 'v', 1, [7, null]],
    ['a release by value after its end', 10_001, 'v', 1, [null, null]],
    ['a DEL that has spared the next holder', 10_001, null, 0, [7, null]],
    ['a release with another value', 0, 'w', 1, [null, 7]],
  ])('by DEL names the own lock only while it is remembered (after %s)', async (_, ms, value, count, tokens) => {
    const { world, store, lockd, releasedTokens } = await holding();
    lockd.release.mockResolvedValue(count);
    await world.advance(ms);
    await store.release(JOB, value);
    await store.release(JOB, null);
    expect(releasedTokens()).toEqual(tokens);
  });

  test.each([
    [CONFLICT, 0],
    [UNSENT, 1],
  ])('that lockd fails with %s is sent to Redis %d times', async (error, count) => {
    const { store, lockd, redis } = await holding(true);
    lockd.release.mockRejectedValueOnce(error);
    await store.release(JOB, 'v').catch(() => {});
    expect(redis.release).toHaveBeenCalledTimes(count);
  });

  test('reaches Redis before the next acquire does, and counts a key that only Redis had', async () => {
    const { store, lockd, redis } = setUp(true);
    lockd.release.mockResolvedValue(0);
    expect(await Promise.all([store.release(JOB, 'v'), store.acquire(JOB, 'v', 1000)])).toEqual([1, true]);
    expect(redis.release).toHaveBeenCalledBefore(redis.acquire);
  });
});

describe('a key that only Redis has', () => {
  test('is read, extended and deleted there', async () => {
    const { store, redis } = setUp(true);
    expect(await store.expire('job', 5000)).toBe(false);
    redis.get.mockResolvedValue('w');
    redis.ttl.mockResolvedValue(900);
    const results = [
      await store.get('job'),
      await store.ttl('job'),
      await store.expire('job', 5000),
      await store.expire('job', 0),
    ];
    expect([results, redis.extend.mock.calls.length, redis.release.mock.calls.length]).toEqual([
      ['w', 900, true, true],
      1,
      1,
    ]);
  });

  test.each([
    [5000, 1, 'applied'],
    [0, 0, 'not-applied'],
  ])('is not shortened by a former holder’s EXPIRE to %d ms, which is reported', async (ms, count, reported) => {
    const { world, store, redis, errors } = await holding(true);
    redis.get.mockResolvedValue('v');
    await world.advance(10_001);
    expect([await store.expire('job', ms), redis.extend.mock.calls, redis.release.mock.calls]).toEqual([false, [], []]);
    expect([redis.prolong.mock.calls.length, errors]).toMatchObject([count, [{ outcome: reported }]]);
  });
});

test('the TTL of another holder’s lock is the longer of those in lockd and in Redis', async () => {
  const { store, lockd, redis } = await holding(true);
  lockd.get.mockResolvedValue(NEXT);
  redis.ttl.mockResolvedValue(900);
  expect(await store.ttl('job')).toBe(3000);
});

test('maxPending counts only the commands that wait for an earlier one now', async () => {
  const { world, port } = setUp();
  const queues = new NameQueues(Object.assign(port, { maxPending: 1 }));
  for (let round = 0; round < 2; round++) {
    const results = ['a', 'a', 'a', 'b'].map((name) => outcome(queues.run([name], async () => {})));
    await world.settle();
    expect(results.map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled']);
    expect(queues.isEmpty(['a', 'b'])).toBe(true);
  }
});
