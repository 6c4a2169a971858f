/**
 * Decides which member should own which item. Each member computes the whole plan, and carries out its own part.
 *
 * Members read at different times. They agree nevertheless, because carrying out any part of a plan leaves the rest of
 * it unchanged.
 */

export interface PlanInput {
  /** The names of the items, in the same order for all members. */
  readonly items: readonly string[];
  /** Not empty, and in the same order for all members. Earlier ones get the larger shares. */
  readonly members: readonly number[];
  /** The session that holds the item's lock, and then those that wait for it. They need not be members. */
  sessionsOf(item: string): readonly number[];
}

/** An item's `owner` is the first member that holds its lock or waits for it. */
export type Placement =
  /** No member holds the lock or waits for it. The `taker` should request it. */
  | { readonly type: 'free'; readonly taker: number }
  | { readonly type: 'kept'; readonly owner: number }
  /** The `taker` should wait for the lock, which asks the owner to hand it over. */
  | { readonly type: 'wanted'; readonly owner: number; readonly taker: number }
  /** The `taker` waits for the lock, and the owner should release it. */
  | { readonly type: 'moving'; readonly owner: number; readonly taker: number };

export interface Plan {
  /** By item. */
  readonly placements: ReadonlyMap<string, Placement>;
  /** How many items each member should own. The numbers differ by at most one. */
  readonly shares: ReadonlyMap<number, number>;
}

export function planOf(input: PlanInput): Plan {
  const { items, members } = input;
  const loads = new Map(members.map((member) => [member, 0]));
  const claims = items.map((item) => {
    const [owner, asker] = new Set(input.sessionsOf(item).filter((session) => loads.has(session)));
    if (owner !== undefined) add(loads, owner, 1);
    return { item, owner, asker };
  });
  const shares = sharesOf(items.length, loads);
  /** Negative for a member with a surplus. */
  const rooms = new Map(members.map((member) => [member, countIn(shares, member) - countIn(loads, member)]));
  const placements = new Map<string, Placement>();
  const move = (item: string, type: 'wanted' | 'moving', owner: number, taker: number): void => {
    add(rooms, owner, 1);
    add(rooms, taker, -1);
    placements.set(item, { type, owner, taker });
  };
  let filled = 0;
  /** The rooms add up to the free items, so some member has room for each of them, and for each surplus. */
  const nextTaker = (): number => {
    while (filled < members.length - 1 && countIn(rooms, members[filled] as number) <= 0) filled++;
    return members[filled] as number;
  };

  for (const { item, owner, asker } of claims) {
    if (owner === undefined) continue;
    // Two members may have requested one item. The loser's request must not move it.
    const isUseful = asker !== undefined && countIn(rooms, owner) < 0 && countIn(rooms, asker) > 0;
    if (isUseful) move(item, 'moving', owner, asker);
    else placements.set(item, { type: 'kept', owner });
  }
  for (const { item, owner } of claims) {
    if (owner !== undefined) continue;
    const taker = nextTaker();
    add(rooms, taker, -1);
    placements.set(item, { type: 'free', taker });
  }
  // A further request for an item would wait behind that of its asker.
  for (const { item, owner, asker } of claims)
    if (owner !== undefined && asker === undefined && countIn(rooms, owner) < 0)
      move(item, 'wanted', owner, nextTaker());
  return { placements, shares };
}

/** The larger shares go first to the members that have them already, so that the fewest items move. */
function sharesOf(total: number, loads: ReadonlyMap<number, number>): Map<number, number> {
  const [least, largerCount] = [Math.floor(total / loads.size), total % loads.size];
  const ranked = [...loads].sort(([, a], [, b]) => Number(b > least) - Number(a > least));
  return new Map(ranked.map(([member], rank) => [member, least + Number(rank < largerCount)]));
}

function countIn(counts: ReadonlyMap<number, number>, member: number): number {
  return counts.get(member) ?? 0;
}

function add(counts: Map<number, number>, member: number, change: number): void {
  counts.set(member, countIn(counts, member) + change);
}
