import { redisForLocks } from '@lockd/client/redis';
import { expect, test } from 'vitest';
import { connected, outcome, soon } from '../support/setup.ts';

const EXTEND =
  "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) else return 0 end";

/**
 * Expires the client's session in an outage, while an extend of the Redis adapter is unanswered. Then restarts the
 * nodes.
 */
async function afterOutage() {
  const { world, cluster, client } = await connected();
  const redis = redisForLocks(client);
  expect(await soon(world, redis.set('a', 'mine', 'PX', 600_000, 'NX'))).toBe('OK');
  const lostId = cluster.session.id;
  cluster.isDeaf = true;
  const extended = outcome(redis.eval(EXTEND, 1, 'a', 'mine', 900_000));
  await world.settle();
  for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
  await world.advance(20_000);
  cluster.isDeaf = false;
  for (const endpoint of cluster.endpoints) cluster.start(endpoint);
  cluster.elect('fake://n1');
  return { world, cluster, lostId, extended };
}

test('a client closes its expired session and completes a pending Redis extend, even if reattaching that session fails at first', async () => {
  const { world, cluster, lostId, extended } = await afterOutage();
  let refusalCount = 0;
  cluster.intercept = (connection, message) => {
    if (refusalCount === 3) return false;
    if (message[0] === 'close') connection.push(['reattach', lostId]);
    else if (message[0] === 'attach') {
      refusalCount++;
      connection.push(['error', 0, message[1], 'LOCKD_NO_QUORUM', 'no leader', 'not-applied', true, null]);
    } else return false;
    return true;
  };
  await world.advance(10_000);
  expect(refusalCount).toBe(3);
  expect(cluster.sessions.has(lostId)).toBe(false);
  expect(extended.value).toBe(1);
});

test('a pending Redis extend completes if the server ends the old session while the client waits to retry closing it', async () => {
  const { world, cluster, lostId, extended } = await afterOutage();
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'close') return false;
    cluster.refuse(connection, message, 'LOCKD_NO_QUORUM', true);
    cluster.endSession(lostId, true);
    return true;
  };
  for (let step = 0; step < 100 && cluster.sent('close').length === 0; step++) await world.advance(100);
  await world.advance(1000);
  expect(cluster.sent('close')).toHaveLength(1);
  expect(extended.value).toBe(1);
});
