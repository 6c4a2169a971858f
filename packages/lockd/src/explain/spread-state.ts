/** Reads the members of a spread, their shares, and the items without an owner. The CLI and the dashboard share this. */

import {
  type ClientMessage,
  canonicalName,
  type HolderInfo,
  itemNameOf,
  LIMITS,
  type LockHistory,
  type LockSearchResult,
  listedCountOf,
  type NameInfo,
  type PastHold,
  ROLE_METADATA,
  type SpreadShares,
} from '@lockd/client/protocol';
import { isUnused, type LockReader } from './limiter-state.ts';
import { roleOf, roleOfOwner } from './lock-role.ts';

/** How many segments of an unused name are tried as the ID of an item. */
const ID_SEGMENTS = 4;
/** A failing item is tried at least every 30 s. One that has been free for much longer has left the list. */
const RETRIED_WITHIN_MS = 120_000;
/** The sessions of instances that have crashed can expire this long after the others have left. */
const LEFT_WITHIN_MS = 3_600_000;

export interface SpreadReader extends Pick<LockReader, 'inspect'> {
  /** Resolves to the result, with the original form of its texts. */
  request<Result>(build: (id: number) => ClientMessage): Promise<Result>;
}

export interface SpreadMember extends Pick<HolderInfo, 'session' | 'identity' | 'metadata' | 'isDisconnected'> {
  /** The items whose lock it holds, and those for whose lock it waits. Undefined unless the spread `isCounted`. */
  readonly owned: number | undefined;
  readonly awaited: number | undefined;
}

export interface SpreadState {
  readonly name: string;
  /** The oldest first. */
  readonly members: readonly SpreadMember[];
  /** The length of the list that a member has announced last. */
  readonly listed: number | undefined;
  /** False if the node is of an earlier release. */
  readonly isCounted: boolean;
  /** The items whose holder is no member. */
  readonly heldByOthers: number;
  /** The items without a holder. Negative if more run than are listed. */
  readonly unowned: number;
  /** Set if the last member has left. */
  readonly leftAt: number | undefined;
}

/** The spread in which a lock is an item, or would be one. */
export interface ItemState {
  readonly spread: string;
  readonly hasMembers: boolean;
  /** Set if the item has no holder now, and the history has a hold of it. */
  readonly latest: PastHold | undefined;
}

/** Returns undefined unless the lock is that of a spread. `latest` is its last recorded hold, which shows a former one. */
export async function readSpread(
  info: NameInfo,
  latest: PastHold | undefined,
  reader: SpreadReader,
): Promise<SpreadState | undefined> {
  const { name } = info;
  const last = isUnused(info) && roleOfOwner(name, latest)?.type === 'spread' ? latest : undefined;
  if (last === undefined && !isSpread(info)) return undefined;
  const { shares } = await reader.request<Partial<SpreadShares>>((id) => [
    'list',
    id,
    canonicalName(name),
    0,
    null,
    null,
    null,
    'shares',
  ]);
  const holders = info.holders.filter(({ mode }) => mode === 'shared');
  // A member briefly holds the lock twice when it notifies the others.
  const members = [...new Map(holders.map((holder) => [holder.session, holder])).values()]
    .sort((a, b) => a.session - b.session)
    .map(({ session, identity, metadata, isDisconnected }) => {
      const share = shares && (shares.find((each) => each.session === session) ?? { owned: 0, awaited: 0 });
      const details = { ...(identity && { identity }), ...(metadata && { metadata }) };
      return {
        session,
        owned: share?.owned,
        awaited: share?.awaited,
        ...details,
        ...(isDisconnected && { isDisconnected }),
      };
    });
  const listed = listedCountOf((last ? [last] : holders).map(({ metadata }) => metadata?.[ROLE_METADATA.member]));
  const held = ownedBy(shares ?? []);
  // The items of a spread without members have no owner, however old the node is.
  const unowned = (shares ?? last) === undefined ? 0 : (listed ?? held) - held;
  const counts = { isCounted: shares !== undefined, heldByOthers: held - ownedBy(members), unowned };
  return { name, members, listed, ...counts, leftAt: last?.until };
}

export function ownedBy(owners: readonly Pick<SpreadMember, 'owned'>[]): number {
  return owners.reduce((sum, { owned = 0 }) => sum + owned, 0);
}

/** Returns the names of a member's first `limit` items. */
export async function readItemsOf(
  spread: string,
  { session, metadata = {} }: SpreadMember,
  limit: number,
  reader: SpreadReader,
): Promise<string[]> {
  const names: string[] = [];
  const [prefix, search] = [canonicalName(itemNameOf(spread, '')), { contains: '', order: 'name', session }] as const;
  const count = Math.min(limit, LIMITS.maxRowsPerList);
  if (count === 0) return names;
  let locks: readonly NameInfo[] = [];
  do {
    const after = locks.length === 0 ? null : canonicalName(locks.at(-1)?.name ?? '');
    ({ locks } = await reader.request<LockSearchResult>((id) => ['list', id, prefix, count, after, search]));
    for (const lock of locks) {
      const [holder, role] = [lock.holders[0], roleOf(lock)];
      // A long response omits metadata. That shows in a member that has some of its own.
      const isCut = holder?.metadata === undefined && Object.keys(metadata).length > 1;
      if (holder?.session === session && (isCut || (role?.type === 'item' && role.spread === spread)))
        names.push(lock.name);
    }
  } while (locks.length === count && names.length < limit);
  return names.slice(0, limit);
}

/** The items without an owner that the history has recorded. */
export interface UnownedPage {
  /** The latest hold of each, by name. */
  readonly holds: readonly PastHold[];
  readonly isMore: boolean;
  /** Also counts the items that no page shows, because they were probably removed from the list. */
  readonly count: number;
}

/** Reads up to `limit` items whose names follow `after`. */
export async function readUnowned(
  spread: SpreadState,
  { after, limit, nowMs }: { readonly after: string; readonly limit: number; readonly nowMs: number },
  reader: SpreadReader,
): Promise<UnownedPage> {
  const { name, unowned, leftAt } = spread;
  const since = Math.max(0, Math.floor(leftAt === undefined ? nowMs - RETRIED_WITHIN_MS : leftAt - LEFT_WITHIN_MS));
  const holds: PastHold[] = [];
  let [count, isMore] = [0, unowned > 0];
  while (isMore && holds.length < limit) {
    const rows = Math.min(limit - holds.length, LIMITS.maxRowsPerReport);
    const fields = [since, null, rows, true, false, canonicalName(holds.at(-1)?.name ?? after)] as const;
    // Unlike a removed item, a failing one was granted recently, and one of the last member has ended last.
    const likeliest = [unowned, leftAt !== undefined] as const;
    const page = await reader.request<LockHistory>((id) => [
      'search-history',
      id,
      canonicalName(itemNameOf(name, '')),
      ...fields,
      ...likeliest,
    ]);
    if (page.unownedCount === undefined) return { holds: [], isMore: false, count: 0 };
    holds.push(...page.holds);
    [count, isMore] = [page.unownedCount, page.isMore];
  }
  return { holds, isMore, count };
}

/** Returns undefined unless the lock is an item of a spread, has been one, or is unused and has the name of one. */
export async function readItem(
  info: NameInfo,
  latest: PastHold | undefined,
  reader: SpreadReader,
): Promise<ItemState | undefined> {
  if (!isUnused(info)) {
    const role = roleOf(info);
    return role?.type === 'item' ? { spread: role.spread, hasMembers: true, latest: undefined } : undefined;
  }
  // The credential may not see the lock.
  const hasMembers = (spread: string): Promise<boolean> => reader.inspect(spread).then(isSpread, () => false);
  const role = roleOfOwner(info.name, latest);
  if (role?.type === 'item') return { spread: role.spread, hasMembers: await hasMembers(role.spread), latest };
  // Other code has used the name.
  if (latest !== undefined) return undefined;
  const segments = info.name.split('/');
  for (let count = 1; count <= Math.min(ID_SEGMENTS, segments.length - 1); count++) {
    const spread = segments.slice(0, -count).join('/');
    if (await hasMembers(spread)) return { spread, hasMembers: true, latest };
  }
  return undefined;
}

function isSpread({ name, holders, waiters }: NameInfo): boolean {
  return [...holders, ...waiters].some((owner) => roleOfOwner(name, owner)?.type === 'spread');
}
