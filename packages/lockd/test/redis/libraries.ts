/** The lock libraries that `lockd/redis` serves. */
import { createRequire } from 'node:module';
import { Redlock as SesameRedlock } from '@sesamecare-oss/redlock';

const require = createRequire(import.meta.url);

/** Redlock 5 exports no types under Node's module resolution, so use those of its fork, which has the same API. */
export const Redlock5 = (require('redlock-5') as { readonly default: typeof SesameRedlock }).default;
export const RedlockTempFix = (require('redlock-temp-fix') as { readonly default: typeof SesameRedlock }).default;

type Callback = (error: Error | null, ...results: unknown[]) => void;

export const warlock = require('node-redis-warlock') as (redis: object) => {
  lock(key: string, ttlMs: number, callback: Callback): void;
  unlock(key: string, id: unknown, callback: Callback): void;
  touch(key: string, id: unknown, ttlMs: number): Promise<unknown>;
};

/** The API that `redislock` shares with its forks. */
export interface LockMaker {
  createLock(
    redis: never,
    options: { readonly timeout: number; readonly retries: number },
  ): {
    acquire(key: string): PromiseLike<unknown>;
    extend(ms: number): PromiseLike<unknown>;
    release(): PromiseLike<unknown>;
  };
}
export const redislock = require('redislock') as LockMaker;
export const ioredisLock = require('ioredis-lock') as LockMaker;

export const redisLock = require('redis-lock') as (
  redis: object,
) => (name: string, timeoutMs: number) => Promise<() => Promise<unknown>>;

export * as microfleetLock from '@microfleet/ioredis-lock';
export { LockFactory } from '@verrou/core';
export { RedisStore } from '@verrou/core/drivers/redis';
export { Mutex } from 'redis-semaphore';
export { default as Redlock4 } from 'redlock';
export { SesameRedlock };
