import { setTimeout as sleep } from 'node:timers/promises';
import { type Transport, webSocketTransport } from '@lockd/client';
import { Release, until } from '@lockd/testkit';
import type { Redis } from 'ioredis';
import { redisForLocks } from 'lockd/redis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { LACKS_REDIS, LockdProcesses, Proxies, type RedisServer, startRedis } from './servers.ts';

const RELEASE = "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
const EXTEND =
  "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) else return 0 end";
/** All holders use the same value, so a delayed command would match the next holder's lock. */
const VALUE = '1';
const LEASE_MS = 3000;
/** Duration of a fault. It is longer than the locks' leases and the short session's TTL of 3 s. */
const FAULT_MS = 5000;
const SHORT_MS = 300;
const LONG_MS = 300_000;

/**
 * Commands that a holder sends just as the fault begins. If one were applied late, it could end the next holder's lock.
 */
const LAST_COMMANDS: Readonly<Record<string, (redis: Redis, name: string) => Promise<unknown>>> = {
  del: (redis, name) => redis.del(name),
  release: (redis, name) => redis.eval(RELEASE, 1, name, VALUE),
  extend: (redis, name) => redis.eval(EXTEND, 1, name, VALUE, SHORT_MS),
  pexpire: (redis, name) => redis.pexpire(name, SHORT_MS),
};

type Store = 'lockd' | 'Redis';
type Fault = 'stalls' | 'is partitioned';

describe.skipIf(LACKS_REDIS).each(['this version', 'the last release'])('a migration to nodes of %s', (version) => {
  let release: Release | undefined;
  let lockd: LockdProcesses;
  let server: RedisServer;
  beforeAll(async () => {
    release = version === 'this version' ? undefined : new Release();
    [lockd, server] = await Promise.all([LockdProcesses.start(release?.bin), startRedis()]);
  });
  afterAll(async () => {
    await Promise.all([lockd.stop(), server.stop()]);
    release?.remove();
  });

  /**
   * Connects an application that locks in both Redis and lockd, through proxies. `setFault` begins or ends a fault of
   * one store.
   */
  async function connectHolder(prefix: string) {
    const network = { lockd: new Proxies(), Redis: new Proxies() };
    const proxies = new Map<string, number>();
    for (const port of lockd.clientPorts) proxies.set(`${port}`, await network.lockd.listen(port));
    const sockets = webSocketTransport();
    const transport: Transport = {
      ...sockets,
      open: (endpoint, ...rest) =>
        sockets.open(
          endpoint.replace(/(?<=:)\d+/, (port) => `${proxies.get(port)}`),
          ...rest,
        ),
    };
    // The first client's session outlasts the fault, so its commands arrive late. The second client's session expires.
    const client = await lockd.connect(prefix, { transport, sessionTtl: '60s' });
    const shortLived = await lockd.connect(prefix, { transport, sessionTtl: '3s' });
    const also = server.connect(await network.Redis.listen(server.port));
    await also.ping();
    onTestFinished(async () => {
      await Promise.all([client.close(), shortLived.close()]);
      also.disconnect();
      for (const each of Object.values(network)) each.close();
    });
    const setFault = (store: Store, fault: Fault, isOn: boolean): void => {
      if (fault === 'stalls') (store === 'lockd' ? lockd : server).signal(isOn ? 'SIGSTOP' : 'SIGCONT');
      else network[store].setSilent(isOn);
    };
    return { shortLived, also, setFault, holder: redisForLocks<Redis>(client, { also, onError: () => {} }) };
  }

  const faults: [Store, Fault][] = [
    ['lockd', 'is partitioned'],
    ['lockd', 'stalls'],
    ['Redis', 'is partitioned'],
    ['Redis', 'stalls'],
  ];

  test.each(version === 'this version' ? faults : faults.slice(0, 1))(
    'during a migration from Redis, a lock never has two holders while one store fails for longer than the lease (failure: %s %s)',
    { timeout: 120_000 },
    async (store, fault) => {
      const prefix = `${store} ${fault}:`;
      await server.connect().flushall();
      const { shortLived, also, holder, setFault } = await connectHolder(prefix);
      const adapter = async (old?: Redis) =>
        redisForLocks<Redis>(await lockd.connect(prefix), { also: old, onError: () => {} });
      // The application versions that coexist during a migration: Redis only, both stores, and lockd only.
      const versions = async () => ({
        old: server.connect(),
        both: await adapter(server.connect()),
        new: await adapter(),
      });
      const [next, third] = [await versions(), await versions()];
      const cases = Object.entries(LAST_COMMANDS).flatMap(([command, send]) =>
        (['old', 'both', 'new'] as const).map((rival) => ({ name: `${command} before ${rival}`, send, rival })),
      );
      const take = (redis: Redis, name: string, durationMs: number) => redis.set(name, VALUE, 'PX', durationMs, 'NX');

      const extender = redisForLocks<Redis>(shortLived, { also, onError: () => {} });
      expect(await take(extender, 'long', LEASE_MS * 20)).toBe('OK');
      const grants = await Promise.all(cases.map(({ name }) => take(holder, name, LEASE_MS)));
      expect(new Set(grants)).toEqual(new Set(['OK']));
      const { session } = shortLived;
      setFault(store, fault, true);
      const ended = sleep(FAULT_MS).then(() => setFault(store, fault, false));
      const lastCommands = Promise.allSettled(cases.map(({ name, send }) => send(holder, name)));
      const extended = extender.eval(EXTEND, 1, 'long', VALUE, LONG_MS);
      await Promise.all([
        ended,
        lastCommands,
        ...cases.map(({ name, rival }) =>
          until(name, async () => (await take(next[rival], name, LONG_MS).catch(() => null)) === 'OK'),
        ),
      ]);

      expect(await extended, 'a lock that outlasts the fault is extended').toBe(1);
      if (store === 'lockd') expect(shortLived.session).not.toBe(session);
      // Both stores have now received everything that the holder sent.
      await Promise.all([also.ping(), until('a read', () => holder.exists('long').catch(() => undefined))]);
      await sleep(2 * SHORT_MS);
      const takenTwice: string[] = [];
      for (const { name, rival } of cases)
        for (const other of rival === 'both' ? (['old', 'new'] as const) : [rival])
          if ((await take(third[other], name, LONG_MS)) === 'OK') takenTwice.push(`${name}, by ${other}`);
      expect(takenTwice).toEqual([]);
      for (const other of [third.old, third.new]) expect(await other.pttl('long')).toBeGreaterThan(LEASE_MS * 20);
    },
  );

  describe('without a fault', () => {
    test('during a migration from Redis, EXPIRE after SETNX sets the expiry in both stores, even if SETNX is not awaited', async () => {
      const { holder, also } = await connectHolder('expire:');
      expect(await Promise.all([holder.setnx('job', VALUE), holder.expire('job', 60)])).toEqual([1, 1]);
      const inLockd = redisForLocks<Redis>(await lockd.connect('expire:'));
      for (const redis of [holder, also, inLockd]) expect(await redis.pttl('job')).toBeGreaterThan(0);
      expect([await holder.expire('job', 0), await also.exists('job'), await inLockd.exists('job')]).toEqual([1, 0, 0]);
    });

    test('during a migration from Redis, EXPIRE and PTTL also work for a lock that exists only in Redis', async () => {
      const { holder, also } = await connectHolder('old:');
      await also.setnx('theirs', VALUE);
      expect([await holder.pttl('theirs'), await holder.expire('theirs', 60)]).toEqual([-1, 1]);
      expect(await holder.pttl('theirs')).toBeGreaterThan(0);
    });

    test('during a migration from Redis, the adapter uses the old client’s `keyPrefix`, and so contends with instances that still use Redis', async () => {
      const [old, also] = [0, 1].map(() => server.connect().duplicate({ keyPrefix: 'shop:' })) as [Redis, Redis];
      onTestFinished(() => {
        for (const each of [old, also]) each.disconnect();
      });
      const migrating = redisForLocks<Redis>(await lockd.connect('shop:'), { also });
      expect([await old.setnx('a', 'old'), await migrating.setnx('a', 'new')]).toEqual([1, 0]);
      expect([await migrating.setnx('b', 'new'), await old.setnx('b', 'old')]).toEqual([1, 0]);
    });
  });
});
