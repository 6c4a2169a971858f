import type { LockClient } from '@lockd/client';
import { TestCluster } from 'lockd/service';
import { afterEach, beforeEach, expect, test } from 'vitest';

const KEY = 'a key that the caller chose';

let cluster: TestCluster;
let client: LockClient;
let other: LockClient;
beforeEach(async () => {
  ({ cluster } = await TestCluster.open());
  [client, other] = [await cluster.connect(), await cluster.connect()];
});
afterEach(() => cluster.close());

const failureOf = (call: Promise<unknown>): Promise<unknown> => cluster.advanceUntil(call.catch((error) => error));

test('a sessionless lock from keyed.acquire() outlives its client, and another client extends and releases it', async () => {
  const lock = await client.keyed.acquire('doc', { lease: '10m', metadata: { job: 'export' } });
  expect(lock).toEqual({ name: 'doc', key: expect.any(String), token: expect.any(Number), validMs: 587_900 });
  await client.close();
  await cluster.advance('1m');
  expect(JSON.stringify(await other.inspect('doc'))).not.toContain(lock.key);
  await expect(other.acquire('doc', { wait: 0 })).rejects.toMatchObject({
    code: 'LOCKD_BUSY',
    holder: { isKeyed: true, metadata: { job: 'export' } },
  });
  expect(await other.keyed.extend('doc', lock.key, '1s')).toEqual({ ...lock, validMs: 880 });
  expect([await other.keyed.release('doc', lock.key), await other.keyed.release('doc', lock.key)]).toEqual([
    true,
    false,
  ]);
  await expect(other.keyed.extend('doc', lock.key, '1s')).rejects.toMatchObject({ code: 'LOCKD_NOT_HELD' });
  expect((await other.acquire('doc')).token).toBeGreaterThan(lock.token);
});

test('a long wait in the sessionless keyed.acquire() keeps its connection, and keeps its position in the queue across a failover', {
  tags: 'thorough',
}, async () => {
  const first = await other.acquire('doc');
  const waiting = client.keyed.acquire('doc', { lease: '5s', wait: Number.POSITIVE_INFINITY });
  let disconnects = 0;
  client.on('disconnected', () => disconnects++);
  await cluster.advance('1s');
  const later = other.acquire('doc', { wait: '1h' });
  await cluster.advance('130s');
  expect(disconnects).toBe(0);
  await cluster.killLeader();
  await cluster.advance('10s');
  await first.release();
  const lock = await cluster.advanceUntil(waiting);
  expect(lock.validMs - 141_000).toBeGreaterThan(4700);
  expect(lock.validMs - 141_000).toBeLessThan(8000);
  expect((await cluster.advanceUntil(later)).token).toBeGreaterThan(lock.token);
});

test('the sessionless keyed.acquire() fails on a busy lock like acquire(), and its secret key can be used again', async () => {
  const first = await other.acquire('doc');
  const holder = { token: first.token };
  const acquire = (wait: number) => client.keyed.acquire('doc', { lease: '5s', key: KEY, wait });
  expect(await failureOf(acquire(0))).toMatchObject({ code: 'LOCKD_BUSY', holder });
  expect(await failureOf(acquire(2000))).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', outcome: 'not-applied', holder });
  await first.release();
  expect((await acquire(0)).token).toBe((await acquire(0)).token);
});

test('without `wait`, the sessionless keyed.acquire() times out after 30 seconds', async () => {
  await other.acquire('doc');
  const failure = client.keyed.acquire('doc', { lease: '5s' }).catch((error) => error);
  expect(await cluster.advanceUntil(Promise.race([failure, cluster.sleep('31s')]))).toMatchObject({
    code: 'LOCKD_WAIT_TIMEOUT',
    message: expect.stringContaining('within 30000 ms'),
  });
});

test('during close({ drain }), only a running withLock() callback can take a sessionless lock with keyed.acquire()', async () => {
  const acquire = (name: string) => client.keyed.acquire(name, { lease: '1m' });
  const body = client.withLock('work', () => cluster.sleep('1s').then(() => acquire('inside')));
  await cluster.advance(100);
  const closed = client.close({ drain: '10s' });
  expect(await failureOf(acquire('outside'))).toMatchObject({ code: 'LOCKD_CLOSED' });
  expect(await cluster.advanceUntil(body)).toMatchObject({ name: 'inside' });
  await cluster.advanceUntil(closed);
});

test.each(['abort', 'close'])(
  'the method %s() ends a waiting sessionless acquire (keyed.acquire()), and removes it from the queue',
  async (how) => {
    await other.acquire('doc');
    const controller = new AbortController();
    const failure = client.keyed.acquire('doc', { lease: '5s', signal: controller.signal }).catch((error) => error);
    await cluster.advance('1s');
    expect((await other.inspect('doc')).waiters).toMatchObject([{ isKeyed: true }]);
    if (how === 'abort') controller.abort('enough');
    else await client.close();
    expect(await failure).toEqual(how === 'abort' ? 'enough' : expect.objectContaining({ code: 'LOCKD_CLOSED' }));
    await cluster.advance(10);
    expect((await other.inspect('doc')).waiterCount).toBe(0);
  },
);

test('close() waits for the release of a sessionless lock (keyed.release()) that is not awaited', async () => {
  const { key } = await client.keyed.acquire('doc', { lease: '1h' });
  const released = client.keyed.release('doc', key);
  await client.close();
  expect(await released).toBe(true);
});

test('without a quorum, the sessionless keyed.acquire() fails with a retryable error, and a later retry succeeds', async () => {
  await cluster.killLeader();
  await cluster.killLeader();
  const acquire = () => client.keyed.acquire('doc', { lease: '5s', key: KEY, wait: 0 });
  expect(await failureOf(acquire())).toMatchObject({ code: 'LOCKD_NO_QUORUM', retryable: true });
  await cluster.restartNodes();
  expect(await cluster.advanceUntil(acquire())).toHaveProperty('token');
});

test('the secret key of a sessionless lock from keyed.acquire() cannot be used again after the lock is stolen', async () => {
  const { key } = await client.keyed.acquire('doc', { lease: '1h' });
  await (await other.acquire('doc', { steal: true })).release();
  expect(await failureOf(client.keyed.acquire('doc', { lease: '1h', key }))).toMatchObject({ code: 'LOCKD_NOT_HELD' });
});

test('a deadlock that involves a waiting sessionless acquire (keyed.acquire()) is resolved without failing any call', async () => {
  const reader = client.withLock('a', { mode: 'shared' }, async () => {
    await cluster.sleep('2s');
    await client.withLock('b', { wait: '1h' }, () => {});
  });
  await cluster.advance(100);
  const keyed = client.keyed.acquire('a', { lease: '1s', wait: '1h' });
  await cluster.advance(100);
  const nested = other.withLock('b', () => other.withLock('a', { mode: 'shared', wait: '1h' }, () => {}));
  const all = Promise.all([reader, keyed, nested]).then(() => 'done');
  expect(await cluster.advanceUntil(Promise.race([all, cluster.sleep('20s')]))).toBe('done');
});

test('the sessionless keyed.acquire() returns the client’s prefix and the semaphore slot, which fencing needs', async () => {
  const prefixed = await cluster.connect({ prefix: 'app:' });
  expect(await prefixed.keyed.acquire('doc', { lease: '5s', permits: 2 })).toMatchObject({ prefix: 'app:', slot: 1 });
  expect(await other.inspect('app:doc')).toMatchObject({ kind: 'semaphore', limit: 2 });
});

test.each([
  [0, '"doc" is taken'],
  [1000, '"doc" was not granted within 1000 ms'],
])(
  'if the sessionless keyed.acquire() fails after a wait of %i ms, the error names the holder, and the lock without the client’s prefix',
  async (wait, what) => {
    const { token } = await other.keyed.acquire('app:doc', { lease: '1h', metadata: { user: 'editor' } });
    const prefixed = await cluster.connect({ prefix: 'app:' });
    expect(await failureOf(prefixed.keyed.acquire('doc', { lease: '5s', wait }))).toMatchObject({
      message: expect.stringContaining(`${what}: held by keyed lock ${token} (user=editor)`),
      retryable: true,
    });
  },
);

test('the secret key of a sessionless semaphore permit from keyed.acquire() cannot be used again after the permit is revoked', async () => {
  const { key } = await client.keyed.acquire('api', { lease: '1h', permits: 1 });
  const { holders } = await other.inspect('api');
  expect(await other.revokePermit('api', holders[0]!, { lockDelay: '20s' })).toBe(true);
  expect(await failureOf(client.keyed.extend('api', key, '1h'))).toMatchObject({ code: 'LOCKD_NOT_HELD' });
  const acquire = (more: object) => client.keyed.acquire('api', { lease: '1h', permits: 1, ...more });
  expect(await failureOf(acquire({ key }))).toMatchObject({ code: 'LOCKD_NOT_HELD' });
  expect(await failureOf(acquire({ wait: 0 }))).toMatchObject({ code: 'LOCKD_BUSY', because: 'delay' });
  expect(await cluster.advanceUntil(acquire({}))).toMatchObject({ slot: 1 });
});

test.each([
  [undefined, /lease/],
  [{ lease: '100ms' }, /250/],
  [{ lease: '1s', key: 'secret' }, /^(?!.*secret).*16/],
  [{ lease: '1s', minHold: '1s' }, /minHold/],
])('the sessionless keyed.acquire() refuses the invalid options %j', async (options, message) => {
  const refusal = { code: 'LOCKD_INVALID', message: expect.stringMatching(message) };
  await expect(client.keyed.acquire('doc', options as never)).rejects.toMatchObject(refusal);
});

test('a sessionless keyed.acquire() that fails during a long outage leaves no lock held, even if its request commits afterwards', async () => {
  await cluster.close();
  const opened = await TestCluster.open();
  ({ cluster } = opened);
  client = await cluster.connect();
  const { name: leader } = await client.status();
  // Partition all nodes, so that the leader appends the acquire but cannot commit it.
  for (const from of opened.nodes) for (const to of opened.nodes) if (from !== to) opened.internet.cut(from, to);
  expect(await failureOf(client.keyed.acquire('doc', { lease: '1h', wait: 0 }))).toMatchObject({ outcome: 'unknown' });
  await cluster.advance('1m');
  // Isolate one follower, so that only the former leader, which has the acquire in its log, can be elected.
  const follower = opened.nodes.find((node) => node !== leader) as string;
  opened.internet.mendAll();
  for (const node of opened.nodes.filter((each) => each !== follower)) {
    opened.internet.cut(node, follower);
    opened.internet.cut(follower, node);
  }
  await cluster.advance('30s');
  expect((await cluster.advanceUntil(client.inspect('doc'))).holderCount).toBe(0);
  opened.internet.mendAll();
});
