/** `@lockd/client/redis`: lets unchanged Redis lock libraries use lockd (docs/guides/migrating.md). Node.js only. */
export { type RedisForLocks, type RedisForLocksOptions, redisForLocks } from './redis-for-locks.ts';
