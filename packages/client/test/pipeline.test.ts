import type { LockClient, LockdError } from '@lockd/client';
import { expect, test } from 'vitest';
import { redisForLocks } from '../src/redis/index.ts';
import { connected, outcome, soon } from './support/setup.ts';

const adapterOf = (client: LockClient) => redisForLocks(client, { onError: () => {} });

test('each kind of call has `maxPending` to itself, and operations of a connected client have no limit', async () => {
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

test('Redis commands keep their order while they are held for a background release', async () => {
  const { world, client } = await connected({ awaitRelease: false });
  const redis = adapterOf(client);
  const commands = () => [redis.setnx('a', 'one'), redis.del('a'), redis.setnx('a', 'two'), redis.get('a')];
  const results = outcome(client.withLock('a', () => {}).then(() => Promise.all(commands())));
  await world.advance(100);
  expect(results.value).toEqual([1, 1, 1, 'two']);
});

test('an operation that times out has the outcome `unknown` only if it was sent', async () => {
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

test('a downgrade that is held for a background release is not sent if the lock is re-entered meanwhile', async () => {
  const { world, cluster, client } = await connected({ awaitRelease: false });
  const lock = await soon(world, client.acquire('a'));
  const calls = () => Promise.allSettled([lock.downgrade(), client.acquire('a', { reentrant: lock })]);
  const results = outcome(client.withLock('a', { reentrant: lock }, () => {}).then(calls));
  await world.advance(100);
  expect(results.value).toMatchObject([{ reason: { code: 'LOCKD_CONFLICT' } }, { status: 'fulfilled' }]);
  expect(cluster.sent('downgrade')).toEqual([]);
});
