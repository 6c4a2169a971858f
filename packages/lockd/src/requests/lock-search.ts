import type { LockOrder, LockSearch, LockSearchResult, NameInfo } from '@lockd/client/protocol';
import type { LockTable } from '../lock-table/lock-table.ts';
import type { NameFilter } from '../security/credential.ts';

/** The fields of a `list` request, with names converted by `storedName`. */
export interface ListQuery {
  readonly prefix: string;
  readonly limit: number;
  readonly after: string | undefined;
  readonly wallMs: number;
  readonly isVisible: NameFilter | undefined;
}

/** Computes the response to a `list` request with a `search`. It scans all locks, and yields between batches. */
export function* searchLocks(
  table: LockTable,
  query: ListQuery,
  search: LockSearch,
  isDisconnected: (session: number) => boolean,
): Generator<void, LockSearchResult, void> {
  const session = search.session ?? undefined;
  const held = session === undefined ? undefined : yield* table.namesHeldBy(session);
  const text = search.contains.toLowerCase();
  const isSelected = (name: string): boolean =>
    name.startsWith(query.prefix) &&
    held?.has(name) !== false &&
    (text === '' || name.toLowerCase().includes(text)) &&
    query.isVisible?.(name) !== false;
  const locks = (yield* listInOrder(table, query, search.order, isSelected)).map((info) => {
    const [first, ...others] = info.holders;
    const isMarked = first !== undefined && isDisconnected(first.session);
    return isMarked ? { ...info, holders: [{ ...first, isDisconnected: true as const }, ...others] } : info;
  });
  return { locks, ...(session !== undefined && { session }) };
}

function* listInOrder(
  table: LockTable,
  { prefix, limit, after, wallMs }: ListQuery,
  order: LockOrder,
  isSelected: (name: string) => boolean,
): Generator<void, NameInfo[], void> {
  if (order === 'name') return yield* table.list(prefix, limit, after, wallMs, isSelected);
  const ranked = yield* table.rankNames(order, limit, isSelected);
  const places = new Map(ranked.map((name, place) => [name, place]));
  const locks = yield* table.list(prefix, limit, undefined, wallMs, (name) => places.has(name));
  return locks.sort((a, b) => (places.get(a.name) ?? 0) - (places.get(b.name) ?? 0));
}
