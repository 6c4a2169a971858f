import { expect, test } from 'vitest';
import { REDIS_PORT, type RedisPort } from '../../src/api/redis-port.ts';
import { connected, outcome, soon } from '../support/setup.ts';

test.each([
  ['DEL', null],
  ['release of its value', 'mine'],
])("a holder's extend does not pass a waiting %s (guarantee 1)", async (_, value) => {
  const { world, cluster, client } = await connected();
  const port = (client as unknown as Record<symbol, RedisPort>)[REDIS_PORT]!;
  const token = await soon(world, port.acquire(['a'], 'mine', 60_000));
  // The release waits for this SET, which is slow to reach the log.
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'redis-acquire') return false;
    cluster.intercept = undefined;
    world.clock.after(200, () => cluster.receive(connection, [message]));
    return true;
  };
  const results = outcome(
    Promise.all([
      port.acquire(['a'], 'mine', 60_000),
      port.release(['a'], value, null),
      port.extend(['a'], 'mine', token, 60_000, 10_000),
    ]),
  );
  await world.advance(500);
  expect(results.value).toEqual([0, 1, false]);
});
