import type { HeldLock, Semaphore } from '@lockd/client';
import { expect, test } from 'vitest';
import { connected, connecting, outcome, type Scene, soon } from '../support/setup.ts';
import { fixedRandom } from '../support/world.ts';

/** Sets up a cluster in which another client holds a permit of a semaphore with this limit. */
async function standing(limit: number): Promise<Scene & { readonly permit: HeldLock }> {
  const scene = await connected();
  const { world, cluster } = scene;
  const other = await connecting(world, cluster, { random: fixedRandom(2) });
  const acquired = outcome(other.semaphore('api', { limit }).acquire());
  await world.settle();
  return { ...scene, permit: acquired.value as HeldLock };
}

test("a client that requests a higher semaphore limit gets only the current holders' lower limit, until all their permits are released", async () => {
  const { world, cluster, client, permit } = await standing(3);
  const semaphore = client.semaphore('api', { limit: 5 });
  const acquired = outcome(semaphore.acquire());
  const [third, fourth] = [outcome(semaphore.tryPermit()), outcome(semaphore.tryPermit())];
  await world.settle();
  expect([acquired.value?.slot, third.value?.held, fourth]).toEqual([2, true, { state: 'fulfilled' }]);
  expect(semaphore.limit).toBe(5);

  for (const each of [permit, acquired.value, third.value]) void each?.release();
  await world.settle();
  const later = outcome(semaphore.acquire());
  await world.settle();
  expect(later.state).toBe('fulfilled');
  expect(cluster.sent('acquire').at(-1)?.[7]).toEqual({ permits: 5 });
});

test('a client that requests a lower semaphore limit than the current holders lowers the limit', async () => {
  const { world, client } = await standing(5);
  const acquired = outcome(client.semaphore('api', { limit: 3 }).acquire());
  await world.settle();
  const inspected = outcome(client.inspect('api'));
  await world.settle();
  expect([acquired.state, inspected.value?.limit]).toEqual(['fulfilled', 3]);
});

test('a semaphore acquire backs off and times out if the server keeps reporting a different limit', async () => {
  const { world, cluster, client } = await connected();
  let limit = 1;
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'acquire') return false;
    cluster.refuse(connection, message, 'LOCKD_CONFLICT', false, { limit: ++limit % 2 === 0 ? 2 : 3 });
    return true;
  };
  const acquiring = outcome(client.semaphore('api', { limit: 5 }).acquire({ wait: '5s' }));
  await world.advance(5100);
  expect(acquiring.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  expect(cluster.sent('acquire').length).toBeLessThan(50);
});

test('setLimit is sent again after the response to an earlier request that the cluster has applied later', async () => {
  const { world, cluster, client } = await standing(10);
  const semaphore = client.semaphore('api', { limit: 10 });
  cluster.intercept = (_, message) => message[0] === 'acquire';
  const acquired = [1, 2, 3].map(() => outcome(semaphore.acquire()));
  await world.settle();
  const lowered = outcome(semaphore.setLimit(2));
  await world.advance(100);
  expect([lowered.state, cluster.sent('set-limit').length]).toEqual(['pending', 1]);

  cluster.intercept = undefined;
  cluster.breakConnections();
  await world.advance(1000);
  expect([lowered.state, cluster.sent('set-limit').length]).toEqual(['fulfilled', 2]);
  expect(acquired.map(({ state }) => state)).toEqual(['fulfilled', 'pending', 'pending']);
  expect(new Set(cluster.sent('acquire').map((message) => message[7]?.permits))).toEqual(new Set([10]));
});

test('setLimit is sent once if it overlaps no request of its object with another limit', async () => {
  const { world, cluster, client } = await standing(10);
  const semaphore = client.semaphore('api', { limit: 4 });
  await soon(world, Promise.all([semaphore.acquire(), semaphore.setLimit(4)]));
  await soon(world, Promise.all([client.semaphore('api', { limit: 4 }).acquire(), semaphore.setLimit(5)]));
  await soon(world, semaphore.setLimit(2));
  expect(cluster.sent('set-limit')).toHaveLength(3);
});

/** Makes a request that is repeated after a broken connection, and that the node then keeps refusing as overloaded. */
async function overloaded({ world, cluster }: Scene, semaphore: Semaphore): Promise<ReturnType<typeof outcome>> {
  cluster.intercept = (_, message) => message[0] === 'acquire';
  const acquired = outcome(semaphore.acquire({ wait: Number.POSITIVE_INFINITY }));
  await world.settle();
  cluster.intercept = (connection, message) => {
    if (message[0] === 'acquire') cluster.refuse(connection, message, 'LOCKD_OVERLOADED', true);
    return message[0] === 'acquire';
  };
  cluster.breakConnections();
  await world.advance(1000);
  expect(acquired.state).toBe('pending');
  return acquired;
}

test('in an overload, a raise of the limit does not hold up a later lowering', async () => {
  const scene = await standing(4);
  const semaphore = scene.client.semaphore('api', { limit: 4 });
  const acquired = await overloaded(scene, semaphore);
  const changes = [10, 1].map((limit) => outcome(semaphore.setLimit(limit)));
  await scene.world.advance(3000);
  expect([...changes.map(({ state }) => state), semaphore.limit]).toEqual(['fulfilled', 'fulfilled', 1]);
  expect(acquired.error).toMatchObject({ code: 'LOCKD_OVERLOADED' });
});

test('a raise that fails after its first response leaves the object at the lower limit', async () => {
  const { world, cluster, client } = await standing(4);
  const semaphore = client.semaphore('api', { limit: 4 });
  cluster.intercept = (_, message) => message[0] === 'acquire';
  void outcome(semaphore.acquire());
  await world.settle();
  const raised = outcome(semaphore.setLimit(10, { timeout: '1s' }));
  await world.advance(1100);
  expect([raised.error, semaphore.limit]).toMatchObject([{ outcome: 'unknown' }, 4]);
});

test('a setLimit that certainly had no effect changes neither the object nor the requests beside it', async () => {
  const { world, cluster, client } = await standing(10);
  const semaphore = client.semaphore('api', { limit: 10 });
  cluster.intercept = (connection, message) => {
    if (message[0] === 'set-limit') cluster.refuse(connection, message, 'LOCKD_UNAUTHORIZED', false);
    return message[0] === 'set-limit';
  };
  const refused = outcome(semaphore.setLimit(2));
  const aborted = outcome(semaphore.setLimit(2, { signal: AbortSignal.abort() }));
  const large = outcome(semaphore.acquire({ permits: 5 }));
  await world.settle();
  expect([refused.state, aborted.state, large.state]).toEqual(['rejected', 'rejected', 'fulfilled']);
  expect(semaphore.limit).toBe(10);
});

test.each([
  [2, 2],
  [20, 10],
])('after a setLimit(%i) with an unknown outcome, the object requests %i instead of 10', async (limit, expected) => {
  const { world, cluster, client } = await standing(10);
  const semaphore = client.semaphore('api', { limit: 10 });
  cluster.intercept = (_, message) => message[0] === 'set-limit';
  const changed = outcome(semaphore.setLimit(limit, { timeout: '1s' }));
  await world.advance(1100);
  expect([changed.error, semaphore.limit]).toMatchObject([{ outcome: 'unknown' }, expected]);
});

test('a repeated request with the old limit that the node keeps refusing fails, and does not hold setLimit up', async () => {
  const scene = await standing(10);
  const { world, client } = scene;
  const semaphore = client.semaphore('api', { limit: 10 });
  const acquired = await overloaded(scene, semaphore);
  const lowered = outcome(semaphore.setLimit(2));
  await world.advance(3000);
  expect([lowered.state, acquired.error]).toMatchObject(['fulfilled', { code: 'LOCKD_OVERLOADED' }]);
});

test('a setLimit that is answered during close() resolves, although it has overlapped a request', async () => {
  const { world, cluster, client } = await standing(10);
  const semaphore = client.semaphore('api', { limit: 10 });
  const lowered = outcome(semaphore.setLimit(2));
  void semaphore.acquire();
  let deliver = (): void => {};
  cluster.intercept = (connection, message) => {
    if (message[0] === 'set-limit') deliver = () => cluster.receive(connection, [message]);
    return message[0] === 'set-limit';
  };
  await world.settle();
  cluster.intercept = (_, message) => {
    if (message[0] === 'close') deliver();
    return false;
  };
  void client.close({ force: true });
  await world.advance(100);
  expect(lowered.state).toBe('fulfilled');
});
