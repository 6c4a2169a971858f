/** The lock libraries that `lockd/redis` serves. */
import { createRequire } from 'node:module';
import { Redlock as SesameRedlock } from '@sesamecare-oss/redlock';

const require = createRequire(import.meta.url);

/** Version 5 exports no types to Node's module resolution, and its fork has the same API. */
export const Redlock5 = (require('redlock-5') as { readonly default: typeof SesameRedlock }).default;

export { LockFactory } from '@verrou/core';
export { RedisStore } from '@verrou/core/drivers/redis';
export { Mutex } from 'redis-semaphore';
export { default as Redlock4 } from 'redlock';
export { SesameRedlock };
