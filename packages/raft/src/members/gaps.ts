/** The indexes between two neighboring entries of a log, which exclude both. */
export type Gap = readonly [before: number, after: number];

/** Older gaps are forgotten. On a file system with unstable inode numbers, every start adds one. */
const GAPS_MAX = 1000;

/**
 * The indexes that a log has skipped when its only voter started from a copy. Another log that has one of them
 * continues the original, and so differs from this one.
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
