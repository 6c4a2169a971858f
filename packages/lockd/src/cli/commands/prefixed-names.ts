/** A client's errors name a lock without the client's `prefix`. This finds the full names that the user may mean. */

import { printable } from '@lockd/client/portable';
import {
  canonicalName,
  LIMITS,
  type LockSearchResult,
  type NameInfo,
  type NodeStatus,
  originalName,
  type SchedulePage,
  type TopReport,
} from '@lockd/client/protocol';
import { type Query, queryFor } from '../client/query.ts';
import { CommandFailure } from '../common/exit-codes.ts';
import type { Settings } from '../common/settings.ts';

const NAMES_SHOWN = 5;
/** Each page scans the whole lock table. */
const MAX_PAGES = 5;

/**
 * Returns visible names that end with `name`, and are in use, recently used or scheduled. Without any, and with
 * `isDenied`, it returns the name under the credential's prefixes. A search that fails finds nothing.
 */
export async function prefixedNames(name: string, settings: Settings, isDenied = false): Promise<string[]> {
  const suffix = canonicalName(name);
  const found = new Set<string>();
  try {
    const query = await queryFor(settings, { onNote: () => {} });
    for await (const rows of candidates(query, suffix))
      for (const row of rows) if (row.name !== suffix && row.name.endsWith(suffix)) found.add(row.name);
    if (found.size === 0 && isDenied) {
      const { credential } = await query<NodeStatus>((id) => ['status', id]);
      for (const prefix of credential?.prefixes ?? []) found.add(prefix + suffix);
    }
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
  }
  // A prefix usually ends with a separator, so `billing/report` is likelier than `misreport`.
  const separated = [...found].filter((each) => /[^\p{L}\p{N}]$/u.test(each.slice(0, -suffix.length)));
  return (separated.length > 0 ? separated : [...found]).map(originalName).sort();
}

async function* candidates(query: Query, contains: string): AsyncGenerator<readonly { readonly name: string }[]> {
  const search = { contains, order: 'name' } as const;
  let locks: readonly NameInfo[] = [];
  for (let page = 0; page < MAX_PAGES; page++) {
    const after = locks.at(-1)?.name ?? null;
    ({ locks } = await query<LockSearchResult>((id) => ['list', id, '', LIMITS.maxRowsPerList, after, search]));
    yield locks;
    if (locks.length < LIMITS.maxRowsPerList) break;
  }
  const limit = LIMITS.maxRowsPerReport;
  yield (await query<SchedulePage>((id) => ['list', id, '', 0, null, null, { ...search, limit }])).schedules;
  yield (await query<TopReport>((id) => ['top', id, '', 'wait', limit])).names;
}

export function suggestionOf(names: readonly string[]): string {
  const shown = names.slice(0, NAMES_SHOWN).map((name) => printable(name, 'name'));
  const more = names.length > NAMES_SHOWN ? ['another name that ends like these'] : [];
  return `Did you mean ${[...shown, ...more].join(' or ')}? A client's errors name a lock without its prefix.`;
}
