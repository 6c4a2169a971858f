import { expect, test } from 'vitest';
import { connected, outcome, type Scene } from '../support/setup.ts';

/** A client of a cluster that supports latches. */
async function connectedToLatches(): Promise<Scene> {
  const scene = await connected();
  await scene.world.settle();
  return scene;
}

test('latch.wait() resolves after a reconnect if the notification that the latch opened was lost', async () => {
  const { world, cluster, client } = await connectedToLatches();
  const latch = client.latch('import', { count: 1 });
  const waiting = outcome(latch.wait({ wait: '1h' }));
  await world.settle();
  cluster.loses = () => true;
  void latch.countDown('part');
  await world.settle();
  cluster.loses = undefined;
  expect(waiting.state).toBe('pending');
  cluster.breakConnections();
  await world.advance(3000);
  expect(waiting).toEqual({ state: 'fulfilled', value: undefined });
});

test('latch.wait() survives the loss of its session, and keeps its original deadline', async () => {
  const { world, cluster, client } = await connectedToLatches();
  const latch = client.latch('import', { count: 1 });
  const waits = ['1m', '1h', Number.POSITIVE_INFINITY] as const;
  const waiting = waits.map((wait) => outcome(latch.wait({ wait })));
  await world.advance(30_000);
  cluster.endSession(cluster.session.id, true);
  await world.advance(29_000);
  expect(waiting.map(({ state }) => state)).toEqual(['pending', 'pending', 'pending']);
  await world.advance(2000);
  expect(waiting[0]?.error).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT' });
  void latch.countDown('part');
  await world.settle();
  expect(waiting.slice(1).map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled']);
});
