import type { LockClient, LockdError } from '@lockd/client';
import { expect, test } from 'vitest';
import { PendingWrites } from '../../src/calls/pending-writes.ts';
import { redisForLocks } from '../../src/redis/index.ts';
import { connected, outcome, soon } from '../support/setup.ts';

const adapterOf = (client: LockClient) => redisForLocks(client, { onError: () => {} });

test('`maxPending` limits acquires, reads, sessionless acquires and Redis commands separately, and does not limit countDown()', async () => {
  const { world, client } = await connected({ maxPending: 2 });
  const redis = adapterOf(client);
  const thrice = (call: (name: string) => Promise<unknown>) => ['a', 'b', 'c'].map((name) => outcome(call(name)));
  const calls = [
    thrice((name) => client.acquire(name)),
    thrice((name) => client.inspect(name)),
    thrice((name) => client.keyed.acquire(`keyed ${name}`, { lease: '1m' })),
    thrice((name) => redis.setnx(`redis ${name}`, 'value')),
    thrice((name) => client.latch(name, { count: 1 }).countDown('key')),
  ];
  await world.settle();
  const limited = ['fulfilled', 'fulfilled', 'LOCKD_OVERLOADED'];
  expect(calls.map((kind) => kind.map(({ state, error }) => (error as LockdError | undefined)?.code ?? state))).toEqual(
    [limited, limited, limited, limited, ['fulfilled', 'fulfilled', 'fulfilled']],
  );
  expect(await soon(world, client.inspect('a'))).toMatchObject({ holderCount: 1 });
});

test('Redis commands keep their order while they wait for an unacknowledged release (awaitRelease: false)', async () => {
  const { world, client } = await connected({ awaitRelease: false });
  const redis = adapterOf(client);
  const commands = () => [redis.setnx('a', 'one'), redis.del('a'), redis.setnx('a', 'two'), redis.get('a')];
  const results = outcome(client.withLock('a', () => {}).then(() => Promise.all(commands())));
  await world.advance(100);
  expect(results.value).toEqual([1, 1, 1, 'two']);
});

test('a countDown() that times out has the outcome `unknown` only if it was sent', async () => {
  const { world, cluster, client } = await connected();
  const countDown = () => outcome(client.latch('a', { count: 1 }).countDown('key', { timeout: 300 }));
  cluster.isMute = true;
  const sent = countDown();
  await world.settle();
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
  await world.advance(10);
  const unsent = countDown();
  await world.advance(400);
  expect([sent.error, unsent.error]).toMatchObject([
    { code: 'LOCKD_NO_QUORUM', outcome: 'unknown' },
    { code: 'LOCKD_NO_QUORUM', outcome: 'not-applied' },
  ]);
});

test('a countDown() that was sent in an earlier session has the outcome `unknown`, although its repetition is unsent', async () => {
  const { world, cluster, client } = await connected({ sessionTtl: '3s' });
  cluster.isMute = true;
  const counted = outcome(client.latch('a', { count: 1 }).countDown('key', { timeout: '5s' }));
  await world.settle();
  for (const endpoint of cluster.endpoints) cluster.unreachable.add(endpoint);
  cluster.breakConnections();
  await world.advance(5100);
  expect([counted.error, cluster.sent('count-down').length]).toMatchObject([{ outcome: 'unknown' }, 1]);
});

test.each<[string, (client: LockClient, amount: number) => Promise<unknown>]>([
  ['set-limit', (client, amount) => client.semaphore('a', { limit: 1 }).setLimit(amount, { timeout: '1m' })],
  ['redis-acquire', (client, amount) => adapterOf(client).set('a', 'value', 'NX', 'EX', amount)],
])('a new %s does not overtake one that is moving to the next session', async (type, write) => {
  const { world, cluster, client } = await connected({ sessionTtl: '3s' });
  outcome(write(client, 2));
  world.clock.freeze(4000);
  // This call detects the end of the session.
  outcome(write(client, 3));
  await world.advance(1000);
  const [first, second] = cluster.sent(type as 'set-limit').map((message) => Number(message.at(-1)));
  expect(first).toBeLessThan(second as number);
});

test('a downgrade() that is delayed behind a pending release rejects, and is never sent, if the lock is re-entered meanwhile', async () => {
  const { world, cluster, client } = await connected({ awaitRelease: false });
  const lock = await soon(world, client.acquire('a'));
  const calls = () => Promise.allSettled([lock.downgrade(), client.acquire('a', { reentrant: lock })]);
  const results = outcome(client.withLock('a', { reentrant: lock }, () => {}).then(calls));
  await world.advance(100);
  expect(results.value).toMatchObject([{ reason: { code: 'LOCKD_CONFLICT' } }, { status: 'fulfilled' }]);
  expect(cluster.sent('downgrade')).toEqual([]);
});

test('with awaitRelease: false, two setLimit() calls keep their order while earlier releases are acknowledged one by one', async () => {
  const { world, cluster, client } = await connected({ awaitRelease: false });
  const semaphore = client.semaphore('a', { limit: 2 });
  let releaseCount = 0;
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'release' || ++releaseCount !== 2) return false;
    cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
    return true;
  };
  const bodies = Promise.all([semaphore.withPermit(() => {}), client.withLock('b', () => {})]);
  outcome(bodies.then(() => semaphore.setLimit(3)));
  await world.settle();
  outcome(semaphore.setLimit(5));
  await world.advance(1000);
  expect(cluster.sent('set-limit').map((message) => message.at(-1))).toEqual([3, 5]);
});

test('a call that waits for a pending write resumes only when that write and all earlier ones are acknowledged', () => {
  const woken = new Set<string>();
  const writes = new PendingWrites(woken);
  const [a, b, c] = ['a', 'b', 'c'].map((name) => writes.add(name)) as [number, number, number];
  for (const name of ['a', 'b', 'c']) writes.barrier(name)?.waiters.add(name);
  const wokenBy = (number: number): string[] => (woken.clear(), writes.settled(number), [...woken]);
  expect([b, a, c].map(wokenBy)).toEqual([[], ['a', 'b'], ['c']]);
  expect(writes.barrier()).toBeUndefined();
});

test.each(['unsent', 'sent'])(
  'a retry of the sessionless keyed.acquire() does not return the lock that aborting the first attempt releases (the retry is %s)',
  async (when) => {
    const { world, cluster, client } = await connected();
    const options = { lease: '1m', key: 'a key that the caller chose' } as const;
    const controller = new AbortController();
    cluster.intercept = (_connection, message) => message[0] === 'keyed-acquire';
    outcome(client.keyed.acquire('a', { ...options, signal: controller.signal }));
    await world.settle();
    cluster.intercept = (_connection, message) => {
      if (when === 'sent' && message[0] === 'keyed-acquire') controller.abort();
      return false;
    };
    const repeated = outcome(client.keyed.acquire('a', options));
    if (when === 'unsent') controller.abort();
    await world.advance(100);
    expect(repeated.error).toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect(await soon(world, client.inspect('a'))).toMatchObject({ holderCount: 0 });
  },
);

test('acquire() with `wait: Infinity` rejects with LOCKD_CLOSED if close() is called just as its session is lost', async () => {
  const { world, cluster, client } = await connected();
  await soon(world, client.acquire('a'));
  // This callback never returns, so `close()` stays in its drain phase.
  outcome(client.withLock('work', () => new Promise(() => {})));
  const waiting = outcome(client.acquire('a', { wait: Number.POSITIVE_INFINITY }));
  await world.settle();
  client.on('lost', () => void client.close({ drain: '5m' }));
  cluster.isMute = true;
  await world.advance(20_000);
  expect(waiting.error).toMatchObject({ code: 'LOCKD_CLOSED' });
});

test('each repetition of a keyed acquire asks only for the rest of its wait', async () => {
  const { world, cluster, client } = await connected();
  cluster.occupy('a');
  outcome(client.keyed.acquire('a', { lease: '1m', wait: '10s' }));
  for (let round = 0; round < 3; round++) {
    await world.advance(2000);
    cluster.breakConnections();
  }
  await world.advance(1000);
  expect(cluster.sent('keyed-acquire').map(([, , , , waitMs]) => Math.round(waitMs / 1000))).toEqual([10, 8, 6, 4]);
});
