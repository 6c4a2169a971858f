import type { HeldLock } from '@lockd/client';

/** A lock that a client considers held. `owner` identifies the grant in failure messages. */
export interface Belief {
  readonly owner: string;
  readonly lock: HeldLock;
}
