/** Recognizes the locks of elections and spreads by their marks. The CLI and the dashboard share this. */

import { printable } from '@lockd/client/portable';
import { itemOfMark, type NameInfo, type Owner, type PastHold, ROLE_METADATA } from '@lockd/client/protocol';

export type LockRole =
  { readonly type: 'election' | 'spread' } | { readonly type: 'item'; readonly spread: string; readonly id: string };

/** Returns what one holder or waiter has requested the lock `name` for. */
export function roleOfOwner(name: string, owner: Owner | undefined): LockRole | undefined {
  const metadata = owner?.metadata ?? {};
  const item = itemOfMark(name, metadata[ROLE_METADATA.item]);
  if (item !== undefined) return { type: 'item', ...item };
  if (ROLE_METADATA.member in metadata) return { type: 'spread' };
  return ROLE_METADATA.candidate in metadata ? { type: 'election' } : undefined;
}

/** Returns the spread of an item's hold, from a search by prefix. */
export function spreadOfHold({ name = '', metadata }: PastHold): string | undefined {
  return itemOfMark(name, metadata?.[ROLE_METADATA.item])?.spread;
}

/** The holder may have no mark, as in an earlier release. */
export function roleOf({ name, holders, waiters }: NameInfo): LockRole | undefined {
  return [...holders, ...waiters].map((owner) => roleOfOwner(name, owner)).find((role) => role !== undefined);
}

/** Says what a lock is, as in `item of the spread sync`. */
export function roleText(role: LockRole): string {
  return role.type === 'item' ? `item of the spread ${printable(role.spread, 'name')}` : role.type;
}
