import type { LockSearch, LockSearchResult, NameInfo } from '@lockd/client/protocol';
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

/** Computes the response to a `list` request. It scans all locks, and yields between batches. */
export function* searchLocks(
  table: LockTable,
  { prefix, limit, after, wallMs, isVisible }: ListQuery,
  search: LockSearch | undefined,
): Generator<void, NameInfo[] | LockSearchResult, void> {
  if (search === undefined) return yield* table.list(prefix, limit, after, wallMs, isVisible);
  const text = search.contains.toLowerCase();
  const isSelected = (name: string): boolean =>
    name.startsWith(prefix) && (text === '' || name.toLowerCase().includes(text)) && isVisible?.(name) !== false;
  if (search.order === 'name') return { locks: yield* table.list(prefix, limit, after, wallMs, isSelected) };
  const ranked = yield* table.rankNames(search.order, limit, isSelected);
  const places = new Map(ranked.map((name, place) => [name, place]));
  const locks = yield* table.list(prefix, limit, undefined, wallMs, (name) => places.has(name));
  return { locks: locks.sort((a, b) => (places.get(a.name) ?? 0) - (places.get(b.name) ?? 0)) };
}
