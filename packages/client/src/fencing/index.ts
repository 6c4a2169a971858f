/**
 * `@lockd/client/fencing`: stops a holder that has lost its lock from writing to a SQL database. See
 * docs/guides/fencing.md.
 */
export { FenceConflict, isRetryable, StaleToken } from './errors.ts';
export {
  type FencedLock,
  type FencedLockSet,
  type Guarded,
  type Query,
  type SqlFence,
  type SqlFenceOptions,
  sqlFence,
} from './sql-fence.ts';
export type { SqlDialect } from './statements.ts';
