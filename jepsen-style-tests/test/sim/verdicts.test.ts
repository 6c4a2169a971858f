import { expect, test } from 'vitest';
import type { Verdict } from '../../src/checker/verdict.ts';
import { DECIDED, requirePassed } from '../../src/sim/world/verdicts.ts';

const judging =
  (...outcomes: Verdict['outcome'][]) =>
  () =>
    requirePassed(outcomes.map((outcome) => ({ check: outcome, outcome, summary: '', judged: 1, failures: [] })));

test('a simulated run fails if a checker gives up, but a violation is reported first', () => {
  expect(judging('pass', 'nothing')).not.toThrow();
  expect(judging('pass', 'undecided')).toThrow(expect.objectContaining({ promise: DECIDED }));
  expect(judging('undecided', 'fail')).toThrow(expect.objectContaining({ promise: 'fail' }));
});
