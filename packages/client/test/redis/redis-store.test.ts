import { createHash } from 'node:crypto';
import { promiseHooks } from 'node:v8';
import type { ConnectOptions, LockClient } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { REDIS_PORT, type RedisPort } from '../../src/api/redis-port.ts';
import { Grant, Grants } from '../../src/redis/grants.ts';
import { redisForLocks } from '../../src/redis/index.ts';
import { LockStore } from '../../src/redis/lock-store.ts';
import { OldRedis, type RedisKeys } from '../../src/redis/old-redis.ts';
import { Refusals } from '../../src/redis/refusals.ts';
import { STALL_MS } from '../../src/session/stalls.ts';
import { ScriptedCluster } from '../support/scripted-cluster.ts';
import { connecting, outcome, soon } from '../support/setup.ts';
import { fixedRandom, World } from '../support/world.ts';

const keysOf = (...keys: string[]): RedisKeys => ({ keys, database: undefined });
const JOB = keysOf('job');
/** Every holder has the same value, so only the fencing token tells their locks apart. */
const VALUE = '1';
const portOf = (client: LockClient): RedisPort => (client as unknown as Record<symbol, RedisPort>)[REDIS_PORT]!;

async function open(options: Partial<ConnectOptions> = {}, accessText?: string) {
  const world = new World();
  const cluster = new ScriptedCluster(world);
  if (accessText !== undefined) {
    cluster.accessText = accessText;
    cluster.restore([]);
  }
  const client = await connecting(world, cluster, options);
  const rivalClient = await connecting(world, cluster, {
    random: fixedRandom(2),
    ...(accessText !== undefined && { credentials: 'rival' }),
  });
  const errors: unknown[] = [];
  const storeOf = (port: RedisPort, old?: OldRedis) => new LockStore(port, old, (error) => errors.push(error));
  return {
    world,
    cluster,
    client,
    rivalClient,
    errors,
    storeOf,
    store: storeOf(portOf(client)),
    rival: storeOf(portOf(rivalClient)),
    now: <Value>(promise: Promise<Value>): Promise<Value> => {
      promise.catch(() => {});
      return soon(world, promise);
    },
    writeCount: () =>
      (['redis-acquire', 'redis-extend', 'redis-release', 'redis-delete'] as const).flatMap((type) =>
        cluster.sent(type),
      ).length,
    /** Delays requests of these types. The returned function stops delaying, and delivers the delayed ones. */
    delay: (...types: string[]): (() => void) => {
      const delayed: (() => void)[] = [];
      cluster.intercept = (connection, message) =>
        types.includes(message[0]) && delayed.push(() => connection.pass(message)) > 0;
      return () => {
        cluster.intercept = undefined;
        for (const deliver of delayed) deliver();
        cluster.turn();
      };
    },
    outage: async (ms: number): Promise<void> => {
      cluster.isDeaf = true;
      await world.advance(ms);
      cluster.isDeaf = false;
      // The dropped requests are resent only after the client's stall timeout, so wait for that.
      await world.advance(STALL_MS + 1000);
    },
  };
}

/**
 * Returns a fake Redis for the `also` option. It records releases, and replies to every command unless it is stalled.
 */
function recordedRedis(client: LockClient) {
  const redis: { isStalled: boolean; reply: number; releases: (readonly string[])[]; old: OldRedis } = {
    isStalled: false,
    reply: 1,
    releases: [],
    old: new OldRedis((lua, _keys, args): Promise<unknown> => {
      if (lua.includes("'del'")) redis.releases.push(args);
      return redis.isStalled ? new Promise(() => {}) : Promise.resolve(redis.reply);
    }, portOf(client)),
  };
  return redis;
}

describe('release', () => {
  test.each([
    ['DEL', JOB, null],
    ['DEL of several keys', keysOf('free', 'job'), null],
    ['a release by value', JOB, VALUE],
  ])(
    'in the Redis adapter, a release (%s) that arrives after the caller’s lock has expired does not release the next holder’s lock',
    async (_name, keys, value) => {
      const { world, store, rival, now, delay } = await open();
      await now(store.acquire(JOB, VALUE, 1000));
      const deliver = delay('redis-release', 'redis-delete');
      const released = outcome(store.release(keys, value));
      await world.advance(1500);
      expect(await now(rival.acquire(JOB, VALUE, 60_000))).toBe(true);
      deliver();
      expect([await now(rival.get('job')), released.value]).toEqual([VALUE, 0]);
    },
  );

  test("the Redis adapter's DEL counts the deleted keys of any holder, and rejects deleting only part of its own multi-key lock", async () => {
    const { store, rival, now } = await open();
    await now(Promise.all([store.acquire(keysOf('a', 'b'), 'x', 9000), rival.acquire(keysOf('c'), 'y', null)]));
    await expect(now(store.release(keysOf('a'), null))).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
    expect(await now(store.release(keysOf('c', 'b', 'a', 'a', 'free'), null))).toBe(3);
  });

  test("the Redis adapter's DEL can delete another client's lock once the adapter's own lock on that key is deleted or long expired", async () => {
    const { world, store, rival, now } = await open();
    await now(
      Promise.all([store.acquire(keysOf('a'), VALUE, 1000), store.acquire(JOB, VALUE, null), store.release(JOB, null)]),
    );
    await world.advance(61_100);
    await now(Promise.all([rival.acquire(keysOf('a'), VALUE, null), rival.acquire(JOB, VALUE, null)]));
    expect(await now(store.release(keysOf('a', 'job'), null))).toBe(2);
  });

  test('the Redis adapter keeps releasing its own lock in the next session after DEL has timed out', async () => {
    const { cluster, store, now, outage } = await open();
    await now(store.acquire(JOB, VALUE, null));
    const released = outcome(store.release(JOB, null));
    await outage(20_000);
    expect([released.error, cluster.holder('job')]).toMatchObject([{ code: 'LOCKD_NO_QUORUM' }, undefined]);
  });

  test('the Redis adapter reports a successful release of its own lock if the response was lost with the session', async () => {
    const { world, cluster, store, now } = await open();
    await now(store.acquire(JOB, VALUE, 300_000));
    cluster.isMute = true;
    const released = outcome(store.release(JOB, VALUE));
    await world.settle();
    cluster.isMute = false;
    world.clock.freeze(20_000);
    await world.advance(1000);
    expect([released.value, cluster.sent('redis-release').length]).toEqual([1, 2]);
  });

  test.each<[string, (store: LockStore) => Promise<unknown>]>([
    ['acquire', (store) => store.acquire(keysOf('free'), VALUE, null)],
    ['DEL of another lock', (store) => store.release(JOB, null)],
    ['release of another lock by value', (store) => store.release(JOB, VALUE)],
  ])(
    'the Redis adapter neither repeats nor undoes a command with an unknown outcome (%s), and rejects it',
    async (_name, command) => {
      const { world, store, rival, now, delay, writeCount } = await open();
      await now(rival.acquire(JOB, VALUE, null));
      delay('redis-acquire', 'redis-release', 'redis-delete');
      const result = outcome(command(store));
      await world.settle();
      world.clock.freeze(20_000);
      await world.advance(20_000);
      expect([result.error, writeCount()]).toMatchObject([{ outcome: 'unknown' }, 2]);
    },
  );

  test('close() waits for a Redis adapter release that is queued behind a retried acquire of the same key', async () => {
    const { cluster, client, store, rival, now } = await open();
    await now(rival.acquire(JOB, 'theirs', null));
    await now(store.acquire(JOB, 'mine', null));
    const poll = outcome(store.acquire(JOB, 'mine', null));
    expect(await now(Promise.all([store.release(JOB, 'theirs'), client.close()]))).toEqual([1, undefined]);
    expect([poll.error, cluster.holder('job')]).toMatchObject([{ code: 'LOCKD_CLOSED' }, undefined]);
  });
});

describe('after the own lease has ended', () => {
  type Setup = Awaited<ReturnType<typeof open>>;

  test.each<[string, (setup: Setup) => Promise<unknown>]>([
    ['slow work', ({ world }) => world.advance(30_000)],
    ['an outage', ({ outage }) => outage(20_000)],
    ['a refused extend', ({ world, store, now }) => world.advance(1500).then(() => now(store.expire('job', 1000)))],
    [
      'an extend that arrived too late',
      async ({ world, store, delay }) => {
        const deliver = delay('redis-extend');
        outcome(store.extend(JOB, VALUE, 1000));
        await world.advance(15_000);
        deliver();
      },
    ],
    [
      'a DEL that has rejected',
      async ({ store, now, outage }) => {
        await now(store.expire('job', 600_000));
        await Promise.allSettled([store.release(JOB, null), outage(20_000)]);
      },
    ],
  ])(
    "after a Redis adapter lock has expired (case: %s), its former holder's EXPIRE and first DEL do not affect the next holder",
    async (_name, beLate) => {
      const setup = await open();
      const { store, rival, errors, now } = setup;
      await now(store.acquire(JOB, VALUE, 1000));
      await beLate(setup);
      expect(await now(rival.acquire(JOB, VALUE, null))).toBe(true);
      expect([await now(store.expire('job', 1000)), await now(store.release(keysOf('free', 'job'), null))]).toEqual([
        false,
        0,
      ]);
      expect(await now(rival.ttl('job'))).toBe(-1);
      expect(errors.at(-1)).toMatchObject({
        code: 'LOCKD_CONFLICT',
        message: expect.stringContaining('send DEL again'),
      });
      expect(await now(store.release(JOB, null))).toBe(1);
    },
  );

  test("the Redis adapter's DEL deletes a key's current lock if the adapter had only extended, and never acquired, the previous lock", async () => {
    const { world, store, rival, now } = await open();
    await now(rival.acquire(JOB, 'first', null));
    await now(store.extend(JOB, 'first', 1000));
    await world.advance(1500);
    await now(rival.acquire(JOB, 'second', null));
    expect(await now(store.release(JOB, null))).toBe(1);
  });

  test("the Redis adapter's delayed DEL does not delete the next holder's lock after a jump of the wall clock", async () => {
    const { world, store, rival, now, delay } = await open();
    await now(store.acquire(JOB, VALUE, 1000));
    world.clock.suspend(3_600_000);
    await world.advance(500);
    const deliver = delay('redis-release', 'redis-delete');
    outcome(store.release(JOB, null));
    await world.advance(1500);
    expect(await now(rival.acquire(JOB, VALUE, null))).toBe(true);
    deliver();
    expect(await now(rival.get('job'))).toBe(VALUE);
  });

  test('with the `also` option, the Redis adapter does not send DEL to the real Redis after its own lock has expired', async () => {
    const { world, client, storeOf, now } = await open();
    const redis = recordedRedis(client);
    const store = storeOf(portOf(client), redis.old);
    await now(store.acquire(JOB, VALUE, 1000));
    await world.advance(1500);
    expect([await now(store.release(JOB, null)), redis.releases]).toEqual([0, []]);
  });

  test("the Redis adapter's DEL releases its lock after the original lease if another process has extended it, even during close()", async () => {
    const { world, client, store, rival, now } = await open();
    await now(store.acquire(JOB, VALUE, 1000));
    await now(rival.extend(JOB, VALUE, 60_000));
    await world.advance(1500);
    expect(await now(Promise.all([store.release(JOB, null), client.close()]))).toEqual([1, undefined]);
  });

  test('after a Redis adapter lock has expired, pipelined SET, DEL and GET commands apply in order to the new lock', async () => {
    const { world, store, errors, now } = await open();
    await now(store.acquire(JOB, VALUE, 1000));
    await world.advance(1500);
    const commands = [
      store.acquire(JOB, 'a', null),
      store.release(JOB, null),
      store.acquire(JOB, 'b', null),
      store.get('job'),
    ];
    expect([await now(Promise.all(commands)), errors]).toEqual([[true, 1, true, 'b'], []]);
  });
});

describe('sparing the next holder', () => {
  /** The adapter's lock has expired, and the rival has taken the name. */
  async function succeeded(value: string, durationMs: number | null, keys = JOB) {
    const setup = await open();
    await setup.now(setup.store.acquire(JOB, VALUE, 1000));
    await setup.world.advance(1500);
    await setup.now(setup.rival.acquire(keys, value, durationMs));
    return setup;
  }

  test.each([
    [2000, 5000],
    [5000, 2000],
    [5000, 0],
  ])('a lock of %i ms with a spared EXPIRE of %i ms lasts the longer time', async (heldMs, durationMs) => {
    const { world, cluster, store, errors, now } = await succeeded(VALUE, heldMs);
    expect(await now(store.expire('job', durationMs))).toBe(false);
    expect(errors).toMatchObject([{ code: 'LOCKD_CONFLICT', message: expect.stringContaining('EXPIRE of "job"') }]);
    expect(await now(store.release(JOB, null)), 'the lock is not adopted').toBe(0);
    await world.advance(4990);
    expect(cluster.holder('job')).toBeDefined();
    await world.advance(200);
    expect(cluster.holder('job')).toBeUndefined();
  });

  test('a spared EXPIRE prolongs the lock while close() drains', async () => {
    const { world, cluster, client, store, now } = await succeeded(VALUE, 1000);
    outcome(client.withLock('work', () => new Promise(() => {})));
    await world.settle();
    void client.close({ drain: '1m' });
    await now(store.expire('job', 5000));
    await world.advance(4900);
    expect(cluster.holder('job')).toBeDefined();
  });

  test('a spared EXPIRE reports that it cannot prolong part of a lock', async () => {
    const { store, errors, now } = await succeeded(VALUE, 1000, keysOf('job', 'other'));
    expect(await now(store.expire('job', 5000))).toBe(false);
    expect(errors).toMatchObject([{ message: expect.stringMatching(/could not be prolonged.*further names/) }]);
  });

  test.each<[string, (store: LockStore) => Promise<boolean>]>([
    ['EXPIRE', (store) => store.expire('job', 5000)],
    ['extend', (store) => store.extend(JOB, VALUE, 5000)],
  ])('an %s that is sent during the own lease and answered after it prolongs the current lock', async (_name, send) => {
    const { world, cluster, store, rival, now } = await open();
    // A lease below lockd's minimum lets the extend wait beyond the requested duration.
    await now(store.acquire(JOB, VALUE, 50));
    await now(Promise.all([rival.release(JOB, null), rival.acquire(JOB, VALUE, 1000)]));
    world.delayMs = 30;
    const extended = outcome(send(store));
    await world.advance(5000);
    expect([extended.value, cluster.holder('job') !== undefined]).toEqual([false, true]);
  });

  test.each([VALUE, 'other'])(
    'after an extend has given up, the next one prolongs only a lock with its value (the lock has %j)',
    async (value) => {
      const { world, cluster, store, rival, now, delay } = await open();
      await now(store.acquire(JOB, VALUE, 1000));
      const deliver = delay('redis-extend');
      outcome(store.extend(JOB, VALUE, 1000));
      await world.advance(1500);
      deliver();
      await now(rival.acquire(JOB, value, 1000));
      for (const _heartbeat of [1, 2]) {
        expect(await now(store.extend(JOB, VALUE, 3000))).toBe(false);
        await world.advance(2900);
      }
      expect(cluster.holder('job') !== undefined).toBe(value === VALUE);
    },
  );

  test.each([1000, null])('a GET of another value ends the sparing (own duration: %s)', async (durationMs) => {
    const { world, store, rival, errors, now } = await open();
    await now(store.acquire(JOB, VALUE, durationMs));
    await world.advance(1500);
    await now(Promise.all([rival.release(JOB, null), rival.acquire(JOB, 'other', null)]));
    expect([await now(store.get('job')), await now(store.release(JOB, null)), errors]).toEqual(['other', 1, []]);
  });

  test('the sparing outlasts a GET of nil, the placeholder or the own value, EXISTS, TTL and a script', async () => {
    const { world, client, rival, now } = await open();
    const redis = redisForLocks(client, { onError: () => {} });
    await now(redis.set('job', VALUE, 'NX', 'PX', 1000));
    await now(redis.get('job'));
    await world.advance(1500);
    await now(redis.get('job'));
    await now(client.withLock('job', () => redis.get('job')));
    await now(rival.acquire(JOB, 'other', null));
    const extend = `local value = redis.call('get', KEYS[1])
      if not value then return -1 elseif value ~= ARGV[1] then return 0 end
      return redis.call('pexpire', KEYS[1], 1000)`;
    await now(Promise.all([redis.exists('job'), redis.ttl('job'), redis.eval(extend, 1, 'job', VALUE)]));
    expect(await now(redis.del('job'))).toBe(0);
  });

  test('the late reply to a GET that was sent before the acquire does not end the sparing', async () => {
    const { world, cluster, store, rival, now } = await open();
    await now(rival.acquire(JOB, 'earlier', null));
    let reply = (): void => {};
    cluster.intercept = (connection, [type, id]) => {
      if (type === 'redis-get') reply = () => connection.push(['result', id, { value: 'earlier', token: 1 }]);
      return type === 'redis-get';
    };
    const read = store.get('job');
    await now(rival.release(JOB, null));
    await now(store.acquire(JOB, VALUE, 1000));
    reply();
    expect(await now(read)).toBe('earlier');
    await world.advance(1500);
    await now(rival.acquire(JOB, 'next', null));
    expect(await now(store.release(JOB, null))).toBe(0);
  });
});

describe('after another process has released the own lock and taken the name', () => {
  const COMMANDS: [string, (store: LockStore) => Promise<unknown>][] = [
    ['DEL', (store) => store.release(JOB, null)],
    ['a release', (store) => store.release(JOB, VALUE)],
    ['an extend', (store) => store.extend(JOB, VALUE, 1000)],
  ];

  describe.each([false, true])('with `also`: %s', (hasRedis) => {
    test.each(COMMANDS)(
      'if another process has released and retaken a Redis adapter lock, the first holder’s command (%s) applies only if the lock value is unchanged',
      async (_name, command) => {
        for (const value of [VALUE, 'other']) {
          const { world, client, storeOf, rival, now } = await open();
          const store = storeOf(portOf(client), hasRedis ? recordedRedis(client).old : undefined);
          await now(store.acquire(JOB, VALUE, 60_000));
          await now(Promise.all([rival.release(JOB, VALUE), rival.acquire(JOB, value, null)]));
          const reply = Number(await now(command(store)));
          await world.advance(1500);
          expect(await now(rival.get('job'))).toBe(value === VALUE ? null : value);
          // Skip this check if the adapter also uses the fake Redis, because that fake replies with 1 to every command.
          if (!hasRedis) expect(reply).toBe(Number(value === VALUE));
        }
      },
    );
  });

  test("the Redis adapter's DEL does not delete another holder's lock after an extend has reported its own lock as lost", async () => {
    const { store, rival, now } = await open();
    await now(store.acquire(JOB, VALUE, 60_000));
    await now(Promise.all([rival.release(JOB, null), rival.acquire(JOB, 'other', null)]));
    expect([await now(store.extend(JOB, VALUE, 1000)), await now(store.release(JOB, null))]).toEqual([false, 0]);
  });

  test('the Redis adapter waits for the response to a repeated extend of a released lock, even if the old lease ends meanwhile', async () => {
    const { world, store, rival, errors, delay, now } = await open();
    await now(store.acquire(JOB, VALUE, 60_000));
    await now(rival.release(JOB, null));
    expect(await now(store.extend(JOB, VALUE, 1000))).toBe(false);
    await world.advance(59_700);
    const deliver = delay('redis-get');
    const repeated = store.extend(JOB, VALUE, 1000);
    await world.advance(500);
    deliver();
    expect([await now(repeated), errors]).toEqual([false, []]);
  });

  test("the Redis adapter's release of an already released lock does not free the lock of an acquire pipelined after it", async () => {
    const { store, rival, now } = await open();
    await now(store.acquire(JOB, VALUE, 60_000));
    await now(rival.release(JOB, VALUE));
    expect(await now(Promise.all([store.release(JOB, VALUE), store.acquire(JOB, VALUE, null)]))).toEqual([0, true]);
    expect(await now(store.get('job'))).toBe(VALUE);
  });
});

describe('with `also`', () => {
  test.each([
    ['DEL', null],
    ['a release', VALUE],
  ])(
    "with the Redis adapter's `also` option, a command (%s) reaches the real Redis after 50 ms if lockd does not respond",
    async (_name, value) => {
      const { world, cluster, client, storeOf, now } = await open();
      const redis = recordedRedis(client);
      const store = storeOf(portOf(client), redis.old);
      redis.reply = 5000;
      await now(store.acquire(JOB, VALUE, 3000));
      cluster.isDeaf = true;
      outcome(store.release(JOB, value));
      await world.advance(49);
      expect(redis.releases).toEqual([]);
      await world.advance(1);
      expect(redis.releases).toEqual([['', VALUE, '8000']]);
    },
  );

  test("with the Redis adapter's `also` option, DEL reaches the real Redis after 50 ms, even behind an unanswered acquire", async () => {
    const { world, cluster, client, storeOf } = await open();
    const redis = recordedRedis(client);
    const store = storeOf(portOf(client), redis.old);
    cluster.isDeaf = true;
    outcome(store.acquire(JOB, VALUE, 3000));
    outcome(store.release(JOB, null));
    await world.advance(50);
    expect(redis.releases).toHaveLength(1);
  });

  test("with the Redis adapter's `also` option, a release is not sent to the real Redis if the lease ended during an event loop stall", async () => {
    const { world, cluster, client, storeOf, now } = await open();
    const redis = recordedRedis(client);
    const store = storeOf(portOf(client), redis.old);
    await now(store.acquire(JOB, VALUE, 3000));
    cluster.isDeaf = true;
    outcome(store.release(JOB, null));
    await world.settle();
    world.clock.freeze(3000);
    await world.advance(100);
    expect(redis.releases).toEqual([]);
  });

  test("with the Redis adapter's `also` option, an extend fails immediately if the real Redis has lost the lock while lockd is silent", async () => {
    const { cluster, client, storeOf, now } = await open();
    const redis = recordedRedis(client);
    const store = storeOf(portOf(client), redis.old);
    await now(store.acquire(JOB, VALUE, 60_000));
    [cluster.isDeaf, redis.reply] = [true, 0];
    expect(await now(store.extend(JOB, VALUE, 60_000))).toBe(false);
  });

  test("with the Redis adapter's `also` option, an extend fails shortly before the lease ends if the real Redis does not respond", async () => {
    const { world, client, storeOf, now } = await open();
    const redis = recordedRedis(client);
    const store = storeOf(portOf(client), redis.old);
    await now(store.acquire(JOB, VALUE, 30_000));
    redis.isStalled = true;
    const extended = outcome(store.extend(JOB, VALUE, 30_000));
    await world.advance(29_700);
    expect(extended.state).toBe('pending');
    await world.advance(250);
    expect(extended.value).toBe(false);
  });
});

describe('extend', () => {
  test.each<[string, Partial<ConnectOptions>, boolean]>([
    ['a plain session', {}, false],
    ['a session that ends with its connection', { onDisconnect: 'release' }, false],
    ['a session that is left to expire because of a lockDelay', {}, true],
  ])(
    'the Redis adapter’s extend succeeds after an outage has ended the client’s session (kind: %s)',
    async (_name, options, hasDelay) => {
      const { world, client, store, errors, now, outage } = await open(options);
      if (hasDelay) await now(client.acquire('other', { lockDelay: '5s' }));
      await now(store.acquire(keysOf('a', 'b'), VALUE, 120_000));
      const { session } = client;
      const extended = outcome(store.extend(keysOf('b', 'a'), VALUE, 600_000));
      await outage(20_000);
      await world.advance(110_000);
      expect([extended.value, errors, await now(store.get('a'))]).toEqual([true, [], VALUE]);
      expect(client.session).not.toBe(session);
    },
  );

  test("during an outage, the Redis adapter's extend keeps trying across sessions, and fails only shortly before the lease ends", async () => {
    const { world, cluster, store, now } = await open();
    await now(store.acquire(JOB, VALUE, 60_000));
    cluster.isDeaf = true;
    const extended = outcome(store.extend(JOB, VALUE, 60_000));
    await world.advance(59_700);
    expect(extended.state).toBe('pending');
    await world.advance(250);
    expect(extended.value).toBe(false);
  });

  test('the Redis adapter resends an extend with the same fencing token, and only after the cluster has ended the old session', async () => {
    const { world, cluster, store, now, delay } = await open({ sessionTtl: '60s' });
    await now(store.acquire(JOB, VALUE, 600_000));
    const deliver = delay('redis-extend', 'close');
    const extended = outcome(store.extend(JOB, VALUE, 600_000));
    await world.settle();
    world.clock.freeze(61_000);
    await world.advance(3000);
    expect([extended.state, cluster.sent('redis-extend').length]).toEqual(['pending', 1]);
    deliver();
    await world.advance(1000);
    const { token } = cluster.holder('job')!;
    expect([extended.value, cluster.sent('redis-extend').map((message) => message[6])]).toEqual([true, [token, token]]);
  });

  test('in the Redis adapter, a delayed short extend does not shorten the lease that a later extend has set', async () => {
    const { world, cluster, client, store, now } = await open({ sessionTtl: '3s' });
    await now(store.acquire(JOB, VALUE, 600_000));
    const { session } = client;
    const late: (() => void)[] = [];
    cluster.intercept = (connection, message) =>
      message[0] !== 'renew' && message[1] === session && late.push(() => connection.pass(message)) > 0;
    // Drop the renewal responses: the client gives up the session, while its renewals keep it open in the cluster.
    cluster.loses = (message) => message[0] === 'renewed' && message[1] === session;
    const [short, long] = [5000, 600_000].map((durationMs) => outcome(store.extend(JOB, VALUE, durationMs)));
    // Other responses keep the connection alive.
    for (let step = 0; step < 35; step++) await Promise.all([client.status(), world.advance(100)]);
    expect([client.session === session, cluster.sessions.has(session)]).toEqual([false, true]);
    cluster.intercept = undefined;
    for (const deliver of late) deliver();
    cluster.turn();
    await world.advance(20_000);
    expect([short?.value, long?.value, await now(store.get('job'))]).toEqual([true, true, VALUE]);
  });

  test('in the Redis adapter, a delayed extend does not shorten the lease of the next holder', async () => {
    const { world, store, rival, now, delay } = await open();
    await now(store.acquire(JOB, VALUE, 1000));
    const deliver = delay('redis-extend');
    outcome(store.extend(JOB, VALUE, 1000));
    await world.advance(1500);
    await now(rival.acquire(JOB, VALUE, 60_000));
    deliver();
    await world.advance(3000);
    expect(await now(rival.get('job'))).toBe(VALUE);
  });

  test("the Redis adapter's extend succeeds if the leader fails while the request is in flight", async () => {
    const { world, cluster, store, now } = await open();
    await now(store.acquire(JOB, VALUE, 8000));
    cluster.isMute = true;
    const extended = outcome(store.extend(JOB, VALUE, 60_000));
    await world.settle();
    cluster.kill(cluster.endpoints[0]!);
    cluster.isMute = false;
    cluster.elect(cluster.endpoints[1]);
    await world.advance(20_000);
    expect([extended.value, await now(store.get('job'))]).toEqual([true, VALUE]);
  });

  test('the Redis adapter can extend a lock of another process by its value, even through an outage', async () => {
    const { store, rival, now, outage } = await open();
    await now(rival.acquire(JOB, VALUE, 5000));
    expect(await now(Promise.all([store.extend(JOB, 'wrong', 1000), store.extend(JOB, VALUE, 60_000)]))).toEqual([
      false,
      true,
    ]);
    const extended = outcome(store.extend(JOB, VALUE, 60_000));
    await outage(20_000);
    expect(extended.value).toBe(true);
  });

  test("during an outage, the Redis adapter's EXPIRE on a lock without expiry rejects, instead of reporting the lock as lost", async () => {
    const { store, now, outage } = await open();
    await now(store.acquire(JOB, VALUE, null));
    const extended = outcome(store.expire('job', 5000));
    await outage(12_000);
    expect(extended.error).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
  });

  test('a Redis adapter extend that is retrying during an outage resolves with false after close()', async () => {
    const { world, cluster, client, store, now } = await open();
    await now(store.acquire(JOB, VALUE, 600_000));
    cluster.isDeaf = true;
    const extended = outcome(store.extend(JOB, VALUE, 600_000));
    await world.advance(20_000);
    void client.close();
    await world.advance(10_000);
    expect(extended.value).toBe(false);
  });

  test("the Redis adapter's extend yields to the event loop before it reports a lost lock, so a retry loop cannot starve it", async () => {
    const { world, client, store, now } = await open();
    await now(store.acquire(JOB, VALUE, 60_000));
    await now(client.close());
    for (const _attempt of ['first', 'retry']) {
      const extended = outcome(store.extend(JOB, VALUE, 60_000));
      // Run all microtasks, without ending the event loop iteration of the simulated clock.
      await new Promise((resolve) => setImmediate(resolve));
      expect(extended.state).toBe('pending');
      await world.settle();
      expect(extended.value).toBe(false);
    }
  });
});

describe('EXPIRE and TTL', () => {
  test("the Redis adapter's EXPIRE sets the expiry of its own or another adapter's lock, and releases the lock for 0", async () => {
    const { world, store, rival, now } = await open();
    await now(Promise.all(['own', 'gone'].map((key) => store.acquire(keysOf(key), VALUE, null))));
    await now(rival.acquire(JOB, VALUE, null));
    const expires = [
      store.expire('own', 2000),
      store.expire('job', 2000),
      store.expire('free', 2000),
      store.expire('gone', 0),
    ];
    expect(await now(Promise.all(expires))).toEqual([true, true, false, true]);
    const values = () => now(Promise.all(['own', 'job', 'gone'].map((key) => store.get(key))));
    await world.advance(1900);
    expect(await values()).toEqual([VALUE, VALUE, null]);
    await world.advance(200);
    expect(await values()).toEqual([null, null, null]);
  });

  test.each([1000, 0])(
    "the Redis adapter's EXPIRE with a duration of %i ms does not affect the next holder if the request is delayed",
    async (durationMs) => {
      const { world, store, rival, now, delay } = await open();
      await now(rival.acquire(JOB, VALUE, 1000));
      const deliver = delay('redis-extend', 'redis-release');
      const expired = outcome(store.expire('job', durationMs));
      await world.advance(1500);
      await now(rival.acquire(JOB, VALUE, 60_000));
      deliver();
      await world.advance(3000);
      expect([expired.value, await now(rival.get('job'))]).toEqual([false, VALUE]);
    },
  );

  test("the Redis adapter's EXPIRE rejects locks that were taken through the SDK or with other credentials", async () => {
    const entryOf = (token: string) => ({ sha256: createHash('sha256').update(token).digest('hex'), force: '' });
    const access = JSON.stringify({ app: entryOf('app'), rival: entryOf('rival') });
    const { client, store, rival, now, writeCount } = await open({ credentials: 'app' }, access);
    await now(
      Promise.all([
        client.acquire('sdk'),
        client.keyed.acquire('keyed', { lease: '1m' }),
        rival.acquire(JOB, VALUE, null),
      ]),
    );
    for (const key of ['sdk', 'keyed', 'job'])
      for (const durationMs of [1000, 0])
        await expect(now(store.expire(key, durationMs))).rejects.toMatchObject({ code: 'LOCKD_CONFLICT' });
    expect(writeCount()).toBe(1);
    expect(await now(store.extend(JOB, VALUE, 1000)), 'the value hands the lock over').toBe(true);
  });

  test('pipelined Redis adapter commands take effect in order, although EXPIRE needs a read first', async () => {
    const { store, now } = await open();
    const commands = [
      store.acquire(JOB, VALUE, null),
      store.expire('job', 1000),
      store.extend(JOB, VALUE, 9000),
      store.ttl('job'),
    ];
    expect(await now(Promise.all(commands))).toEqual([true, true, true, 9000]);
  });

  test('a Redis adapter command that times out in the queue does not let later commands overtake earlier ones', async () => {
    const { world, store, now, delay } = await open();
    await now(store.acquire(JOB, VALUE, 1000));
    await world.advance(1500);
    const deliver = delay('redis-get');
    outcome(store.expire('job', 0));
    const extended = outcome(store.extend(JOB, VALUE, 1000));
    await world.advance(1100);
    expect(extended.value).toBe(false);
    const acquired = outcome(store.acquire(JOB, 'next', 60_000));
    await world.advance(10);
    deliver();
    await world.advance(10);
    expect([await now(store.get('job')), acquired.value]).toEqual(['next', true]);
  });

  test('a Redis adapter command that exceeds `maxPending` does not let later commands overtake earlier ones', async () => {
    const { world, store, now, delay } = await open({ maxPending: 1 });
    const deliver = delay('redis-get');
    outcome(store.expire('job', 1000));
    outcome(store.release(JOB, null));
    await expect(now(store.get('job'))).rejects.toMatchObject({ code: 'LOCKD_OVERLOADED' });
    // If this acquire were granted now, the earlier DEL would delete its lock.
    await expect(now(store.acquire(JOB, VALUE, 60_000))).rejects.toMatchObject({ code: 'LOCKD_OVERLOADED' });
    deliver();
    await world.advance(10);
    expect(await now(store.acquire(JOB, VALUE, 60_000))).toBe(true);
  });

  test("the Redis adapter's TTL returns a lower bound for its own locks, and an upper bound for others", async () => {
    const { world, client, store, rival, now } = await open();
    await now(
      Promise.all([
        store.acquire(JOB, VALUE, 60_000),
        store.acquire(keysOf('endless'), VALUE, null),
        client.acquire('sdk'),
      ]),
    );
    await world.advance(10_500);
    const ttls = await now(Promise.all(['job', 'endless', 'sdk', 'free'].map((key) => store.ttl(key))));
    expect(ttls).toEqual([49_500, -1, -1, -2]);
    const other = await now(rival.ttl('job'));
    expect(other).toBeGreaterThanOrEqual(49_500);
    expect(other).toBeLessThan(49_500 + 7000);
  });

  test("the Redis adapter's TTL assumes that an unanswered EXPIRE has shortened the lease", async () => {
    const { world, store, now, delay } = await open();
    await now(store.acquire(JOB, VALUE, null));
    delay('redis-extend');
    outcome(store.expire('job', 11_000));
    await world.advance(11_000);
    expect(await now(store.ttl('job'))).toBe(0);
  });
});

describe('polling', () => {
  test.each([[JOB], [keysOf('free', 'job')]])(
    'repeated Redis adapter acquires of the busy lock %j write to the Raft log only on the first attempt and once it is free',
    async (keys) => {
      const { world, cluster, store, rival, now, writeCount } = await open();
      await now(rival.acquire(JOB, 'theirs', 60_000));
      expect([await now(store.acquire(keys, 'first', 1000)), cluster.sent('redis-get')]).toEqual([false, []]);
      for (let attempt = 0; attempt < 10; attempt++) {
        // Redlock sends a release after each failed acquire.
        expect(await now(store.acquire(keys, `${attempt}`, 1000))).toBe(false);
        expect(await now(store.release(keys, `${attempt}`))).toBe(0);
        await world.advance(200);
      }
      expect(writeCount()).toBe(2);
      await now(rival.release(JOB, 'theirs'));
      expect([await now(store.acquire(keys, 'last', 1000)), writeCount()]).toEqual([true, 4]);
      const readCount = cluster.sent('redis-get').length;
      await now(store.release(keys, 'last'));
      expect([await now(store.acquire(keys, 'next', 1000)), cluster.sent('redis-get').length]).toEqual([
        true,
        readCount,
      ]);
    },
  );

  test('a retried Redis adapter acquire takes effect in order with the commands that are pipelined around it', async () => {
    const { store, rival, now } = await open();
    await now(rival.acquire(JOB, 'theirs', null));
    await now(store.acquire(JOB, 'mine', null));
    const poll = () => store.acquire(JOB, 'mine', null);
    const commands = [poll(), store.release(JOB, null), poll(), store.release(JOB, null), poll(), store.get('job')];
    expect(await now(Promise.all(commands))).toEqual([false, 1, true, 1, true, 'mine']);
  });

  test('100 concurrent Redis adapter retries of a busy lock share two reads', async () => {
    const { cluster, store, rival, now, writeCount } = await open();
    await now(rival.acquire(JOB, 'theirs', null));
    await now(store.acquire(JOB, 'mine', null));
    await now(Promise.all(Array.from({ length: 100 }, () => store.acquire(JOB, 'mine', null))));
    expect([cluster.sent('redis-get').length, writeCount()]).toEqual([2, 2]);
  });

  test('the Redis adapter can release a lock by its value after an acquire with that same value found it busy', async () => {
    const { store, rival, now } = await open();
    await now(rival.acquire(JOB, VALUE, null));
    expect([await now(store.acquire(JOB, VALUE, null)), await now(store.release(JOB, VALUE))]).toEqual([false, 1]);
  });

  test('a retried Redis adapter acquire of a busy lock waits through a leader election, and still validates its arguments', async () => {
    const { world, cluster, store, rival, now } = await open();
    await now(rival.acquire(JOB, 'theirs', null));
    await now(store.acquire(JOB, 'mine', null));
    expect(() => store.acquire(JOB, 'v'.repeat(2000), null)).toThrow('at most 1024');
    cluster.elect(undefined);
    const poll = outcome(store.acquire(JOB, 'mine', null));
    await world.advance(3000);
    cluster.elect(cluster.endpoints[1]);
    await world.advance(3000);
    expect(poll.value).toBe(false);
  });

  test('concurrent Redis adapter retries of a busy lock are limited by `maxPending`', async () => {
    const { store, rival, now } = await open({ maxPending: 2 });
    await now(rival.acquire(JOB, 'theirs', null));
    await now(store.acquire(JOB, 'mine', null));
    const polls = await now(Promise.allSettled([1, 2, 3, 4].map(() => store.acquire(JOB, 'mine', null))));
    expect(polls).toMatchObject([
      { value: false },
      { value: false },
      { value: false },
      { reason: { code: 'LOCKD_OVERLOADED' } },
    ]);
  });
});

describe('bounds', () => {
  test('the Redis adapter remembers at most 10,000 failed acquires, for at most a minute', async () => {
    const { world, client } = await open();
    const refusals = new Refusals(portOf(client), () => 0);
    for (let each = 0; each <= 10_000; each++) refusals.add([`${each}`], `${each}`);
    expect([refusals.has(['0']), refusals.has(['1'], '0'), refusals.has(['1'], '1')]).toEqual([false, false, true]);
    world.clock.freeze(60_001);
    expect(refusals.has(['1'])).toBe(false);
  });

  test.each([
    ['have ended', 1000, 1001],
    ['have no expiry', Number.POSITIVE_INFINITY, 125_001],
  ])('the Redis adapter bounds its memory by forgetting its oldest locks (locks that %s)', (_name, lengthMs, count) => {
    const grants = new Grants(10_000);
    const ageMs = () => 70_000;
    for (let each = 1; each <= count; each++) {
      const grant = new Grant([`${each}`], VALUE, each, ageMs, { type: 'acquire', command: each });
      grant.startLease(ageMs, each === count ? 600_000 : lengthMs, 0);
      grants.add(grant);
    }
    expect([grants.of('1'), grants.of(`${count}`)?.token]).toEqual([undefined, count]);
  });

  test('redisForLocks refuses the promise of a client, and blames no version', () => {
    expect(() => redisForLocks(Promise.resolve() as never)).toThrow('needs a lockd client: await connect()');
  });

  test('a Redis adapter acquire and release of one key create only eight promises and no timer', async () => {
    const { world, cluster, client, now } = await open();
    const redis = redisForLocks(client);
    const release = "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
    await now(redis.set('first', VALUE, 'PX', 9000, 'NX'));
    const timers = [...world.clock.timers];
    let promiseCount = 0;
    for (const command of [
      () => redis.set('job', VALUE, 'PX', 9000, 'NX'),
      () => redis.eval(release, 1, 'job', VALUE),
    ]) {
      const stop = promiseHooks.onInit(() => promiseCount++) as () => void;
      void command();
      // Deliver the messages as `world.settle()` does, but without creating promises, which would be counted.
      for (let turn = 0; turn < 10; turn++)
        for (const step of [...world.clock.turns.splice(0), ...world.wire.splice(0)]) step();
      stop();
      await world.settle();
    }
    expect([promiseCount, [...world.clock.timers].filter((timer) => !timers.includes(timer))]).toEqual([8, []]);
    expect([cluster.sent('redis-release').length, cluster.holder('job')]).toEqual([1, undefined]);
  });
});
