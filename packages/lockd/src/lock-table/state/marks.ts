import { ROLE_METADATA } from '@lockd/client/protocol';
import { valueIn } from './identity.ts';
import type { LockRequest } from './lock-request.ts';

/** Returns the value of a key of `ROLE_METADATA` or `LIMITER_METADATA`. Only reports may depend on it. */
export function markOf(request: LockRequest | undefined, key: string): string | undefined {
  return request?.extra === undefined ? undefined : valueIn(request.extra.metadata, key);
}

/** Whether the request is for an item of a spread. */
export function isItem(request: LockRequest | undefined): boolean {
  return markOf(request, ROLE_METADATA.item) !== undefined;
}
