import type { Verdict } from '../../checker/verdict.ts';
import { Violation } from './violation.ts';

/** The promise that a run breaks if a checker gives up at its search limit. It shows no bug, but may hide one. */
export const DECIDED = 'every check is decided';

/** Throws a `Violation` that is named after the first failed check, or else one for an undecided check. */
export function requirePassed(verdicts: readonly Verdict[]): void {
  const failed = verdicts.find(({ outcome }) => outcome === 'fail');
  if (failed !== undefined)
    throw new Violation(failed.check, [failed.summary, ...(failed.failures[0]?.story ?? [])].join('\n'));
  const undecided = verdicts.find(({ outcome }) => outcome === 'undecided');
  if (undecided !== undefined) throw new Violation(DECIDED, `${undecided.check}: ${undecided.summary}`);
}
