/** The indexes between two neighboring entries of a log, which exclude both. */
export type Gap = readonly [before: number, after: number];

/** Older gaps are forgotten. On a file system with unstable inode numbers, every start adds one. */
const GAPS_MAX = 1000;

/**
 * The indexes that a log has skipped when its only voter started from a copy. Another log that has one of them
 * continues the original, and so differs from this one.
 *
 * An only voter that starts from a copied directory cannot know which indexes the original has used since. So it
 * commits and applies its whole log, and then replaces the log by a snapshot of that same state, at the index of the
 * current time in microseconds (`Lifecycle.raiseIndex`). Sessions, locks and records stay, so a false alarm, as on a
 * file system with unstable inode numbers, costs only a snapshot. The directory stays marked as a copy until that
 * snapshot is durable.
 *
 * The snapshot's registry lists the skipped ranges as `gaps`. Raft compares logs only by index and term, and would take
 * a learner's entries in a gap for part of the snapshot. So a node stops if its log and its leader's differ in that
 * way. The last release ignores the list.
 */
export class Gaps {
  /** Ascending. */
  readonly list: readonly Gap[];

  constructor(list: readonly Gap[] = []) {
    this.list = list;
  }

  /** The number of skipped indexes. */
  get size(): number {
    return this.list.reduce((sum, [before, after]) => sum + (after - before - 1), 0);
  }

  includes(index: number): boolean {
    return index < (this.list.findLast(([before]) => before < index)?.[1] ?? 0);
  }

  with(gap: Gap): Gaps {
    return new Gaps([...this.list, gap].slice(-GAPS_MAX));
  }
}
