/** Calls the Redis client in the `also` option by its own conventions. */
import type { Evaluate } from './old-redis.ts';

/**
 * The interface of the Redis client in the `also` option, which is used during a migration from Redis to lockd.
 * Clients of ioredis and of node-redis implement it.
 */
export interface RedisClient {
  eval(...args: never[]): unknown;
}

export function evaluatorOf(client: RedisClient): Evaluate {
  // Since version 4, node-redis names its methods in camel case. In its legacy modes, it takes the older form.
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
