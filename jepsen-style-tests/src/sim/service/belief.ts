import type { HeldLock } from '@lockd/client';

/** A lock that a client considers held. `owner` names the grant in messages. */
export interface Belief {
  readonly owner: string;
  readonly lock: HeldLock;
}
