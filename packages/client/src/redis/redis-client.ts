/** Runs scripts on the Redis client of the `also` option, with the calling convention of ioredis or node-redis. */
import type { Evaluate } from './old-redis.ts';

/**
 * The interface of the Redis client in the `also` option, which is used during a migration from Redis to lockd.
 * Clients of ioredis and of node-redis implement it.
 */
export interface RedisClient {
  eval(...args: never[]): unknown;
}

export function evaluatorOf(client: RedisClient): Evaluate {
  // Detect node-redis 4 or later by its camel-case methods. In its legacy modes it has `evalsha`, and takes the older
  // argument form below.
  if ('evalSha' in client && 'connect' in client && !('evalsha' in client))
    return async (lua, keys, args) => await client.eval(...([lua, { keys, arguments: args }] as never[]));
  return (lua, keys, args) =>
    new Promise((resolve, reject) => {
      const callback = (error: Error | null, result: unknown): void => (error ? reject(error) : resolve(result));
      const all = [lua, keys.length, ...keys, ...args, callback];
      const returned = client.eval(...(all as never[])) as Partial<PromiseLike<unknown>> | undefined;
      returned?.then?.(resolve, reject);
    });
}
