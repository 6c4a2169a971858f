import type { LockClient } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { describe, expect, onTestFinished, test } from 'vitest';

async function setUp(level?: number): Promise<{ cluster: TestCluster; a: LockClient; b: LockClient }> {
  const { cluster } = await TestCluster.open(level);
  onTestFinished(() => cluster.close());
  return { cluster, a: await cluster.connect(), b: await cluster.connect() };
}

const keysOf = async (client: LockClient, name: string): Promise<string[] | undefined> =>
  (await client.inspect(name)).completions?.map(({ key }) => key);

describe('duplicate jobs', () => {
  test('a duplicate once() call resolves when the first call completes, although jobs with other keys are queued ahead of it', async () => {
    const { cluster, a, b } = await setUp();
    const first = a.once('payments', { key: '1', keep: '1d' }, () => cluster.sleep('1s'));
    const slow = a.once('payments', { key: '2', keep: '1d' }, () => cluster.sleep('1m'));
    await cluster.advance(100);
    expect(await cluster.advanceUntil(b.once('payments', { key: '1', keep: '1d' }, () => {}))).toEqual({ ran: false });
    await cluster.advanceUntil(Promise.all([first, slow]));
  });

  test('once() with a separate lock name per event handles each of 60 events once, although each arrives twice', async () => {
    const { cluster, a, b } = await setUp();
    const calls = Array.from({ length: 60 }, (_, id) => String(id)).flatMap((key) =>
      [a, b].map((client) =>
        client.once(`webhook:${key}`, { key, keep: '1d' }, () => cluster.sleep('1s').then(() => key)),
      ),
    );
    const handled = (await cluster.advanceUntil(Promise.all(calls))).flatMap((each) => (each.ran ? [each.value] : []));
    expect([handled.length, new Set(handled).size]).toEqual([60, 60]);
  });
});

describe('skipIfRunning', () => {
  test('cronJob() with skipIfRunning skips a run while another key runs, also after a failover, and lets the same key wait to take over', async () => {
    const { cluster, a, b } = await setUp();
    const tick = (client: LockClient, key: string, body: () => unknown = () => key) =>
      client.cronJob('sync', { key, skipIfRunning: true }, body);
    const failing = tick(a, '18:00', () => cluster.sleep('1m').then(() => Promise.reject(new Error('failed'))));
    const failure = failing.catch((error: Error) => error.message);
    await cluster.advance(100);
    const standby = tick(b, '18:00');
    await cluster.killLeader();
    expect(await cluster.advanceUntil(tick(b, '18:01'))).toEqual({ ran: false, skipped: true });
    expect(await cluster.advanceUntil(standby)).toEqual({ ran: true, value: '18:00' });
    expect(await failure).toBe('failed');
    expect(await tick(a, '18:00')).toEqual({ ran: false });
    expect(await keysOf(a, 'sync')).toEqual(['18:00']);
  });

  test('cronJob() with skipIfRunning waits, and does not skip, if its lock is held by withLock() rather than by another job', async () => {
    const { cluster, a, b } = await setUp();
    const maintenance = a.withLock('sync', () => cluster.sleep('5s'));
    await cluster.advance(100);
    const tick = b.cronJob('sync', { key: '18:00', skipIfRunning: true }, () => 1);
    expect(await cluster.advanceUntil(tick)).toEqual({ ran: true, value: 1 });
    await maintenance;
  });
});

describe('inspecting and resetting', () => {
  test('inspect() shows the 20 latest once() keys until they are reset or expire', async () => {
    const { cluster, a } = await setUp();
    await a.once('report', { key: 'brief', keep: '10s' }, () => {});
    for (let day = 1; day <= 21; day++) await a.once('report', { key: `day ${day}`, keep: '1d' }, () => {});
    await a.once('reports', { key: 'other', keep: '1d' }, () => {});
    const info = await a.inspect('report');
    expect([info.completionCount, info.completions?.length]).toEqual([22, 20]);
    expect(info.completions?.[0]).toMatchObject({ key: 'day 21', restMs: 24 * 3600_000 });

    expect([await a.resetCompletion('report', 'day 20'), await a.resetCompletion('report', 'day 20')]).toEqual([
      true,
      false,
    ]);
    await cluster.advance('20s');
    expect((await a.inspect('report')).completionCount).toBe(20);
    expect(await a.once('report', { key: 'day 21', keep: '1d' }, () => 1)).toEqual({ ran: false });
    expect(await a.once('report', { key: 'day 20', keep: '1d' }, () => 1)).toEqual({ ran: true, value: 1 });
    expect((await keysOf(a, 'report'))?.slice(0, 3)).toEqual(['day 20', 'day 21', 'day 19']);
  });

  test('inspect() and resetCompletion() apply the client’s prefix to the lock name, and keep the job key unchanged', async () => {
    const { cluster, a } = await setUp();
    const prefixed = await cluster.connect({ prefix: 'shop:' });
    await prefixed.once('report', { key: '\ud800', keep: '1d' }, () => {});
    expect([await keysOf(prefixed, 'report'), await keysOf(a, 'report')]).toEqual([['\ud800'], undefined]);
    expect(await prefixed.resetCompletion('report', '\ud800')).toBe(true);
  });

  test('a reset countdown latch counts from zero, and its waiters keep waiting', async () => {
    const { cluster, a, b } = await setUp();
    const latch = a.latch('import', { count: 2 });
    await latch.countDown('one');
    const opened = b.latch('import', { count: 2 }).wait();
    expect((await a.inspect('import')).latch).toMatchObject({ counted: 1, keys: ['one'] });
    expect([await latch.reset(), await latch.reset()]).toEqual([true, false]);
    expect([await latch.countDown('two'), await latch.countDown('one')]).toEqual([1, 0]);
    await cluster.advanceUntil(opened);
  });
});

test('revokePermit() revokes one holder’s permit, and keeps its slot reserved across a failover', async () => {
  const { cluster, a, b } = await setUp();
  const [stuck, other] = [
    await a.semaphore('api', { limit: 2 }).acquire(),
    await a.semaphore('api', { limit: 2 }).acquire(),
  ];
  const { signal } = stuck;
  expect(await b.revokePermit('another name', stuck)).toBe(false);
  expect(await b.revokePermit('api', stuck, { lockDelay: '20s' })).toBe(true);
  await cluster.killLeader();
  await cluster.advance('10s');
  expect([signal.reason, other.held]).toMatchObject([{ reason: 'forced' }, true]);
  const semaphore = b.semaphore('api', { limit: 2 });
  expect(await semaphore.tryPermit()).toBeUndefined();
  expect((await cluster.advanceUntil(semaphore.acquire())).slot).toBe(stuck.slot);
});
