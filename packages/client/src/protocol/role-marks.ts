/** How the locks of elections and of `spread` are marked, so that tools can tell them from other locks. */

import { LIMITER_METADATA, ROLE_METADATA } from './stored-names.ts';

const MARKS: readonly string[] = [...Object.values(ROLE_METADATA), ...Object.values(LIMITER_METADATA)];

/** Returns the labels that mean something to people. */
export function withoutMarks(metadata: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(metadata).filter(([key]) => !MARKS.includes(key)));
}

/** What a member has announced of its list of items. */
export interface ListSummary {
  readonly count: number;
  /** Equal for equal lists. Undefined if the member has seen that another one has read a different list since. */
  readonly digest: string | undefined;
}

export function memberMark({ count, digest }: ListSummary): string {
  return digest === undefined ? `${count}` : `${count}/${digest}`;
}

/** The inverse of `memberMark`. */
export function summaryOfMark(mark: string | undefined): ListSummary | undefined {
  const [, count, digest] = /^(\d+)(?:\/(\w+))?/.exec(mark ?? '') ?? [];
  return count === undefined ? undefined : { count: Number(count), digest };
}

/** Returns the length of the list that a member has announced last. `marks` are those of the holders, in their order. */
export function listedCountOf(marks: readonly (string | undefined)[]): number | undefined {
  const lists = marks.flatMap((mark) => summaryOfMark(mark) ?? []);
  return (lists.findLast(({ digest }) => digest !== undefined) ?? lists.at(-1))?.count;
}

/** Counts the segments of the ID. Unlike its length, that number stays the same when a name is escaped. */
export function itemMark(id: string): string {
  return `${id.split('/').length}`;
}

/** The inverse of `itemNameOf`. */
export function itemOfMark(
  name: string,
  mark: string | undefined,
): { readonly spread: string; readonly id: string } | undefined {
  const [segments, count] = [name.split('/'), Number(mark)];
  if (!Number.isInteger(count) || count < 1 || count >= segments.length) return undefined;
  return { spread: segments.slice(0, -count).join('/'), id: segments.slice(-count).join('/') };
}
