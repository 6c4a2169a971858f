import type { RedisPort } from '../api/redis-port.ts';

type Since04 =
  | 'isClosing'
  | 'maxPending'
  | 'admitAcquire'
  | 'delayClose'
  | 'endOfTurn'
  | 'releaseInBackground'
  | 'longestRestMs';

/**
 * The interface that the Redis adapter needs of a lockd client. Some members are optional, because the client may come
 * from another copy of the SDK, and version 0.3 lacks them.
 */
export type Port = Omit<RedisPort, Since04 | 'warningClock'> & Partial<Pick<RedisPort, Since04>>;
