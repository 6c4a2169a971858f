/** Opens and closes the lists of `tick.each`. */

import { hasMethod } from '../../api/options/checks.ts';

export type List = Iterable<unknown> | AsyncIterable<unknown>;
type ListIterator = Iterator<unknown> | AsyncIterator<unknown>;

/** The iterators and streams that have been opened. Read again, they would yield nothing, or only a part. */
const used = new WeakSet<object>();

/** Returns undefined if the list has been opened before, and does not start afresh. */
export function openList(list: List): ListIterator | undefined {
  if (used.has(list)) return undefined;
  const iterator = Symbol.asyncIterator in list ? list[Symbol.asyncIterator]() : list[Symbol.iterator]();
  if (used.has(iterator)) return undefined;
  used.add(iterator);
  // A cursor or a stream has its own position, from which each new iterator continues.
  if (hasMethod(list, 'next') || hasMethod(list, 'getReader') || isNodeStream(list)) used.add(list);
  return iterator;
}

/** Closes a list that has not been read to its end. */
export async function closeList(list: List, iterator: ListIterator): Promise<void> {
  await iterator.return?.();
  // The iterator of a Node.js stream destroys it only if it has been started.
  if (isNodeStream(list) && hasMethod(list, 'destroy')) list.destroy();
}

/** Reusable lists can have one of these methods: a Mongoose query has `read`, and a collection of Effect has `pipe`. */
function isNodeStream(list: List): boolean {
  return hasMethod(list, 'read') && hasMethod(list, 'pipe');
}
