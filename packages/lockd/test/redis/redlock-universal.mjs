// Uses redlock-universal, and prints what it observed with each kind of client as JSON.
// Arguments: the port of a Redis, and the endpoint of a lockd node.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@lockd/client';
import { redisForLocks } from '@lockd/client/redis';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { createLock, createRedlock, IoredisAdapter, LockManager, NodeRedisAdapter } from 'redlock-universal';

const [port, endpoint] = process.argv.slice(2);
const ONCE = { ttl: 60_000, retryAttempts: 0 };

const outcomeOf = (promise) =>
  promise.then(
    () => 'ok',
    (error) => error.name,
  );

async function observe(adapter, prefix) {
  const [a, b, c] = ['a', 'b', 'c'].map((name) => prefix + name);
  const seen = [await adapter.ping(), adapter.isConnected(), await adapter.inspect(a)];
  for (const lock of [
    createLock({ adapter, key: a, ...ONCE }),
    createRedlock({ adapters: [adapter], key: a, ...ONCE }),
  ]) {
    const handle = await lock.acquire();
    const { value, ttl } = await adapter.inspect(a);
    seen.push(value === handle.value, ttl > 0, await outcomeOf(lock.acquire()), await lock.extend(handle, 60_000));
    for (const [key, given, leastMs] of [
      [a, value, 1],
      [a, value, 90_000],
      [a, 'wrong', 1],
      [b, value, 1],
    ])
      seen.push((await adapter.atomicExtend(key, given, leastMs, 60_000)).resultCode);
    seen.push(await lock.release(handle), await lock.release(handle), await lock.isLocked(a));
  }

  const manager = new LockManager({ nodes: [adapter] });
  const batch = await manager.acquireBatch([b, c], ONCE);
  const { failedIndex, failedKey } = await adapter.batchSetNX([a, c], ['1', '2'], 60_000);
  seen.push(failedIndex, failedKey === c, await adapter.get(a), await manager.releaseBatch(batch));

  const ttl = 8000;
  const work = async (signal) => {
    await sleep(ttl + 200);
    return [signal.aborted, (await adapter.get(a)) !== null];
  };
  // Try up to three times. The library extends 1.6 s before the lock expires and gives up 0.8 s later, which a stalled
  // machine can miss even with Redis.
  let kept;
  for (let attempt = 0; attempt < 3 && kept?.[0] !== false; attempt++)
    kept = await createLock({ adapter, key: a, ...ONCE, ttl }).using(work);
  return [...seen, kept, await adapter.get(a)];
}

const client = await connect({ endpoints: [endpoint] });
const ioredis = new Redis(Number(port), '127.0.0.1');
const nodeRedis = await createClient({ url: `redis://127.0.0.1:${port}` }).connect();
const errors = [];
const lockd = (also) => redisForLocks(client, { also, onError: (error) => errors.push(error.message) });
const [inRedis, ...inLockd] = await Promise.all(
  [
    new IoredisAdapter(ioredis),
    new IoredisAdapter(lockd()),
    new NodeRedisAdapter(lockd()),
    new IoredisAdapter(lockd(ioredis)),
    new NodeRedisAdapter(lockd(nodeRedis)),
  ].map((adapter, place) => observe(adapter, `universal${place}:`)),
);
process.stdout.write(JSON.stringify({ inRedis, inLockd, errors }));
await Promise.all([client.close(), ioredis.quit(), nodeRedis.close()]);
