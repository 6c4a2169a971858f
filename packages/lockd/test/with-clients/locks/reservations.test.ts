import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.close());

test('a cancelled wait leaves no minHold reservation, even if the cancel races with the grant (guarantee 5)', async () => {
  const [first, second, third] = [await cluster.connect(), await cluster.connect(), await cluster.connect()];
  const lock = await first.acquire('report');
  const patience = new AbortController();
  const waits = second.acquire('report', { wait: '10s', minHold: '1h', signal: patience.signal });
  waits.catch(() => {});
  await cluster.advance('1s');
  // The release races with the abort of the wait.
  const released = lock.release();
  patience.abort(new Error('gave up'));
  await released;
  await expect(waits).rejects.toThrow('gave up');
  await cluster.advance('5s');
  expect(await third.tryLock('report')).toBeDefined();
});

test('a minHold reservation ends on time although the leader is killed during it', { tags: 'thorough' }, async () => {
  const [one, other] = [await cluster.connect(), await cluster.connect()];
  const period = { minHold: '110s' } as const;
  await cluster.advanceUntil(one.withLock('report', period, () => cluster.sleep('1s')));
  await cluster.advance('90s');
  await expect(other.acquire('report', { ...period, wait: 0 })).rejects.toMatchObject({
    code: 'LOCKD_BUSY',
    because: 'minHold',
  });
  await cluster.advance('10s');
  await cluster.killLeader();
  await cluster.restartNodes();
  await cluster.advance('20s');
  expect(await other.tryLock('report', period)).toBeDefined();
});

test('the lease of a crashed client expires on time although the leader is restarted repeatedly', {
  tags: 'thorough',
}, async () => {
  const [dead, waiter] = [await cluster.connect(), await cluster.connect()];
  // With a lock delay, the SDK does not release the lock at the end of the lease. This simulates a crashed process.
  await dead.acquire('x', { lease: '60s', lockDelay: '1ms' });
  const startMs = cluster.date.getTime();
  let waitedMs: number | undefined;
  void waiter.acquire('x', { wait: '1h' }).then(() => {
    waitedMs = cluster.date.getTime() - startMs;
  });
  for (let at = 0; waitedMs === undefined && at < 300; at += 1) {
    await cluster.advance('1s');
    if (at % 25 !== 24) continue;
    await cluster.killLeader();
    await cluster.restartNodes();
  }
  // The lease, and its grace of a sixth.
  expect(waitedMs).toBeGreaterThanOrEqual(70_000);
  expect(waitedMs).toBeLessThan(90_000);
});

test('inspect() and busy errors report a minHold reservation, and unreserve() ends it', async () => {
  const client = await cluster.connect();
  await client.withLock('report', { minHold: '1h' }, () => {});
  expect(await client.inspect('report')).toMatchObject({
    holders: [],
    reservations: [{ why: 'minHold', mode: 'exclusive', restMs: 3_600_000 }],
    reservationCount: 1,
  });
  await expect(client.acquire('report', { wait: 0 })).rejects.toThrow(
    '"report" is taken: `minHold` keeps it reserved for another 3600000 ms',
  );
  expect(await client.unreserve('report')).toBe(1);
  expect(await client.tryLock('report')).toBeDefined();
});
