import { createHash } from 'node:crypto';
import { pause } from '../processes/children.ts';
import type { ConnectOptions, DriverSpec, LockDriver } from './driver.ts';
import { RedisConnection } from './redis-connection.ts';

const RELEASE_SCRIPT = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
const RELEASE_SHA = createHash('sha1').update(RELEASE_SCRIPT).digest('hex');
const TIMEOUT_MS = 30_000;
/** Mean delay before a worker retries a lock that is held. */
const RETRY_MS = 2;

interface RedisHandle {
  readonly name: string;
  readonly value: string;
}

async function open(url: string): Promise<RedisConnection> {
  const connection = new RedisConnection(url);
  await connection.send(['SCRIPT', 'LOAD', RELEASE_SCRIPT]);
  return connection;
}

/**
 * Makes the value of each Redis lock key unique. All drivers in this process share the counter: a release deletes the
 * key if its value matches, so drivers with equal values would release each other's locks.
 */
let valueCount = 0;

/**
 * Connects a driver for one of two Redis lock algorithms:
 *
 * - `redis`: SET NX PX on one server. A release deletes the key only if it still has the holder's value.
 * - `redlock`: the same commands on all servers at once. Without a majority, the driver releases the keys and retries.
 *
 * Redis has no queue of waiters, so a worker retries a held lock after a random delay.
 */
export async function connectRedis(spec: DriverSpec, options: ConnectOptions): Promise<LockDriver> {
  const servers = spec.type === 'redis' ? spec.endpoints.slice(0, 1) : spec.endpoints;
  const quorum = (servers.length >> 1) + 1;
  const clients = await Promise.all(Array.from({ length: options.connections }, () => Promise.all(servers.map(open))));
  const ttl = String(options.ttlMs);

  const release = async (worker: number, handle: RedisHandle): Promise<void> => {
    const command = ['EVALSHA', RELEASE_SHA, '1', handle.name, handle.value];
    const connection = clients[worker % clients.length] as RedisConnection[];
    if (connection.length === 1) {
      await (connection[0] as RedisConnection).send(command);
      return;
    }
    await Promise.all(connection.map((client) => client.send(command).catch(() => undefined)));
  };

  const driver: LockDriver<RedisHandle> = {
    async acquire(worker, name) {
      const connection = clients[worker % clients.length] as RedisConnection[];
      const handle = { name, value: `${process.pid}-${worker}-${++valueCount}` };
      const command = ['SET', name, handle.value, 'NX', 'PX', ttl];
      let timeouts: number | undefined;
      for (;;) {
        const answers =
          connection.length === 1
            ? [await (connection[0] as RedisConnection).send(command)]
            : await Promise.all(connection.map((client) => client.send(command).catch(() => undefined)));
        let votes = 0;
        for (const answer of answers) if (answer !== null && answer !== undefined) votes++;
        if (votes >= quorum) return handle;
        if (votes > 0) await release(worker, handle);
        const now = performance.now();
        timeouts ??= now + TIMEOUT_MS;
        if (now > timeouts) throw new Error(`${spec.type}: ${name} not acquired within ${TIMEOUT_MS / 1000} s`);
        await pause(Math.random() * 2 * RETRY_MS);
      }
    },
    release,
    async close() {
      for (const connection of clients) for (const client of connection) client.close();
    },
  };
  return driver;
}
