import type { HeldLock } from '@lockd/client';
import { expect, test } from 'vitest';
import { connected, connecting, outcome, type Scene } from '../support/setup.ts';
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
  const [third, fourth] = [outcome(semaphore.tryAcquire()), outcome(semaphore.tryAcquire())];
  await world.settle();
  expect([acquired.value?.slot, third.value, fourth.value]).toMatchObject([2, { ok: true }, { ok: false }]);
  expect(semaphore.limit).toBe(5);

  const { lock } = third.value as { readonly lock: HeldLock };
  for (const each of [permit, acquired.value as HeldLock, lock]) void each.release();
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
