import { LIMITS, type SpreadShares, type StalledSpread, type Stalls } from '@lockd/client/protocol';
import type { Departure } from '../diagnostics/left-spreads.ts';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { ListQuery } from './lock-search.ts';

const STALLS_LISTED = 5;
const SPREADS_PER_SLICE = 500;

/** Scans all locks, and yields between batches. */
export function* spreadShares(table: LockTable, query: ListQuery): Generator<void, SpreadShares, void> {
  const { spreads } = yield* table.tallyRoles(selectionOf(query));
  const shares = spreads.get(query.prefix)?.shares.entries().take(LIMITS.maxRowsPerList) ?? [];
  return { shares: Array.from(shares, ([session, share]) => ({ session, ...share })) };
}

interface StallSources {
  readonly table: LockTable;
  readonly leftSpreads: () => ReadonlyMap<string, Departure>;
  readonly isDisconnected: (session: number) => boolean;
}

/** Scans all locks, and yields between batches. */
export function* findStalls(
  { table, leftSpreads, isDisconnected }: StallSources,
  query: ListQuery,
): Generator<void, Stalls, void> {
  const isSelected = selectionOf(query);
  const { spreads, pausedLimiters } = yield* table.tallyRoles(isSelected);
  const departures = leftSpreads();
  const stalled: StalledSpread[] = [];
  let visited = 0;
  for (const name of new Set([...spreads.keys(), ...departures.keys()])) {
    if (++visited % SPREADS_PER_SLICE === 0) yield;
    const { listed: announced, shares = [] } = spreads.get(name) ?? {};
    const departure = announced === undefined ? departures.get(name) : undefined;
    const listed = announced ?? departure?.listed;
    if (listed === undefined || !isSelected(name)) continue;
    let [held, disconnected] = [0, 0];
    for (const [session, { owned }] of shares) {
      held += owned;
      if (isDisconnected(session)) disconnected += owned;
    }
    const unowned = Math.max(0, listed - held);
    if (unowned + disconnected > 0) stalled.push({ name, listed, unowned, disconnected, ...departure });
  }
  return {
    spreads: stalled.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, STALLS_LISTED),
    spreadCount: stalled.length,
    pausedLimiters: [...pausedLimiters].sort().slice(0, STALLS_LISTED),
    pausedLimiterCount: pausedLimiters.size,
  };
}

function selectionOf({ prefix, isVisible }: ListQuery): (name: string) => boolean {
  return (name) => name.startsWith(prefix) && isVisible?.(name) !== false;
}
