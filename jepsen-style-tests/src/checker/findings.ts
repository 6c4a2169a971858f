import type { HistoryLine } from '../history/history-line.ts';
import { failure, originOf } from './describe.ts';
import { type Failure, MAX_FAILURES_KEPT, type Verdict } from './verdict.ts';

/** Collects the violations that one check finds in a history, and produces its verdict. */
export class Findings {
  /** How many operations, or pairs of operations, this check has examined. */
  judged = 0;
  readonly #originNs: number;
  readonly #failures: Failure[] = [];
  #total = 0;

  constructor(lines: readonly HistoryLine[], originNs: number = originOf(lines)) {
    this.#originNs = originNs;
  }

  /** Records a violation on the lock `key`. `window` has the history lines that show the violation. */
  add(key: string, what: string, window: readonly HistoryLine[]): void {
    if (++this.#total <= MAX_FAILURES_KEPT) this.#failures.push(failure(key, what, window, this.#originNs));
  }

  /** Returns the check's result. `unit` is the plural noun for the checked items in the summary, such as "requests". */
  verdict(check: string, unit: string): Verdict {
    const { judged } = this;
    const [first] = this.#failures;
    if (first !== undefined) {
      const total = this.#total;
      const summary = `${total} violation${total === 1 ? '' : 's'}; the first: ${first.what}`;
      return { check, outcome: 'fail', summary, judged, failures: this.#failures };
    }
    if (judged === 0) return { check, outcome: 'nothing', summary: `no ${unit} to judge`, judged, failures: [] };
    const summary = `${judged.toLocaleString('en-US')} ${unit}, no violation`;
    return { check, outcome: 'pass', summary, judged, failures: [] };
  }
}
