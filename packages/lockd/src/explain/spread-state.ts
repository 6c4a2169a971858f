/** Reads the members of a spread and their shares. The CLI and the dashboard share this. */

import { type HolderInfo, itemNameOf, type NameInfo, ROLE_METADATA, summaryOfMark } from '@lockd/client/protocol';
import { isUnused, type LockReader } from './limiter-state.ts';
import { roleOf, roleOfOwner } from './lock-role.ts';

/** Twice the items that a spread can have, because other locks may have such names. */
const LOCKS_READ = 20_000;
/** How many segments of an unused name are tried as the ID of an item. */
const ID_SEGMENTS = 4;

export interface SpreadMember extends Pick<HolderInfo, 'session' | 'identity' | 'metadata' | 'isDisconnected'> {
  /** The items whose lock it holds, and those for whose lock it waits. */
  readonly owned: number;
  readonly awaited: number;
}

export interface SpreadState {
  readonly name: string;
  /** The oldest first. */
  readonly members: readonly SpreadMember[];
  /** The length of the list that a member has announced last. */
  readonly listed: number | undefined;
  /** The items whose holder is no member. */
  readonly heldByOthers: number;
}

/** Returns undefined unless the lock is that of a spread. */
export async function readSpread(info: NameInfo, reader: LockReader): Promise<SpreadState | undefined> {
  if (!isSpread(info)) return undefined;
  const { name } = info;
  const shares = info.holders.filter(({ mode }) => mode === 'shared');
  // A member briefly holds the lock twice when it notifies the others.
  const members = new Map(
    shares.map(({ session, identity, metadata, isDisconnected }) => [
      session,
      {
        session,
        owned: 0,
        awaited: 0,
        ...(identity && { identity }),
        ...(metadata && { metadata }),
        ...(isDisconnected && { isDisconnected }),
      },
    ]),
  );
  let heldByOthers = 0;
  for (const lock of await reader.list(itemNameOf(name, ''), { limit: LOCKS_READ })) {
    const [holder] = lock.holders;
    const owner = holder && members.get(holder.session);
    const role = roleOf(lock);
    // A long response omits metadata. That shows in a member that has some of its own.
    const isCut = holder?.metadata === undefined && Object.keys(owner?.metadata ?? {}).length > 1;
    if (!isCut && (role?.type !== 'item' || role.spread !== name)) continue;
    if (owner !== undefined) owner.owned++;
    else if (holder !== undefined) heldByOthers++;
    for (const waiter of lock.waiters.flatMap(({ session }) => members.get(session) ?? [])) waiter.awaited++;
  }
  const lists = shares.flatMap(({ metadata }) => summaryOfMark(metadata?.[ROLE_METADATA.member]) ?? []);
  const latest = lists.findLast(({ digest }) => digest !== undefined) ?? lists.at(-1);
  const oldestFirst = [...members.values()].sort((a, b) => a.session - b.session);
  return { name, members: oldestFirst, listed: latest?.count, heldByOthers };
}

/** Returns the spread that has this lock as an item, or would have if the lock is unused. */
export async function spreadAround(info: NameInfo, reader: LockReader): Promise<string | undefined> {
  if (!isUnused(info)) {
    const role = roleOf(info);
    return role?.type === 'item' ? role.spread : undefined;
  }
  const segments = info.name.split('/');
  for (let count = 1; count <= Math.min(ID_SEGMENTS, segments.length - 1); count++) {
    // The credential may not see the lock.
    const outer = await reader.inspect(segments.slice(0, -count).join('/')).catch(() => undefined);
    if (outer !== undefined && isSpread(outer)) return outer.name;
  }
  return undefined;
}

function isSpread({ name, holders, waiters }: NameInfo): boolean {
  return [...holders, ...waiters].some((owner) => roleOfOwner(name, owner)?.type === 'spread');
}
