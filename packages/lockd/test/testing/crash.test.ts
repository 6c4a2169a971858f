import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { HeldLock, LockClient } from '@lockd/client';
import fastify from 'fastify';
import { type TestCluster, testCluster } from 'lockd/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { lockdPlugin } from '../../src/fastify.ts';
import { createShutdown } from '../../src/shutdown.ts';
import { processWarnings } from '../embed/helpers.ts';

const forever = (): Promise<never> => new Promise(() => {});

async function start(): Promise<TestCluster> {
  const cluster = await testCluster({ startDate: '2027-03-01T02:59:58Z' });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** Records what the application's code would notice. */
class Notices {
  readonly seen: string[] = [];

  listener(what: string): () => void {
    return () => void this.seen.push(what);
  }

  ofPromise(what: string, promise: Promise<unknown>): void {
    promise.then(this.listener(`${what} resolved`), this.listener(`${what} rejected`));
  }

  /** A function for a lock, which runs forever. */
  holder(what: string): (lock: HeldLock) => Promise<never> {
    return ({ signal }) => {
      signal.addEventListener('abort', this.listener(`${what} aborted`));
      return forever();
    };
  }
}

describe('a crashed client of a test cluster', () => {
  test('stops the job that awaits crash(), without a cleanup and without any time', async () => {
    const cluster = await start();
    const [client, { date }] = [await cluster.connect(), cluster];
    const notices = new Notices();
    const job = client.withLock('import', () => cluster.crash(client).finally(notices.listener('cleanup')));
    notices.ofPromise('withLock', job);
    await cluster.advance(0);
    expect(await (await cluster.connect()).tryLock('import')).toBeUndefined();
    await cluster.close();
    expect([notices.seen, cluster.date]).toEqual([[], date]);
  });

  test.each(['connect', 'embed'] as const)('notices none of the later faults (%s)', async (open) => {
    const warnings = processWarnings();
    const cluster = await start();
    const client = await cluster[open]({ sessionTtl: '3s' });
    const notices = new Notices();
    await cluster.delayGrant('taken', '2s');
    notices.ofPromise('waiter', client.withLock('taken', { wait: '5s' }, notices.listener('waiter started')));
    notices.ofPromise('holder', client.withLock('held', { maxHold: '5s' }, notices.holder('holder')));
    notices.ofPromise('leader', client.election('leader').run(notices.holder('leader')));
    client.schedule('report', '0 3 * * *', { timeZone: 'UTC' }, notices.listener('tick started'));
    const lock = await client.acquire('plain');
    for (const event of ['connected', 'disconnected', 'suspect', 'recovered', 'lost', 'opened'] as const)
      client.on(event, notices.listener(event));

    notices.ofPromise('crash', cluster.crash(client));
    notices.ofPromise('second crash', cluster.crash(client));
    notices.ofPromise('free lock', client.acquire('free'));
    notices.ofPromise('release', lock.release());
    await cluster.loseLock('held');
    await cluster.advance('6s');
    await cluster.setDate('2027-03-02T03:00:00Z');
    await cluster.setClockOffset(client, '1h');
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.restartNodes();
    await client.close({ force: true });
    expect(await (await cluster.connect()).tryLock('leader')).toBeDefined();
    await cluster.close();
    expect([notices.seen, warnings]).toEqual([[], []]);
  });

  test('frees nothing in close(), and reports no status', async () => {
    const cluster = await start();
    const client = await cluster.embed();
    await client.acquire('import');
    void cluster.crash(client);
    const notices = new Notices();
    for (const call of ['status', 'settled', 'metrics'] as const) notices.ofPromise(call, client.cluster[call]());
    await client.close({ force: true });
    expect([await (await cluster.connect()).tryLock('import'), notices.seen]).toEqual([undefined, []]);
  });

  test('rejects a pending call if its signal aborts', async () => {
    const cluster = await start();
    const client = await cluster.connect();
    const controller = new AbortController();
    void cluster.crash(client);
    const call = client.acquire('import', { signal: controller.signal });
    controller.abort(new Error('cancelled'));
    await expect(call).rejects.toThrow('cancelled');
  });

  test.each<[string, (client: LockClient, name: string, work: () => Promise<never>) => unknown]>([
    ['withLock', (client, name, work) => client.withLock(name, work)],
    ['once', (client, name, work) => client.once(name, { key: 'k', keep: '1d' }, work)],
    ['election', (client, name, work) => client.election(name).run(work)],
    ['Web Locks', (client, name, work) => client.locks.request(name, work)],
    ['schedule', (client, name, work) => client.schedule(name, '0 3 * * *', { timeZone: 'UTC' }, work)],
  ])('starts no function of %s whose lock was granted together with that of the crashing one', async (_, call) => {
    const cluster = await start();
    const client = await cluster.connect();
    const started: string[] = [];
    for (const name of ['a', 'b'])
      call(client, name, () => {
        started.push(name);
        return cluster.crash(client);
      });
    await cluster.advance('3s');
    expect(started).toHaveLength(1);
  });

  test('does not record a job that continues after the crash', async () => {
    const cluster = await start();
    const options = { prefix: 'shop:', sessionTtl: '3s' } as const;
    const [first, second] = [await cluster.connect(options), await cluster.connect(options)];
    void first.once('mail', { key: 'k', keep: '1d' }, () => void cluster.crash(first));
    await cluster.advance(0);
    expect(await second.tryLock('mail')).toBeUndefined();
    expect(await cluster.advanceUntil(second.once('mail', { key: 'k', keep: '1d' }, () => 2))).toEqual({
      ran: true,
      value: 2,
    });
  });

  test('does not delay killLeader() or close() if it crashes while they wait for it', async () => {
    const cluster = await start();
    const [first, second] = [await cluster.connect(), await cluster.connect()];
    first.on('disconnected', () => void cluster.crash(first));
    void second.withLock('import', ({ signal }) => {
      signal.addEventListener('abort', () => void cluster.crash(second));
      return forever();
    });
    await cluster.killLeader();
    const { date } = cluster;
    await cluster.close();
    expect(cluster.date).toEqual(date);
  });

  test('does not continue its drain, even when the clock stands still', { tags: 'thorough' }, async () => {
    const cluster = await start();
    const [client, witness] = [await cluster.connect(), await cluster.connect()];
    const notices = new Notices();
    void client.withLock('import', notices.holder('job'));
    const witnessed = witness.withLock('other', ({ signal }) => sleep(60_000, 0, { signal }).catch(() => {}));
    await cluster.advance(0);
    notices.ofPromise('close', client.close({ drain: '3s' }));
    void cluster.crash(client);
    // This drain starts later, and ends on the same kind of real timer.
    await Promise.allSettled([witnessed, witness.close({ drain: '3s' })]);
    await cluster.advance('10s');
    expect(notices.seen).toEqual([]);
  });

  test('stops advancing the clock for its close() without a quorum', async () => {
    const cluster = await start();
    const client = await cluster.embed();
    await cluster.killLeader();
    await cluster.killLeader();
    const [notices, { date }] = [new Notices(), cluster];
    notices.ofPromise('close', client.close());
    void cluster.crash(client);
    for (let turn = 0; turn < 20; turn++) await nextTurn();
    expect([notices.seen, cluster.date]).toEqual([[], date]);
  });

  test('lets the Fastify plugin and createShutdown close, and keeps its lock', async () => {
    const cluster = await start();
    const client = await cluster.embed();
    const app = fastify();
    await app.register(lockdPlugin, { client });
    const crashed = new Promise<void>((resolve) => {
      app.post('/', () =>
        app.locks.withLock('order', () => {
          resolve();
          return cluster.crash(client);
        }),
      );
    });
    void app.inject({ method: 'POST', url: '/' });
    await crashed;
    await app.close();
    await createShutdown({ client, servers: [] })();
    expect(await (await cluster.connect()).tryLock('order')).toBeUndefined();
  });
});

describe('the locks of a crashed client', () => {
  type Options = Parameters<TestCluster['embed']>[0];

  async function waitAfterCrash(options: Options, fault?: 'killLeader'): Promise<number> {
    const cluster = await start();
    const [client, next] = [await cluster.embed({ ...options, sessionTtl: '10s' }), await cluster.embed()];
    await client.acquire('import');
    const startMs = cluster.date.getTime();
    void cluster.crash(client);
    if (fault !== undefined) await cluster[fault]();
    await cluster.advanceUntil(next.acquire('import'));
    return cluster.date.getTime() - startMs;
  }

  test.each<Options>([{}, { peers: 'this-machine' }, { onCrash: 'keep' }])('outlast the TTL with %o', async (options) =>
    expect(await waitAfterCrash(options)).toBeGreaterThan(10_000),
  );

  test("are freed early with onCrash: 'release'", async () =>
    expect(await waitAfterCrash({ onCrash: 'release' })).toBeLessThan(1000));

  test("are freed early with onDisconnect: 'release'", async () => {
    const cluster = await start();
    const [client, next] = [await cluster.connect({ onDisconnect: 'release' }), await cluster.connect()];
    await client.acquire('import');
    void cluster.crash(client);
    expect(await cluster.advanceUntil(next.tryLock('import', { wait: '1s' }))).toBeDefined();
  });

  test("are freed by a new leader with onCrash: 'release'", async () => {
    expect(await waitAfterCrash({ onCrash: 'release' }, 'killLeader')).toBeLessThan(10_000);
  });

  test("are the only ones that onCrash: 'release' frees in a failover", async () => {
    const cluster = await start();
    const [crashing, living] = [
      await cluster.embed({ onCrash: 'release' }),
      await cluster.embed({ onCrash: 'release' }),
    ];
    const lock = await living.acquire('import');
    void cluster.crash(crashing);
    await cluster.killLeader();
    await cluster.advance('1s');
    expect(lock.held).toBe(true);
  });
});

test('crash() rejects a client of another test cluster', async () => {
  const [cluster, other] = [await start(), await start()];
  await expect(cluster.crash(await other.connect())).rejects.toThrow('needs a client of this test cluster');
});

test('a leader whose loop is given cluster.sleep itself is succeeded after a crash', async () => {
  const cluster = await testCluster();
  onTestFinished(() => cluster.close());
  // oxlint-disable-next-line typescript/unbound-method -- the cluster has bound it
  const { sleep } = cluster;
  const polls: string[] = [];
  for (const name of ['first', 'second']) {
    const client = await cluster.connect({ sessionTtl: '3s' });
    void client.election('poller').run(async ({ signal }) => {
      while (!signal.aborted) {
        if (polls.push(name) === 2) await cluster.crash(client);
        await sleep('2s');
      }
    });
  }
  await cluster.advance('6s');
  expect(polls).toEqual(['first', 'first', 'second']);
});
