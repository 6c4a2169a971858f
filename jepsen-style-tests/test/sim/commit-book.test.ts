import type { EntryRun } from '@lockd/raft';
import { expect, test } from 'vitest';
import { CommitBook, type SurvivingLog } from '../../src/sim/service/restores/commit-book.ts';

/** A log that begins at index 1, with entries of these terms. */
function logOf(machine: string, ...terms: number[]): SurvivingLog {
  const runs = terms.map((term, at) => ({ firstIndex: at + 1, lastIndex: at + 1, term }) as EntryRun);
  return { machine, snapshot: undefined, runs };
}

/** Each entry is its term, and the term in which it was committed. */
function bookOf(...entries: [number, number][]): CommitBook {
  const book = new CommitBook();
  for (const [at, [term, committedIn]] of entries.entries()) book.applied(at + 1, term, () => committedIn);
  return book;
}

test('the check of a recovery fails if a longer log of an earlier term is chosen', () => {
  const book = bookOf([1, 1], [2, 2]);
  const [stale, newest] = [logOf('n1', 1, 1, 1), logOf('n2', 1, 2)];
  expect(() => book.checkChoice(newest, [stale, newest])).not.toThrow();
  expect(() => book.checkChoice(stale, [stale, newest])).toThrow('lacks the committed entry 2 on the disk of n2');
});

test('the check of a recovery allows the loss of an entry only if no survivor has reached the term of its commit', () => {
  const book = bookOf([1, 1], [2, 4], [4, 4]);
  const logs = [logOf('n1', 1, 3), logOf('n2', 1, 2)] as const;
  expect(() => book.checkChoice(logs[0], logs)).not.toThrow();
  expect(() => book.checkChoice(logs[0], [...logs, logOf('n3', 1, 2, 4)])).toThrow('lacks the committed entry 2');
});
