import { longest, median, type Outcome } from './outcome.ts';

export type Measure = keyof Outcome;

interface Rule {
  readonly title: string;
  /** Combines the values of several seeds. */
  total(values: readonly number[]): number;
  /** The highest value that is not worse than `before`. */
  limit(before: number, isHealthy: boolean): number;
  format(value: number): string;
}

const COUNT: Omit<Rule, 'title'> = {
  total: (values) => values.reduce((sum, value) => sum + value),
  limit: (before) => before,
  format: String,
};
const WAIT: Omit<Rule, 'title'> = {
  total: longest,
  // Beside another fault, chance decides whether a wait includes an election timeout.
  limit: (before, isHealthy) => 2 * before + (isHealthy ? 250 : 1000),
  format: (ms) => (ms / 1000).toFixed(1),
};

/**
 * Each client holds one lock, and takes a free one about every 2 s. A client counts until it is closed, killed or cut
 * off. A wait that has failed or has not ended counts until the end of the run.
 */
export const RULES: Readonly<Record<Measure, Rule>> = {
  locks: { ...COUNT, title: 'lost locks' },
  quorums: { ...COUNT, title: 'lost quorums' },
  pauseMs: { ...WAIT, title: 'pause (s)' },
  firstLockMs: { ...WAIT, title: 'first lock (s)' },
  // Most of this time is the session's TTL, and a run ends before twice that has passed. The time since the holder's
  // last renewal varies by 5 s.
  deadHolderMs: { ...WAIT, title: 'dead holder (s)', limit: (before) => before + 5000 },
  contendedMs: { title: 'contended (ms)', total: median, limit: (before) => 2 * before + 5, format: String },
};
export const MEASURES = Object.keys(RULES) as readonly Measure[];

/** Resolves to the outcome of one version's run with its `nth` seed, counted from 0. */
export type Run = (nth: number) => Promise<Outcome>;

export interface Verdict {
  readonly before: Outcome;
  readonly after: Outcome;
  readonly seeds: number;
  readonly worse: readonly Measure[];
}

async function total(run: Run, first: Outcome, seeds: number): Promise<Outcome> {
  const outcomes = [first];
  for (let nth = 1; nth < seeds; nth++) outcomes.push(await run(nth));
  const totals = { ...first };
  for (const measure of MEASURES) totals[measure] = RULES[measure].total(outcomes.map((outcome) => outcome[measure]));
  return totals;
}

/** Runs one seed in both versions. If either is worse than the other, the totals of `confirmations` seeds decide. */
export async function judge(older: Run, newer: Run, confirmations: number, isHealthy: boolean): Promise<Verdict> {
  const worseIn = (from: Outcome, to: Outcome): Measure[] =>
    MEASURES.filter((measure) => to[measure] > RULES[measure].limit(from[measure], isHealthy));
  const [one, other] = await Promise.all([older(0), newer(0)]);
  const seeds = worseIn(one, other).length + worseIn(other, one).length > 0 ? confirmations : 1;
  const [before, after] = await Promise.all([total(older, one, seeds), total(newer, other, seeds)]);
  return { before, after, seeds, worse: worseIn(before, after) };
}
