/**
 * Opens and closes the lists of `tick.each`.
 *
 * An early end looks like the real one, so the manual advises pages by primary key. These lists end without an error:
 * a cursor of postgres.js 3.4 whose connection breaks, a MongoDB cursor whose client is closed, and the output of a
 * killed child process. A stream of pg-query-stream, Knex or Kysely can hang instead, if its connection is terminated.
 * A stream that is created before an earlier step has no error listener yet, so its failure can crash the process.
 */

import { hasMethod } from '../../api/options/checks.ts';

export type List = Iterable<unknown> | AsyncIterable<unknown>;
type ListIterator = Iterator<unknown> | AsyncIterator<unknown>;

/** The iterators and streams that have been opened. Read again, they would yield nothing, or only a part. */
const used = new WeakSet<object>();

/**
 * Returns undefined if the list has been opened before, and does not start afresh. A used cursor of postgres.js, or a
 * used iterator behind a new wrapper such as `stream.map(…)`, is not recognized: its step runs nothing, and succeeds.
 */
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
