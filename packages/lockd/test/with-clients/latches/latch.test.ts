import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.close());

test('a countdown latch opens when its count of distinct keys is reached, also across a leader change', async () => {
  const [main, worker] = [await cluster.connect(), await cluster.connect()];
  const latch = main.latch('import:7', { count: 3 });
  let isOpen = false;
  const opened = latch.wait({ wait: '10m' }).then(() => {
    isOpen = true;
  });
  expect(await worker.latch('import:7', { count: 3 }).countDown('part 1')).toBe(2);
  expect(await worker.latch('import:7', { count: 3 }).countDown('part 1')).toBe(2);
  await cluster.killLeader();
  expect(await cluster.advanceUntil(latch.countDown('part 2'))).toBe(1);
  expect(isOpen).toBe(false);
  expect(await latch.countDown('part 3')).toBe(0);
  await cluster.advanceUntil(opened);
  await latch.wait({ wait: 0 });
  await expect(main.latch('import:8', { count: 1 }).wait({ wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY' });
});

test('the timeout error of a latch or an acquireAll states what it waited for', async () => {
  const client = await cluster.connect();
  await client.acquire('b');
  const latch = client.latch('import:9', { count: 1 });
  const calls = [latch.wait({ wait: '1s' }), client.acquireAll(['a', 'b', 'c'], { wait: '1s' })];
  const [open, all] = await cluster.advanceUntil(Promise.allSettled(calls));
  expect([open, all]).toMatchObject([
    { reason: { message: 'latch "import:9" did not open within 1000 ms. To wait longer, raise `wait`' } },
    {
      reason: {
        message: expect.stringMatching(
          /^"a" and 2 more were .* within 1000 ms: "b" is taken: held by this client/,
        ) as string,
      },
    },
  ]);
});

test('two clients that each request four of a semaphore’s five permits get them one after the other', async () => {
  const clients = [await cluster.connect(), await cluster.connect()];
  const slots: (readonly number[])[] = [];
  const jobs = clients.map((client) =>
    client.semaphore('gpu', { limit: 5 }).withPermit(
      async (permit) => {
        slots.push(permit.slots);
        await cluster.sleep('1s');
      },
      { permits: 4 },
    ),
  );
  await cluster.advanceUntil(Promise.all(jobs));
  expect(slots).toEqual([
    [1, 2, 3, 4],
    [1, 2, 3, 4],
  ]);
  const semaphore = clients[0]?.semaphore('gpu', { limit: 5 });
  await expect(semaphore?.acquire({ permits: 6 })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
});

test('acquireAll() locks and releases 1,000 names', async () => {
  const [one, other] = [await cluster.connect(), await cluster.connect()];
  const rows = Array.from({ length: 1000 }, (_, row) => `row:${row}`);
  const lock = await one.acquireAll(rows);
  expect(await other.tryLock('row:999')).toBeUndefined();
  await lock.release();
  expect(await other.tryLock('row:999')).toBeDefined();
});

test('latch.countDown() and unreserve() fail with a retryable error without a quorum, and a later countDown() succeeds', {
  tags: 'thorough',
}, async () => {
  const client = await cluster.connect();
  const latch = client.latch('import:7', { count: 2 });
  await cluster.killLeader();
  await cluster.killLeader();
  await cluster.advance('1m');
  const calls = [latch.countDown('a'), latch.countDown('a', { timeout: '1s' }), client.unreserve('b')];
  const ended = Promise.allSettled(calls);
  await cluster.advance('10s');
  for (const call of await ended) expect(call).toMatchObject({ reason: { code: 'LOCKD_NO_QUORUM', retryable: true } });
  await cluster.restartNodes();
  expect(await cluster.advanceUntil(latch.countDown('a'))).toBe(1);
});
