/** Programs that use the real libraries. Each returns what it observed, which must not depend on the store. */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@lockd/testkit';
import type { Redis } from 'ioredis';
import {
  ioredisLock,
  LockFactory,
  type LockMaker,
  Mutex,
  microfleetLock,
  RedisStore,
  Redlock4,
  Redlock5,
  RedlockTempFix,
  SesameRedlock,
  warlock,
} from './libraries.ts';

/** Two clients of one store. `disturb` may kill the store's leader, and returns before a new leader is elected. */
export interface Setting {
  readonly one: Redis;
  readonly two: Redis;
  readonly disturb: () => Promise<void>;
}

const LONG_MS = 60_000;
/** The TTL of a lock that is extended while it is held. It outlasts a failover on a machine that stalls. */
const EXTENDED_MS = 8000;
const ONCE = { retryCount: 0 };

/** Resolves with `ok`, or with the kind of the library's error. */
function outcomeOf(call: PromiseLike<unknown>): PromiseLike<string> {
  return call.then(
    () => 'ok',
    (error: Error) => error.constructor.name,
  );
}

function untilFree(redis: Redis, key: string): Promise<unknown> {
  return until(`${key} to expire`, async () => (await redis.exists(key)) === 0);
}

function redlockScenarios(what: string, Redlock: typeof SesameRedlock): Record<string, Scenario> {
  return {
    [`${what}: several names are acquired, extended and released together`]: async ({ one, two, disturb }) => {
      const [mine, theirs] = [new Redlock([one], ONCE), new Redlock([two], ONCE)];
      const first = await mine.acquire(['a', 'b'], LONG_MS);
      await disturb();
      const busy = await outcomeOf(theirs.acquire(['c', 'b'], LONG_MS));
      const lock = await first.extend(LONG_MS);
      const values = [(await two.get('a')) === lock.value, await two.exists('a', 'b', 'c')];
      const releases = [await outcomeOf(theirs.release(lock)), await outcomeOf(mine.release(lock))];
      return [busy, values, releases, await two.exists('a', 'b')];
    },

    [`${what}: repeated and numeric names`]: async ({ one }) => {
      const redlock = new Redlock([one], ONCE);
      const repeated = await (await redlock.acquire(['a', 'a'], LONG_MS)).extend(LONG_MS);
      const numeric = await redlock.acquire([7 as never], LONG_MS);
      const before = await one.exists('a', '7');
      return [
        before,
        await outcomeOf(repeated.release()),
        await outcomeOf(numeric.release()),
        await one.exists('a', '7'),
      ];
    },

    [`${what}: a shortened lock expires, and its release leaves the next holder alone`]: async ({ one, two }) => {
      const lock = await (await new Redlock([one], ONCE).acquire(['a'], LONG_MS)).extend(500);
      await untilFree(two, 'a');
      const next = await new Redlock([two], ONCE).acquire(['a'], LONG_MS);
      return [await outcomeOf(lock.release()), (await one.get('a')) === next.value];
    },

    [`${what}: using() extends its lock, and aborts after a loss`]: async ({ one, two, disturb }) => {
      const redlock = new Redlock([one], { ...ONCE, automaticExtensionThreshold: EXTENDED_MS - 1000 });
      const kept = await redlock.using(['a'], EXTENDED_MS, async (signal) => {
        await disturb();
        await sleep(EXTENDED_MS + 500);
        return [signal.aborted, await two.exists('a')];
      });
      const lost = redlock.using(['a'], 1500, { automaticExtensionThreshold: 500 }, async (signal) => {
        await two.del('a');
        await until('the signal', () => signal.aborted);
        kept.push(signal.aborted);
      });
      return [await outcomeOf(lost), kept];
    },

    [`${what}: contending workers lose no update`]: async ({ one, two, disturb }) => {
      let counter = 0;
      const work = async (redis: Redis): Promise<void> => {
        const redlock = new Redlock([redis], { retryCount: -1, retryDelay: 10, retryJitter: 10 });
        for (let round = 0; round < 10; round++) {
          await redlock.using(['counter'], LONG_MS, async () => {
            const read = counter;
            await (read === 20 ? disturb() : sleep(1));
            counter = read + 1;
          });
        }
      };
      await Promise.all([one, one, two, two].map(work));
      return counter;
    },
  };
}

function redislockScenario(library: LockMaker): Scenario {
  return async ({ one, two, disturb }) => {
    const lockOf = (redis: Redis) => library.createLock(redis as never, { timeout: LONG_MS, retries: 0 });
    const [mine, theirs] = [lockOf(one), lockOf(two)];
    await mine.acquire('a');
    await disturb();
    const outcomes = [await outcomeOf(theirs.acquire('a')), await outcomeOf(mine.extend(500))];
    await untilFree(two, 'a');
    await theirs.acquire('a');
    return [outcomes, await outcomeOf(mine.release()), await outcomeOf(theirs.release()), await one.exists('a')];
  };
}

export type Scenario = (setting: Setting) => Promise<unknown>;

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...redlockScenarios('redlock 5', Redlock5),
  ...redlockScenarios('@sesamecare-oss/redlock', SesameRedlock),

  '@sesamecare-oss/redlock: each database has its own locks': async ({ one }) => {
    const outcomes = [];
    for (const db of [0, 3, 3])
      outcomes.push(await outcomeOf(new SesameRedlock([one], { ...ONCE, db }).acquire(['a'], LONG_MS)));
    return outcomes;
  },

  'redlock 4: promises and callbacks': async ({ one, two, disturb }) => {
    const [mine, theirs] = [new Redlock4([one as never], ONCE), new Redlock4([two as never], ONCE)];
    const lock = await mine.lock(['a', 'b'], LONG_MS);
    await disturb();
    const busy = await new Promise((resolve) => void theirs.lock('b', LONG_MS, (error) => resolve(error?.name)));
    const extended = await outcomeOf(lock.extend(LONG_MS));
    const released = await new Promise((resolve) => void lock.unlock((error) => resolve(error ?? 'ok')));
    return [busy, extended, released, await outcomeOf(lock.unlock()), await outcomeOf(theirs.lock('b', LONG_MS))];
  },

  'redis-semaphore: a Mutex refreshes itself, and can be handed over by its identifier': async ({
    one,
    two,
    disturb,
  }) => {
    const lost: unknown[] = [];
    const mutex = new Mutex(one, 'a', {
      lockTimeout: EXTENDED_MS,
      refreshInterval: 500,
      onLockLost: (error) => lost.push(error),
    });
    await mutex.acquire();
    await disturb();
    await sleep(EXTENDED_MS + 500);
    const isTaken = await new Mutex(two, 'a', { acquireAttemptsLimit: 1 }).tryAcquire();
    mutex.stopRefresh();
    const heir = new Mutex(two, 'a', { identifier: mutex.identifier, acquiredExternally: true });
    const isInherited = await heir.tryAcquire();
    await heir.release();
    return [isTaken, isInherited, lost, await one.exists('mutex:a')];
  },

  'redis-semaphore: a Mutex reports a lost lock': async ({ one, two }) => {
    const lost: string[] = [];
    const mutex = new Mutex(one, 'a', { refreshInterval: 100, onLockLost: (error) => lost.push(error.message) });
    await mutex.acquire();
    await two.del('mutex:a');
    await until('the loss', () => lost.length > 0);
    return [lost, mutex.isAcquired];
  },

  'Verrou: a lock without expiry is restored, extended and forced': async ({ one, two, disturb }) => {
    const [mine, theirs] = [one, two].map((connection) => new LockFactory(new RedisStore({ connection })));
    const lock = mine!.createLock('a', null);
    const isAcquired = await lock.acquire();
    await disturb();
    const rival = theirs!.createLock('a', LONG_MS);
    const refusals = [
      await rival.acquireImmediately(),
      await outcomeOf(rival.release()),
      await outcomeOf(rival.extend()),
    ];
    await theirs!.restoreLock(lock.serialize()).extend(500);
    await untilFree(two, 'a');
    await lock.acquire();
    await rival.forceRelease();
    return [isAcquired, refusals, await lock.isLocked()];
  },

  'redlock-temp-fix: a lock is extended and released': async ({ one, two }) => {
    const lock = await new RedlockTempFix([one], ONCE).acquire(['a'], LONG_MS);
    const busy = await outcomeOf(new RedlockTempFix([two], ONCE).acquire(['a'], LONG_MS));
    return [busy, await outcomeOf((await lock.extend(LONG_MS)).release()), await two.exists('a')];
  },

  'ioredis-lock: a lock is shortened, lost and released': redislockScenario(ioredisLock),
  '@microfleet/ioredis-lock: a lock is shortened, lost and released': redislockScenario(microfleetLock),

  'warlock: only the holder extends and releases': async ({ one, two, disturb }) => {
    const [mine, theirs] = [warlock(one), warlock(two)];
    const lock = (of: typeof mine) =>
      new Promise((resolve) => of.lock('a', LONG_MS, (error, unlock, id) => resolve(error ?? (unlock && id))));
    const unlock = (id: unknown) => new Promise((resolve) => mine.unlock('a', id, (...results) => resolve(results)));
    const id = await lock(mine);
    await disturb();
    const refusals = [await lock(theirs), await theirs.touch('a', 'wrong', LONG_MS), await unlock('wrong')];
    return [refusals, await mine.touch('a', id, LONG_MS), await unlock(id), await two.exists('a:lock')];
  },

  'a hand-written lock with SETNX and EXPIRE': async ({ one, two, disturb }) => {
    const replies = [await one.setnx('a', '1'), await one.ttl('a'), await one.expire('a', 60)];
    await disturb();
    replies.push(await two.setnx('a', '1'), Math.sign(await two.pttl('a')), await one.pexpire('a', 500));
    await untilFree(two, 'a');
    return [replies, await one.expire('a', 60), await two.ttl('a')];
  },

  'a hand-written lock with a constant value': async ({ one, two, disturb }) => {
    const first = await one.set('a', '1', 'EX', 60, 'NX');
    await disturb();
    const again = [await one.set('a', '1', 'EX', 60, 'NX'), await two.setnx('a', '1')];
    return [first, again, await two.get('a'), await two.del('a', 'b'), await two.del('a'), await two.get('a')];
  },
};
