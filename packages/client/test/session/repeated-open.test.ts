import { usableMs } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { connected, soon } from '../support/setup.ts';

test('a client counts its session TTL from its first open, and not from a repeated one (guarantee 7)', async () => {
  const { world, cluster, client } = await connected();
  cluster.intercept = (_, [type]) => type === 'open';
  cluster.endSession(cluster.session.id, true);
  await world.settle();
  const firstMs = world.clock.nowMs();
  await world.advance(1000);
  cluster.intercept = () => false;
  cluster.breakConnections();
  await world.advance(500);
  const lock = await soon(world, client.acquire('a'));
  const [, first, repeated] = cluster.sent('open').map(([, , nonce]) => nonce);
  expect(repeated).toBe(first);
  expect(lock.remaining).toBeCloseTo(usableMs(15_000) - (world.clock.nowMs() - firstMs), -2);
});
