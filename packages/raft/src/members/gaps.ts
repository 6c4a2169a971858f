/** The indexes between two neighboring entries of a log, which exclude both. */
export type Gap = readonly [before: number, after: number];

/** Older gaps are forgotten. Every start of an only member adds one. */
const GAPS_MAX = 1000;

/**
 * The indexes that a log has skipped at a start. Another log, or a client, that has one of them knows a state that this
 * log lacks.
 *
 * An only voter that starts from a copied directory cannot know which indexes the original has used since, and an only
 * member cannot know whether its disk was rolled back. So it commits and applies its whole log, and then replaces the
 * log by a snapshot of that same state, at a later index (`Lifecycle.raiseIndex`). The state machine keeps its state.
 *
 * The snapshot's registry lists the skipped ranges as `gaps`. Raft compares logs only by index and term, and would take
 * a learner's entries in a gap for part of the snapshot. So a node stops if its log and its leader's differ so.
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
    // Every new client asks for 0, which would otherwise visit the whole list.
    return index > 0 && index < (this.list.findLast(([before]) => before < index)?.[1] ?? 0);
  }

  with(gap: Gap): Gaps {
    return new Gaps([...this.list, gap].slice(-GAPS_MAX));
  }
}
