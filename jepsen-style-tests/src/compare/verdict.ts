/** What one run has cost, or several together. */
export interface Outcome {
  /** Held locks that were lost. */
  readonly locks: number;
  /** Runs in which grants did not resume after the faults. */
  readonly quorums: number;
  /** The longest that a client waited for a free lock. */
  readonly pauseMs: number;
}

export type Measure = keyof Outcome;

/** Resolves to the outcome of one version's run with its `nth` seed, counted from 0. */
export type Run = (nth: number) => Promise<Outcome>;

export interface Verdict {
  readonly before: Outcome;
  readonly after: Outcome;
  readonly seeds: number;
  readonly worse: readonly Measure[];
}

function worseIn(before: Outcome, after: Outcome): Measure[] {
  const limits = { ...before, pauseMs: 2 * before.pauseMs + 1000 };
  return (['locks', 'quorums', 'pauseMs'] as const).filter((measure) => after[measure] > limits[measure]);
}

async function total(run: Run, first: Outcome, seeds: number): Promise<Outcome> {
  let { locks, quorums, pauseMs } = first;
  for (let nth = 1; nth < seeds; nth++) {
    const outcome = await run(nth);
    locks += outcome.locks;
    quorums += outcome.quorums;
    pauseMs = Math.max(pauseMs, outcome.pauseMs);
  }
  return { locks, quorums, pauseMs };
}

/** Runs one seed in both versions. If either is worse than the other, the totals of `confirmations` seeds decide. */
export async function judge(older: Run, newer: Run, confirmations: number): Promise<Verdict> {
  const [one, other] = await Promise.all([older(0), newer(0)]);
  const seeds = worseIn(one, other).length + worseIn(other, one).length > 0 ? confirmations : 1;
  const [before, after] = await Promise.all([total(older, one, seeds), total(newer, other, seeds)]);
  return { before, after, seeds, worse: worseIn(before, after) };
}
