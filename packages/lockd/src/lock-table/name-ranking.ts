import type { LockOrder } from '@lockd/client/protocol';
import { LATCH_QUEUE_PREFIX } from './state/latches.ts';
import { LockRequest } from './state/lock-request.ts';
import type { NameRecord } from './state/name-record.ts';
import type { TableState } from './state/state.ts';

const NAMES_PER_STEP = 2500;

interface Ranked {
  readonly name: string;
  /** Lower ranks come first. */
  readonly rank: number;
}

function byRank(a: Ranked, b: Ranked): number {
  return a.rank - b.rank || (a.name < b.name ? -1 : Number(a.name > b.name));
}

function rankOf(entry: NameRecord | LockRequest, order: Exclude<LockOrder, 'name'>): number {
  const isAlone = entry instanceof LockRequest;
  if (order === 'waiting') return isAlone ? 0 : -(entry.queue?.count ?? 0);
  const holder = isAlone ? entry : entry.firstHolding;
  return holder === undefined || holder.isReservation ? Number.MAX_SAFE_INTEGER : holder.grantIndex;
}

/**
 * Returns the first `limit` of the selected lock names in the given order. It scans all locks and yields between
 * batches, when log entries may be applied.
 */
export function* rankNames(
  state: TableState,
  order: Exclude<LockOrder, 'name'>,
  limit: number,
  isSelected: (name: string) => boolean,
): Generator<void, string[], void> {
  let ranked: Ranked[] = [];
  let worst: Ranked | undefined;
  let visited = 0;
  for (const map of state.names.maps())
    for (const [name, entry] of map) {
      const next = { name, rank: rankOf(entry, order) };
      const isBetter = worst === undefined || byRank(next, worst) < 0;
      if (isBetter && !name.startsWith(LATCH_QUEUE_PREFIX) && isSelected(name) && ranked.push(next) >= 2 * limit) {
        ranked = ranked.sort(byRank).slice(0, limit);
        worst = ranked.at(-1);
      }
      if (++visited % NAMES_PER_STEP === 0) yield;
    }
  // A name that was released and acquired again may have been visited twice.
  return [...new Set(ranked.sort(byRank).map(({ name }) => name))].slice(0, limit);
}
