/** Delays the first of two calls in each way in which an outage can, and checks which one has the last word. */
import type { ConnectOptions } from '@lockd/client';
import type { ClientMessage } from '@lockd/client/protocol';
import { describe, expect, test } from 'vitest';
import { REDIS_PORT, type RedisPort } from '../../src/api/redis-port.ts';
import { redisForLocks } from '../../src/redis/index.ts';
import type { ScriptedCluster } from '../support/scripted-cluster.ts';
import type { ScriptedConnection } from '../support/scripted-connection.ts';
import { connected, outcome, soon } from '../support/setup.ts';

type Fault = (cluster: ScriptedCluster, connection: ScriptedConnection, message: ClientMessage) => void;

/** Each has happened when the second call is made, and is over 200 ms later, except for the wait for a stall. */
const FAULTS = {
  'refused without a leader': (cluster, connection, message) =>
    cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true),
  'refused with an unknown outcome': (_cluster, connection, message) => {
    const [, session, seq] = message as readonly [string, number, number];
    connection.push(['error', session, seq, 'LOCKD_OVERLOADED', 'full', 'unknown', true, null]);
  },
  'lost on its way to the leader': () => {},
  'lost, and resent on another connection': (cluster) =>
    void cluster.world.clock.after(200, () => cluster.breakConnections()),
  'slow to reach the log': (cluster, connection, message) =>
    void cluster.world.clock.after(200, () => cluster.receive(connection, [message])),
} satisfies Record<string, Fault>;
const LOST = FAULTS['lost on its way to the leader'];
const SLOW = FAULTS['slow to reach the log'];
/** Longer than the wait for a stall. */
const RECOVERY_MS = 6000;
const KEY = 'a key of sixteen characters';

async function open(options?: Partial<ConnectOptions>) {
  const scene = await connected(options);
  const { world, cluster, client } = scene;
  const redis = redisForLocks(client, { onError: () => {} });
  return {
    ...scene,
    redis,
    set: (value = 'mine'): Promise<unknown> => redis.set('a', value, 'PX', 60_000, 'NX'),
    /** Runs a script that deletes or extends the key if it has this value. */
    byValue: (command: string, value = 'mine'): Promise<unknown> =>
      redis.eval(`if redis.call('GET', KEYS[1]) == ARGV[1] then return ${command} end return 0`, 1, 'a', value),
    now: <Value>(promise: Promise<Value>): Promise<Value> => soon(world, promise),
    holder: () => cluster.table.inspect('a')?.holders[0],
    leases: (): number[] => cluster.sent('extend').map((message) => message[5]),
    /** Makes a call, whose first request meets the fault. */
    disturbed: async <Value>(fault: Fault, call: () => Promise<Value>) => {
      cluster.intercept = (connection, message) => {
        if (message[0] === 'renew' || message[0] === 'redis-get') return false;
        cluster.intercept = undefined;
        fault(cluster, connection, message);
        return true;
      };
      const result = outcome(call());
      await world.settle();
      return result;
    },
  };
}

const DELETE = "redis.call('DEL', KEYS[1])";
const EXTEND = "redis.call('PEXPIRE', KEYS[1], 60000)";

describe.each(Object.entries<Fault>(FAULTS))('if the first of two calls is %s', (_, fault) => {
  test.each([
    ['10s', '10m', true],
    ['10m', '10s', false],
  ] as const)('the later extend decides the lease: %s, then %s (guarantees 6 and 7)', async (first, second, lasts) => {
    const { world, cluster, client, now, disturbed, leases } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    const calls = [await disturbed(fault, () => lock.extend(first)), outcome(lock.extend(second))];
    await world.advance(20_000);
    expect(calls.map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled']);
    expect(leases().at(-1)).toBe(lasts ? 600_000 : 10_000);
    expect([lock.held, cluster.holder('a') !== undefined]).toEqual([lasts, lasts]);
  });

  test('a downgrade that has timed out does not undo a later upgrade (guarantee 1)', async () => {
    const { world, client, now, disturbed, holder } = await open();
    const lock = await now(client.acquire('a'));
    const downgrade = await disturbed(fault, () => lock.downgrade({ timeout: 10 }));
    await world.advance(10);
    expect(downgrade.error).toMatchObject({ outcome: 'unknown' });
    const upgrade = outcome(lock.upgrade());
    await world.advance(RECOVERY_MS);
    expect([upgrade.state, holder()]).toMatchObject(['fulfilled', { mode: 'exclusive', token: lock.token }]);
  });

  test.each(['DEL', 'release by value'])('an earlier %s does not free the lock of a SET (guarantee 1)', async (how) => {
    const { world, redis, set, byValue, disturbed, holder } = await open();
    const release = await disturbed(fault, () => (how === 'DEL' ? redis.del('a') : byValue(DELETE)));
    const acquire = outcome(set());
    await world.advance(RECOVERY_MS);
    expect([release.value, acquire.value, holder()?.mode]).toEqual([0, 'OK', 'exclusive']);
  });

  test.each(['DEL', 'release by value'])('a later %s frees the lock of a SET', async (how) => {
    const { world, redis, set, byValue, disturbed, holder } = await open();
    const calls = [await disturbed(fault, set), outcome(how === 'DEL' ? redis.del('a') : byValue(DELETE))];
    await world.advance(RECOVERY_MS);
    expect([calls[1]?.value, holder()]).toEqual([1, undefined]);
  });

  test('the later setLimit() decides the limit (guarantee 1)', async () => {
    const { world, cluster, client, now, disturbed } = await open();
    const semaphore = client.semaphore('a', { limit: 3 });
    await now(semaphore.acquire());
    const calls = [await disturbed(fault, () => semaphore.setLimit(5)), outcome(semaphore.setLimit(1))];
    await world.advance(RECOVERY_MS);
    expect([...calls.map(({ state }) => state), cluster.table.inspect('a')?.limit]).toEqual([
      'fulfilled',
      'fulfilled',
      1,
    ]);
  });
});

describe('the changes of a held lock', () => {
  test('extends of one length, a change of the mode and a release do not wait for an unanswered extend', async () => {
    const { client, now, disturbed, holder } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    const first = await disturbed(LOST, () => lock.extend('30s'));
    await now(Promise.all([lock.extend('30s'), lock.downgrade()]));
    await now(lock.release());
    expect([first.state, holder()]).toEqual(['pending', undefined]);
  });

  test('an extend of the same length that is acknowledged last does not shorten the lease', async () => {
    const { world, client, now, disturbed } = await open();
    const lock = await now(client.acquire('a', { lease: '5s' }));
    await now(lock.extend('5s'));
    const wholeMs = lock.remaining;
    await disturbed(SLOW, () => lock.extend('5s'));
    await world.advance(150);
    await now(lock.extend('5s'));
    await world.advance(50);
    expect(lock.remaining).toBe(wholeMs - 50);
  });

  test('the holder counts on a shorter lease as soon as its extend is sent (guarantee 7)', async () => {
    const { world, cluster, client, now, leases } = await open();
    const lock = await now(client.acquire('a', { lease: '1m' }));
    cluster.loses = ([type]) => type === 'ok' && leases().length > 1;
    void outcome(Promise.all([lock.extend('2m'), lock.extend('1s')]));
    await world.advance(999);
    expect([leases(), lock.held]).toEqual([[120_000, 1000], false]);
  });

  test('no change overtakes a waiting one (guarantee 1)', async () => {
    const { world, client, now, disturbed, holder } = await open();
    const lock = await now(client.acquire('a', { mode: 'shared' }));
    await disturbed(SLOW, () => lock.upgrade());
    const later = outcome(Promise.all([lock.downgrade(), lock.upgrade()]));
    await world.advance(200);
    expect([later.state, holder()?.mode]).toEqual(['fulfilled', 'exclusive']);
  });

  test('a change waits for all unanswered ones that it conflicts with (guarantee 1)', async () => {
    const { world, client, now, disturbed, holder } = await open();
    const lock = await now(client.acquire('a'));
    await disturbed(SLOW, () => lock.downgrade());
    const later = outcome(Promise.all([lock.downgrade(), lock.upgrade()]));
    await world.advance(200);
    expect([later.state, holder()?.mode]).toEqual(['fulfilled', 'exclusive']);
  });

  test('the newest of the waiting extends decides the lease (guarantee 6)', async () => {
    const { client, now, leases } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    await now(Promise.all([lock.extend('1m'), lock.extend('1s'), lock.extend('2m')]));
    expect(leases()).toEqual([60_000, 120_000, 120_000]);
  });

  test('a re-entrant acquire shares the order of its lock (guarantee 6)', async () => {
    const { world, client, now, disturbed, leases } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    const inner = await now(client.acquire('a', { reentrant: lock }));
    await disturbed(SLOW, () => inner.extend('2s'));
    void outcome(lock.extend('1m'));
    await world.advance(10_000);
    expect([leases(), lock.held]).toEqual([[2000, 60_000], true]);
  });

  test('a release waits for the changes before it if a re-entry keeps the lock (guarantee 6)', async () => {
    const { world, client, now, disturbed } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    const first = await disturbed(SLOW, () => lock.extend('2s'));
    const inner = outcome(client.acquire('a', { reentrant: lock }));
    const calls = [first, outcome(lock.extend('1m')), outcome(lock.release())];
    await world.advance(10_000);
    expect(calls.map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
    expect(inner.value?.held).toBe(true);
  });

  test('waiting changes resolve if a release and close() follow at once', async () => {
    const { client, now, holder } = await open();
    const lock = await now(client.acquire('a', { lease: '30s' }));
    const calls = [lock.extend('1m'), lock.extend('2m'), lock.downgrade(), lock.upgrade(), lock.release()];
    await now(Promise.all([...calls, client.close()]));
    expect(holder()).toBeUndefined();
  });

  test.each(['stolen', 'session-ended', 'client-closed'] as const)(
    'a waiting change is not sent if the lock is lost: %s',
    async (reason) => {
      const { world, cluster, client, now, disturbed, leases } = await open();
      const lock = await now(client.acquire('a', { lease: '30s' }));
      await disturbed(SLOW, () => lock.extend('1m'));
      const waiting = outcome(lock.extend('2m'));
      if (reason === 'stolen') cluster.take('a', reason);
      else if (reason === 'session-ended') cluster.endSession(lock.session, true);
      else void client.close({ force: true });
      await world.advance(200);
      const expected = reason === 'client-closed' ? { code: 'LOCKD_CLOSED' } : { reason, outcome: 'not-applied' };
      expect(waiting.error).toMatchObject(expected);
      expect(leases()).toEqual([60_000]);
    },
  );
});

describe('the commands of the Redis adapter', () => {
  test('a SET waits for a DEL that has timed out, and names it if it times out too (guarantee 1)', async () => {
    const { world, redis, set, disturbed, holder } = await open({ requestTimeout: 80 });
    const deleted = await disturbed(SLOW, () => redis.del('a'));
    await world.advance(80);
    expect(deleted.error).toMatchObject({ outcome: 'unknown' });
    const first = outcome(set());
    await world.advance(80);
    expect(first.error).toMatchObject({ outcome: 'not-applied', message: expect.stringContaining('an earlier call') });
    const second = outcome(set());
    await world.advance(80);
    expect([second.value, holder()?.mode]).toEqual(['OK', 'exclusive']);
  });

  test('a SET goes on when a DEL that has timed out is refused', async () => {
    const { world, redis, set, disturbed } = await open({ requestTimeout: 150 });
    const refuseLate: Fault = (cluster, connection, message) =>
      void world.clock.after(200, () => cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true));
    await disturbed(refuseLate, () => redis.del('a'));
    await world.advance(150);
    const acquire = outcome(set());
    await world.advance(50);
    expect(acquire.value).toBe('OK');
  });

  test('a SET waits until the cluster has ended the lost session of an earlier DEL (guarantee 1)', async () => {
    const { world, cluster, client, redis, set, now, holder } = await open();
    // The client does not close a lost session that has a `lockDelay`.
    const { session } = await now(client.acquire('b', { lockDelay: '1s' }));
    const delayed: (() => void)[] = [];
    cluster.intercept = (connection, message) =>
      message[0] === 'redis-delete' && delayed.push(() => connection.pass(message)) > 0;
    const deleted = outcome(redis.del('a'));
    await world.settle();
    world.clock.freeze(16_000);
    await world.advance(1);
    expect([deleted.error, client.session === session]).toMatchObject([{ outcome: 'unknown' }, false]);
    const acquire = outcome(set());
    await world.advance(1000);
    expect(acquire.state).toBe('pending');
    for (const deliver of delayed) deliver();
    cluster.endSession(session, false);
    await world.advance(500);
    expect([acquire.value, holder()?.mode]).toEqual(['OK', 'exclusive']);
  });

  test('an extend does not succeed while a release that has timed out is still in flight (guarantee 1)', async () => {
    const { world, cluster, set, byValue, now } = await open({ requestTimeout: 50 });
    await now(set());
    cluster.intercept = (connection, message) => {
      if (message[0] === 'redis-release') world.clock.after(200, () => connection.pass(message));
      return message[0] === 'redis-release';
    };
    const released = outcome(byValue(DELETE));
    await world.advance(50);
    expect(released.error).toMatchObject({ outcome: 'unknown' });
    const extended = outcome(byValue(EXTEND));
    await world.advance(RECOVERY_MS);
    expect(extended.value).toBe(0);
  });

  test('a release does not wait for a SET that has timed out, whose late grant is released', async () => {
    const { world, set, byValue, now, disturbed, holder } = await open({ requestTimeout: 50 });
    await disturbed(SLOW, set);
    await world.advance(50);
    expect(await now(byValue(DELETE))).toBe(0);
    await world.advance(150);
    expect(holder()).toBeUndefined();
  });

  test('no command overtakes a waiting one on its key (guarantee 1)', async () => {
    const { world, redis, set, disturbed, holder } = await open();
    await disturbed(SLOW, () => set('first'));
    const later = outcome(Promise.all([redis.del('a'), set('second'), redis.get('a')]));
    await world.advance(200);
    expect([later.value, holder()?.mode]).toEqual([[1, 'OK', 'second'], 'exclusive']);
  });

  test('other keys, and a SET with another value, do not wait for an unanswered release', async () => {
    const { redis, set, byValue, now, disturbed } = await open();
    const release = await disturbed(LOST, () => byValue(DELETE));
    expect(await now(Promise.all([set('other'), redis.set('b', 'mine', 'NX')]))).toEqual(['OK', 'OK']);
    expect(release.state).toBe('pending');
  });

  test('close() waits for a DEL that waits for a SET', async () => {
    const { world, client, redis, set, disturbed, holder } = await open();
    await disturbed(SLOW, set);
    const deleted = outcome(redis.del('a'));
    await world.settle();
    const closed = outcome(client.close());
    await world.advance(200);
    expect([deleted.value, closed.state, holder()]).toEqual([1, 'fulfilled', undefined]);
  });
});

test.each(['acquire', 'extend'])('keyed.%s does not overtake a release with its key (guarantee 1)', async (call) => {
  const { world, client, now, disturbed } = await open();
  const acquire = (): Promise<unknown> => client.keyed.acquire('a', { key: KEY, lease: '1m' });
  await now(acquire());
  await disturbed(SLOW, () => client.keyed.release('a', KEY));
  const later = outcome(call === 'acquire' ? acquire() : client.keyed.extend('a', KEY, '1m'));
  await world.advance(200);
  expect(later.error).toMatchObject({ code: 'LOCKD_NOT_HELD' });
});

test('an unreserve() whose response and session are lost spares a newer reservation (guarantee 4)', async () => {
  const { world, cluster, client, now } = await open();
  const reserve = async (): Promise<void> => await now((await now(client.acquire('a', { minHold: '1h' }))).release());
  await reserve();
  cluster.loses = ([type]) => type === 'ok';
  const call = outcome(client.unreserve('a'));
  await world.settle();
  cluster.loses = undefined;
  await reserve();
  cluster.endSession(client.session, true);
  await world.advance(1000);
  expect(cluster.table.inspect('a')?.reservationCount).toBe(1);
  expect(call.error).toMatchObject({ code: 'LOCKD_SESSION_EXPIRED', outcome: 'unknown' });
});

test('a countDown() whose response and session are lost counts its key again after a reset', async () => {
  const { world, cluster, client, now } = await open();
  const latch = client.latch('a', { count: 2 });
  cluster.loses = ([type]) => type === 'ok';
  void outcome(latch.countDown('first'));
  await world.settle();
  cluster.loses = undefined;
  expect(await now(latch.reset())).toBe(true);
  cluster.endSession(client.session, true);
  await world.settle();
  expect(await now(latch.countDown('second'))).toBe(0);
});

test('a release that overtakes its own extend leaves the lock to a re-entry', async () => {
  const { world, client, now, disturbed, holder } = await open();
  const lock = await now(client.acquire('a', { lease: '10m' }));
  const inner = await now(client.acquire('a', { reentrant: lock }));
  await disturbed(SLOW, () => lock.extend('10m'));
  await now(lock.release());
  await world.advance(RECOVERY_MS);
  expect(inner.held).toBe(true);
  await now(inner.release());
  expect(holder()).toBeUndefined();
});

test('a setLimit() that waits for an earlier one ends with the session', async () => {
  const { world, cluster, client, now } = await open();
  const semaphore = client.semaphore('a', { limit: 3 });
  await now(semaphore.acquire());
  cluster.intercept = () => true;
  const calls = [outcome(semaphore.setLimit(5)), outcome(semaphore.setLimit(9))];
  await world.advance(20_000);
  expect(calls.map(({ error }) => error)).toMatchObject([
    { code: 'LOCKD_SESSION_EXPIRED', outcome: 'unknown' },
    { code: 'LOCKD_SESSION_EXPIRED', outcome: 'not-applied' },
  ]);
});

describe("a holder's extend", () => {
  /** The adapter holds `a`. Another caller's release is in doubt, and its next SET waits for that. */
  async function behindWaitingSet() {
    const scene = await open();
    const { world, cluster, client, redis, set, byValue, now } = scene;
    // This lock keeps the lost session from being closed at once.
    await now(client.acquire('b', { lockDelay: '1s' }));
    await now(redis.set('a', 'mine', 'PX', 20_000, 'NX'));
    cluster.intercept = (_, [type]) => type === 'redis-release';
    outcome(byValue(DELETE, 'other'));
    await world.settle();
    world.clock.freeze(16_000);
    await world.advance(1);
    const port = Reflect.get(client, REDIS_PORT) as RedisPort;
    return { ...scene, port, token: scene.holder()?.token as number, acquire: outcome(set('other')) };
  }

  test.for([1, 2])("does not wait behind another caller's SET (%d at once)", async (count) => {
    const { world, byValue, acquire } = await behindWaitingSet();
    const extensions = Array.from({ length: count }, () => outcome(byValue(EXTEND)));
    await world.advance(1000);
    expect(acquire.state).toBe('pending');
    expect(extensions.map(({ value }) => value)).toEqual(Array(count).fill(1));
  });

  type Command = (port: RedisPort, token: number) => Promise<unknown>;

  test.each<[string, Command]>([
    ['release of another value', (port) => port.release(['a'], 'third', null)],
    ['release of an earlier grant with its value', (port, token) => port.release(['a'], 'mine', token - 1)],
    ['extend of another value', (port) => port.extend(['a'], 'third', null, 60_000, 5000)],
  ])('passes a waiting %s', async (_, command) => {
    const { world, byValue, port, token } = await behindWaitingSet();
    const calls = [outcome(command(port, token)), outcome(byValue(EXTEND))];
    await world.advance(1000);
    expect(calls).toMatchObject([{ state: 'pending' }, { value: 1 }]);
  });

  test.each<[string, Command]>([
    ['DEL', (port) => port.release(['a'], null, null)],
    ['release of its value', (port) => port.release(['a'], 'mine', null)],
    ['release of its grant', (port, token) => port.release(['a'], 'mine', token)],
    ['extend of its value', (port) => port.extend(['a'], 'mine', null, 1000, 5000)],
  ])('does not pass a waiting %s (guarantee 1)', async (_, command) => {
    const { world, cluster, byValue, port, token } = await behindWaitingSet();
    void [outcome(command(port, token)), outcome(byValue(EXTEND))];
    await world.advance(1000);
    expect(cluster.sent('redis-extend')).toEqual([]);
  });

  test('that has waited for an extend of its lock then passes a waiting SET', async () => {
    const { world, byValue, disturbed, port, token, acquire } = await behindWaitingSet();
    await disturbed(SLOW, () => port.extend(['a'], 'mine', token, 60_000, 5000));
    const extended = outcome(byValue(EXTEND));
    await world.advance(1000);
    expect([acquire.state, extended.value]).toEqual(['pending', 1]);
  });

  test('does not wait for the background release of another lock', async () => {
    const { world, cluster, client, set, byValue, now } = await open({ awaitRelease: false });
    await now(set());
    cluster.intercept = (_, [type]) => type === 'release';
    await now(client.withLock('b', () => {}));
    const extended = outcome(byValue(EXTEND));
    await world.advance(100);
    expect([cluster.holder('b') !== undefined, extended.value]).toEqual([true, 1]);
  });
});
