/** Calls the Redis client in the `also` option by its own conventions. */
import type { Evaluate } from './old-redis.ts';

/**
 * The interface of the Redis client in the `also` option, which is used during a migration from Redis to lockd.
 * Clients of ioredis, and of node-redis up to version 3, implement it.
 */
export interface RedisClient {
  eval(...args: never[]): unknown;
}

export function evaluatorOf(client: RedisClient): Evaluate {
  return (lua, keys, args) =>
    new Promise((resolve, reject) => {
      const callback = (error: Error | null, result: unknown): void => (error ? reject(error) : resolve(result));
      const all = [lua, keys.length, ...keys, ...args, callback];
      const returned = client.eval(...(all as never[])) as Partial<PromiseLike<unknown>> | undefined;
      returned?.then?.(resolve, reject);
    });
}
