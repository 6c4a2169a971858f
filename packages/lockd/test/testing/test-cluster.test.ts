import type { HeldLock, LockClient } from '@lockd/client';
import { WAIT_MS } from '@lockd/testkit';
import { type TestCluster, type TestClusterOptions, testCluster } from 'lockd/testing';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { StallWarning } from '../../src/testing/stall-warning.ts';

let running: TestCluster | undefined;

async function start(options?: TestClusterOptions): Promise<TestCluster> {
  running = await testCluster(options);
  return running;
}

afterEach(async () => {
  vi.useRealTimers();
  await running?.close();
});

describe('the wall clock', () => {
  test('a test cluster’s wall clock starts at startDate, and each client has an adjustable offset', async () => {
    const cluster = await start({ startDate: '2027-03-01T03:59:50+01:00' });
    const client = await cluster.connect({ clockOffset: '-5s' });
    const times: string[] = [];
    client.schedule('report', '*/1 3 * * *', { timeZone: 'UTC' }, () => times.push(cluster.date.toISOString()));
    await cluster.advance('20s');
    await cluster.setClockOffset(client, 2000);
    await cluster.advance('50s');
    await cluster.setDate(new Date('2027-03-02T03:00:30Z'));
    await cluster.advance('1s');
    expect(times.map((time) => time.slice(8, 19))).toEqual(['01T03:00:05', '01T03:00:58', '02T03:00:30']);
  });

  test.each(['2027-03-01T03:00', 'tomorrow', new Date(Number.NaN)])(
    'testCluster() rejects the invalid startDate %s',
    async (startDate) => {
      await expect(testCluster({ startDate })).rejects.toThrow(/`startDate` must be a Date.*with an offset/);
    },
  );
});

describe('application code on a test cluster', () => {
  test('loseLock() of a test cluster makes assertHeld() throw inside a running withLock() callback', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const written: number[] = [];
    const write = async (row: number): Promise<void> => {
      written.push(row);
      await cluster.sleep('1s');
      if (row === 3) await cluster.loseLock('import');
    };
    const job = client.withLock('import', async (lock) => {
      for (let row = 1; row <= 10; row += 1) {
        lock.assertHeld();
        await write(row);
      }
    });
    await expect(cluster.advanceUntil(job)).rejects.toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
    expect(written).toEqual([1, 2, 3]);
  });

  test('twelve clients of a test cluster acquire free locks concurrently without advancing its clock', async () => {
    const cluster = await start();
    const clients = await Promise.all(Array.from({ length: 12 }, () => cluster.connect()));
    const locks = await Promise.all(clients.map((client, index) => client.acquire(`free-${index}`)));
    expect(locks.every((lock) => lock.held)).toBe(true);
  });

  test('connect() of a test cluster accepts the `secret` of production', async () => {
    const client = await (await start()).connect({ secret: 's'.repeat(32) });
    expect(await client.withLock('report', () => 'done')).toBe('done');
  });

  test('on a test cluster, a nested withLock() for the same name rejects immediately with LOCKD_SELF_DEADLOCK', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const nested = client.withLock('invoice:7', () => client.withLock('invoice:7', () => {}));
    await expect(nested).rejects.toMatchObject({ code: 'LOCKD_SELF_DEADLOCK' });
  });

  test('a semaphore on a test cluster enforces the smallest limit if clients give different ones', async () => {
    const cluster = await start();
    const [old, fresh] = [await cluster.connect(), await cluster.connect()];
    const [three, two] = [old.semaphore('api', { limit: 3 }), fresh.semaphore('api', { limit: 2 })];
    const permits = [await three.acquire(), await two.acquire()];
    expect([await three.tryPermit(), await two.tryPermit()]).toEqual([undefined, undefined]);
    await Promise.all(permits.map((permit) => permit.release()));
    await Promise.all([three.acquire(), three.acquire(), three.acquire()]);
  });

  test('a test cluster returns lock metadata unchanged, including keys such as __proto__', async () => {
    const cluster = await start();
    const keys = ['__proto__', 'constructor', 'toJSON', 'then', 'hasOwnProperty', '\ud800', '\ufdd0005f_proto__'];
    const metadata = Object.fromEntries(keys.map((key) => [key, `value of ${key}`]));
    const [mine, theirs] = [await cluster.connect({ metadata }), await cluster.connect()];
    await cluster.advanceUntil(mine.acquire('constructor', { metadata }));
    const { holders } = await cluster.advanceUntil(theirs.inspect('constructor'));
    expect(Object.entries(holders[0]?.metadata ?? {})).toEqual(Object.entries(metadata));
    const busy = cluster.advanceUntil(theirs.acquire('constructor', { wait: 0 })).catch((error: unknown) => error);
    const { holder } = (await busy) as { readonly holder?: { readonly metadata?: object } };
    expect(Object.entries(holder?.metadata ?? {})).toEqual(Object.entries(metadata));
  });

  test('on a test cluster, acquire() rejects with LOCKD_WAIT_TIMEOUT after virtual time, without a real delay', async () => {
    const cluster = await start();
    const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
    await theirs.acquire('invoice:7');
    const isGivenUp = vi.fn<(error: unknown) => void>();
    const answer = mine.acquire('invoice:7', { wait: '6h' }).catch(isGivenUp);
    await cluster.advance('1s');
    expect(isGivenUp).not.toHaveBeenCalled();
    const shorter = mine.acquire('invoice:7', { wait: '5s' });
    await expect(cluster.advanceUntil(shorter)).rejects.toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
    await cluster.close();
    await answer;
    expect(isGivenUp).toHaveBeenCalledWith(expect.objectContaining({ code: 'LOCKD_CLOSED' }));
  });

  test('on a test cluster, a waiter gets its lock although killLeader() is called during the wait', async () => {
    const cluster = await start();
    const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
    const lock = await theirs.acquire('invoice:7');
    const next = mine.acquire('invoice:7');
    const before = await mine.status();
    await cluster.killLeader();
    expect((await mine.status()).leader).not.toBe(before.leader);
    expect(lock.held).toBe(true);
    await lock.release();
    expect((await next).token).toBeGreaterThan(lock.token);
  });

  test('delayGrant() of a test cluster keeps a lock busy for exactly the given duration', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    await cluster.delayGrant('invoice:7', '30s');
    expect(await client.tryLock('invoice:7')).toBeUndefined();
    const isGranted = vi.fn<(lock: HeldLock) => void>();
    void client.acquire('invoice:7', { wait: '1m' }).then(isGranted);
    await cluster.advance(29_999);
    expect(isGranted).not.toHaveBeenCalled();
    await cluster.advance(1);
    expect(isGranted).toHaveBeenCalledOnce();
  });

  test('a test cluster closes without a warning while delayGrant() holds a lock', async () => {
    const cluster = await start();
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    await cluster.delayGrant('invoice:7', '1m');
    await cluster.close();
    expect(warn).not.toHaveBeenCalled();
  });

  test('a client of a test cluster loses its lock when the quorum is lost, and can acquire again after restartNodes() (guarantee 8)', async () => {
    const cluster = await start();
    const client = await cluster.connect({ sessionTtl: '10s' });
    const lock = await client.acquire('invoice:7');
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.advance('9s');
    expect(lock.held).toBe(true);
    await cluster.advance('1s');
    expect(lock.signal.reason).toMatchObject({ reason: 'session-expired' });
    await cluster.restartNodes();
    const again = await cluster.advanceUntil(client.acquire('invoice:7'));
    expect(again.token).toBeGreaterThan(lock.token);
  });

  test('the wall clocks of a test cluster’s nodes keep running while the nodes are restarted', {
    tags: 'thorough',
  }, async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const sinceOf = async (name: string): Promise<number> => {
      await cluster.advanceUntil(client.acquire(name));
      return Number((await client.inspect(name)).holders[0]?.since);
    };
    await cluster.advance('1m');
    const before = await sinceOf('a');
    // The first election after the outage favors the surviving node, so kill the leader once more.
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.advance('5s');
    await cluster.restartNodes();
    await cluster.killLeader();
    await cluster.restartNodes();
    expect((await sinceOf('b')) - before).toBeGreaterThanOrEqual(5000);
  });
});

describe('the virtual time of a test cluster', () => {
  test('advancing a test cluster’s clock inside a withLock() callback keeps the lock held', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const isHeld = await client.withLock('report', async (lock) => {
      await cluster.advance('1m');
      return lock.held;
    });
    expect(isHeld).toBe(true);
  });

  test('concurrent advance() calls on a test cluster share one clock, and finish in order of their durations', async () => {
    const cluster = await start();
    const ended: string[] = [];
    const pass = async (name: string, duration: '1s' | '2s' | '3s'): Promise<void> => {
      await cluster.advance(duration);
      ended.push(name);
    };
    const both = Promise.all([pass('long', '3s'), pass('short', '1s')]);
    await pass('middle', '2s');
    expect(ended).toEqual(['short', 'middle']);
    await both;
    expect(ended).toEqual(['short', 'middle', 'long']);
  });

  test('advancing a test cluster inside withLock() does not leak the callback’s async context into other listeners', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const refusal = vi.fn<(error: unknown) => void>();
    const lost = await client.acquire('cache');
    lost.signal.addEventListener('abort', () => void client.acquire('report', { wait: '1s' }).catch(refusal));
    await client.withLock('report', async () => {
      await cluster.loseLock('cache');
      await cluster.advance('1s');
    });
    // With the leaked context, this would be LOCKD_SELF_DEADLOCK.
    expect(refusal).toHaveBeenCalledWith(expect.objectContaining({ code: 'LOCKD_WAIT_TIMEOUT' }));
  });

  test('advanceUntil() does not move a test cluster’s clock for operations that need no time', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const isLater = vi.fn<() => void>();
    void cluster.sleep(1).then(isLater);
    await cluster.advanceUntil(Promise.resolve());
    await cluster.advanceUntil(client.withLock('report', () => {}));
    expect(isLater).not.toHaveBeenCalled();
    await cluster.advance(1);
    expect(isLater).toHaveBeenCalledOnce();
  });

  test('a test cluster advances fake timers in step with its clock if `advanceTimers` is given', async () => {
    vi.useFakeTimers({ now: 0 });
    const cluster = await start({ advanceTimers: (ms) => vi.advanceTimersByTime(ms) });
    const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
    const work = async (client: LockClient, ms: number): Promise<number> => {
      await client.withLock('report', () => new Promise((resolve) => setTimeout(resolve, ms)));
      return Date.now();
    };
    const both = Promise.all([work(mine, 70), work(theirs, 30)]);
    expect(await cluster.advanceUntil(both)).toEqual([70, 100]);
  });

  test('a test cluster does not advance fake timers without `advanceTimers`', async () => {
    vi.useFakeTimers({ now: 0 });
    const cluster = await start();
    const client = await cluster.connect();
    await client.withLock('report', () => cluster.advance('1m'));
    expect(Date.now()).toBe(0);
  });

  test('a test cluster works if timers were faked before its module was loaded', async () => {
    vi.useFakeTimers();
    vi.resetModules();
    const loaded = await import('../../src/testing/index.ts');
    const cluster = await loaded.testCluster({ advanceTimers: (ms) => vi.advanceTimersByTime(ms) });
    const client = await cluster.connect();
    expect(await client.withLock('report', () => 'done')).toBe('done');
    await cluster.close();
  });

  test('a test cluster rejects a function as the argument of advanceUntil(), and a number as `advanceTimers`', async () => {
    const cluster = await start();
    await expect(cluster.advanceUntil((() => cluster.sleep(1)) as never)).rejects.toThrow('needs a promise');
    await expect(start({ advanceTimers: 5 as never })).rejects.toThrow('`advanceTimers` must be a function');
  });

  test('advanceUntil() rejects after five virtual minutes if its promise never settles', {
    tags: 'thorough',
  }, async () => {
    const cluster = await start();
    await expect(cluster.advanceUntil(new Promise(() => {}))).rejects.toThrow(/within five minutes[^,]*$/);
    await expect(cluster.advanceUntil(cluster.crash(await cluster.connect()))).rejects.toThrow('a client has crashed');
  });
});

describe('close() of a client whose body ignores its signal', () => {
  test('on a test cluster, close() resolves although a withLock() callback hangs, and the lock stays held until the session expires', {
    tags: 'thorough',
  }, async () => {
    vi.useFakeTimers();
    const cluster = await start();
    const [mine, theirs] = [await cluster.connect({ onReleaseError: () => {} }), await cluster.connect()];
    const hasMoved = vi.fn<() => void>();
    void cluster.sleep(1).then(hasMoved);
    void mine.withLock('report', () => new Promise(() => {}));
    await cluster.advance(0);
    await mine.close();
    expect([hasMoved.mock.calls, await theirs.tryLock('report')]).toEqual([[], undefined]);
    await cluster.advance('18s');
    expect(await theirs.tryLock('report')).toBeDefined();
  });

  test.each([
    ['until it returns', 8000, 8000, 8000],
    ['at most until the session expires', 60_000, 15_000, 20_000],
  ])(
    "with `onDisconnect: 'release'`, close() keeps the lock of a running withLock() callback for a limited time (%s)",
    async (_until, bodyMs, heldMs, freeAtMs) => {
      const cluster = await start();
      const mine = await cluster.connect({ onDisconnect: 'release', onReleaseError: () => {} });
      const theirs = await cluster.connect();
      void mine.withLock('report', () => cluster.sleep(bodyMs));
      await cluster.advance(0);
      void mine.close();
      await cluster.advance(heldMs - 1);
      expect(await theirs.tryLock('report')).toBeUndefined();
      await cluster.advance(freeAtMs - heldMs + 1);
      expect(await theirs.tryLock('report')).toBeDefined();
    },
  );
});

describe('the warning for a test that does not advance time', () => {
  async function warningOf(wait: (cluster: TestCluster) => Promise<unknown>): Promise<string> {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const cluster = await start();
    await wait(cluster);
    // vi.waitFor advances the fake timers.
    await vi.waitFor(() => expect(warnings).toHaveBeenCalled(), { timeout: WAIT_MS });
    const [[message]] = warnings.mock.calls as unknown as [[string]];
    warnings.mockRestore();
    return message;
  }

  test('if a test never advances the test cluster’s clock, a warning names the awaited lock and the remedy', {
    tags: 'thorough',
  }, async () => {
    const message = await warningOf(async (cluster) => {
      const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
      await mine.acquire('report');
      theirs.acquire('report', { wait: 100 }).catch(() => {});
    });
    expect(message).toMatch(
      /virtual clock of the test cluster is not advancing.*a client waits for "report".*cluster\.advanceUntil\(promise\)/,
    );
  });

  test('the warning about a test cluster’s stopped clock names a pending sleep() or a missing leader as the cause', {
    tags: 'thorough',
  }, async () => {
    expect(await warningOf(async (cluster) => void cluster.sleep('1s'))).toMatch(/cluster\.sleep\(\) is pending/);
    await running?.close();
    const leaderless = warningOf(async (cluster) => {
      await cluster.killLeader();
      await cluster.killLeader();
    });
    expect(await leaderless).toMatch(/the test cluster has no leader/);
  });

  test('after a crash, the warning about a stopped clock has the remedy for a waiter too', {
    tags: 'thorough',
  }, async () => {
    const message = await warningOf(async (cluster) => {
      const [mine, theirs] = [await cluster.connect(), await cluster.connect()];
      await mine.acquire('report');
      void cluster.crash(mine);
      theirs.acquire('report').catch(() => {});
    });
    expect(message).toMatch(/`void cluster\.crash\(client\)`.*a client waits for "report": call cluster\.advanceUntil/);
  });
});

test('the warning about a test cluster’s stopped clock is emitted only once, and only if something is waiting', async () => {
  const due: (() => void)[] = [];
  const causes = [undefined, 'somebody waits', 'never asked'];
  const told: string[] = [];
  const notice = new StallWarning(
    { after: (_ms, callback) => void due.push(callback) as never },
    async () => causes.shift(),
    (message) => told.push(message),
  );
  const pass = async (): Promise<void> => {
    for (const callback of due.splice(0)) callback();
    await Promise.resolve();
    await Promise.resolve();
  };
  notice.moved();
  notice.moved();
  await pass();
  // `moved()` reported activity after the timer had started, so the first timeout consumed none of the `causes`.
  expect(causes).toHaveLength(3);
  await pass();
  expect([causes.length, told, due]).toEqual([2, [], []]);
  for (let round = 0; round < 2; round++) {
    notice.moved();
    await pass();
  }
  expect(told).toEqual([expect.stringMatching(/is not advancing, and somebody waits$/)]);
  expect(due).toEqual([]);
});

test('the check for a test cluster’s stopped clock runs again after one check has thrown', async () => {
  const due: (() => void)[] = [];
  const answers = [Promise.reject(new Error('the client is closed')), Promise.resolve('somebody waits')];
  const told: string[] = [];
  const notice = new StallWarning(
    { after: (_ms, callback) => void due.push(callback) as never },
    () => answers.shift() as Promise<string>,
    (message) => told.push(message),
  );
  for (const count of [0, 1]) {
    notice.moved();
    for (const callback of due.splice(0)) callback();
    await new Promise(setImmediate);
    expect(told).toHaveLength(count);
  }
});

describe('a seed', () => {
  async function story(seed: number): Promise<unknown[]> {
    const cluster = await testCluster({ seed });
    const clients = [await cluster.connect(), await cluster.connect()] as const;
    const told: unknown[] = [];
    const take = async (client: LockClient): Promise<void> => {
      const lock = await client.acquire('invoice:7');
      told.push(lock.token);
      await lock.release();
    };
    await take(clients[0]);
    await cluster.killLeader();
    await Promise.all(clients.map(take));
    await cluster.restartNodes();
    await cluster.killLeader();
    await Promise.all(clients.map(take));
    await cluster.close();
    return told;
  }

  test('two test clusters with the same seed issue the same fencing tokens', async () => {
    expect(await story(7)).toEqual(await story(7));
  });

  test.each([1, 4, 5, 8])(
    'a test cluster with the seed %i starts at the latest feature level, and at the default date',
    { tags: 'thorough' },
    async (seed) => {
      const cluster = await testCluster({ seed });
      const client = await cluster.connect();
      const { level, latestLevel } = await client.status();
      expect([level, cluster.date.getTime()]).toEqual([latestLevel, 1_700_000_000_200]);
      await cluster.close();
    },
  );

  test('different seeds make a test cluster issue different fencing tokens', { tags: 'thorough' }, async () => {
    const tokens = new Set<string>();
    for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) tokens.add(String(await story(seed)));
    expect(tokens.size).toBeGreaterThan(1);
  });
});

test('loseLock() revokes all permits of a semaphore', async () => {
  const cluster = await start();
  const semaphore = (await cluster.connect()).semaphore('api', { limit: 2 });
  const permits = [await semaphore.acquire(), await semaphore.acquire()];
  await cluster.loseLock('api');
  expect(permits.map(({ signal }) => signal.reason)).toMatchObject([{ reason: 'stolen' }, { reason: 'stolen' }]);
  expect(await semaphore.tryPermit()).toBeDefined();
});

describe('invalid use of a test cluster', () => {
  test('a test cluster rejects loseLock() without a holder, delayGrant() on a semaphore, and killLeader() without a leader', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    await expect(cluster.loseLock('invoice:7')).rejects.toThrow(
      'cannot simulate the loss of "invoice:7", because nobody holds it',
    );
    await client.semaphore('api', { limit: 2 }).acquire();
    await expect(cluster.delayGrant('api', '1s')).rejects.toMatchObject({ code: 'LOCKD_KIND_MISMATCH' });
    await cluster.killLeader();
    await cluster.killLeader();
    await expect(cluster.killLeader()).rejects.toThrow('restartNodes()');
  });

  test('a test cluster rejects an invalid duration, a fractional seed, and connect() after close()', async () => {
    const cluster = await start();
    await expect(cluster.advance('5 parsecs' as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await expect(testCluster({ seed: 0.5 })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await cluster.close();
    await expect(cluster.connect()).rejects.toThrow('closed');
  });
});
