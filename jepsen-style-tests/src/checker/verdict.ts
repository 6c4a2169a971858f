import type { HistoryLine } from '../history/history-line.ts';

/** The result of one check on one history. */
export interface Verdict {
  readonly check: string;
  /**
   * `undecided`: the check reached its search limit. `nothing`: the history has no operations to which the check
   * applies.
   */
  readonly outcome: 'pass' | 'fail' | 'undecided' | 'nothing';
  /** The result in one sentence. */
  readonly summary: string;
  /** How many operations, or pairs of operations, the check examined. */
  readonly judged: number;
  readonly failures: readonly Failure[];
}

/** One violation, with a small part of the history that still shows it. */
export interface Failure {
  readonly key: string;
  /** What is wrong, in one sentence. */
  readonly what: string;
  /** The operations that show the violation, as text: one sentence per operation, in time order. */
  readonly story: readonly string[];
  readonly window: readonly HistoryLine[];
}

/** How many failures of one check are kept. Further ones are only counted. */
export const MAX_FAILURES_KEPT = 20;
