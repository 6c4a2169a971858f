import type { RedisPort } from '../api/redis-port.ts';

type Since04 =
  | 'isClosing'
  | 'maxPending'
  | 'admitAcquire'
  | 'delayClose'
  | 'endOfTurn'
  | 'releaseInBackground'
  | 'longestRestMs';

/** The client may come from another copy of the SDK. One of version 0.3 lacks some members and optional arguments. */
export type Port = Omit<RedisPort, Since04> & Partial<Pick<RedisPort, Since04>>;
