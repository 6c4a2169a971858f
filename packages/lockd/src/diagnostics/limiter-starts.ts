import { LIMITER_METADATA } from '@lockd/client/protocol';
import { MODE } from '../lock-table/commands/definitions.ts';
import { valueIn } from '../lock-table/state/identity.ts';
import type { LockRequest } from '../lock-table/state/lock-request.ts';

/**
 * Whether this permit only counts a start for the rate of a limiter. No work runs under it, so it has no place in the
 * history and the hold times, and its expiry is no loss.
 */
export function isLimiterStart({ mode, extra }: LockRequest): boolean {
  return mode === MODE.permit && extra !== undefined && valueIn(extra.metadata, LIMITER_METADATA.start) !== undefined;
}
