/** Validates a list of IDs, and gives it the form in which members compare it. */

import type { Names } from '../../api/names.ts';
import { shown } from '../../api/options/checks.ts';
import { invalid, LockdError } from '../../errors/errors.ts';
import { itemNameOf } from '../../protocol/index.ts';
import type { SpreadId } from './spread-options.ts';

const MAX_ITEMS = 10_000;

export interface Items<Id> {
  /** By the name of the item's lock, in the order of these names. */
  readonly ids: ReadonlyMap<string, Id>;
  readonly digest: string;
  /** The error for the first ID that was left out. */
  readonly problem: LockdError | undefined;
}

/** Throws LOCKD_INVALID if `list` is no list, or too long. */
export function itemsOf<Id extends SpreadId>(spread: string, list: unknown, names: Names): Items<Id> {
  if (typeof list !== 'object' || list === null || !(Symbol.iterator in list))
    throw invalid(`\`items\` must be a list of IDs, or a function that returns one, not ${faultOf(list)}`);
  const ids = new Map<string, Id>();
  let problem: LockdError | undefined;
  for (const id of list as Iterable<Id>) {
    try {
      const name = itemNameOf(spread, textOf(id));
      names.wire(name);
      if (!ids.has(name)) ids.set(name, id);
    } catch (error) {
      if (!(error instanceof LockdError)) throw error;
      problem ??= error;
    }
    if (ids.size > MAX_ITEMS)
      throw invalid(`\`spread\` takes up to ${MAX_ITEMS} items: spread groups of them, such as \`id % 1000\``);
  }
  const sorted = new Map([...ids].sort(([a], [b]) => (a < b ? -1 : 1)));
  return { ids: sorted, digest: digestOf(sorted.keys()), problem };
}

export function isSameList({ ids }: Items<unknown>, other: Items<unknown>): boolean {
  return ids.size === other.ids.size && [...ids.keys()].every((name) => other.ids.has(name));
}

function faultOf(list: unknown): string {
  if (typeof list !== 'object' || list === null) return shown(list);
  if ('then' in list) return 'a promise: pass the function that returns it';
  return Symbol.asyncIterator in list
    ? 'an async iterable: read it with Array.fromAsync'
    : 'an object: take the IDs from it, as with `result.rows.map((row) => row.id)`';
}

function textOf(id: unknown): string {
  if ((typeof id === 'string' && id !== '') || typeof id === 'bigint' || Number.isSafeInteger(id)) return String(id);
  const fault =
    typeof id === 'object' && id !== null ? 'an object: list the IDs, as with `rows.map((row) => row.id)`' : shown(id);
  throw invalid(`an ID in \`items\` must be a non-empty string or a safe integer, not ${fault}`);
}

/** FNV-1a. After a collision, a member only reads a changed list later. */
function digestOf(names: Iterable<string>): string {
  let hash = 0x811c9dc5;
  // The position after the end reads as NaN, which separates the names.
  for (const name of names)
    for (let at = 0; at <= name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return (hash >>> 0).toString(36);
}
