import type { HistoryLine } from '../history/history-line.ts';
import { failure, originOf } from './describe.ts';
import { type Failure, MAX_FAILURES_KEPT, type Verdict } from './verdict.ts';

/** Collects the violations that one check finds in a history, and produces its verdict. */
export class Findings {
  /** How many operations or pairs were checked. */
  judged = 0;
  readonly #originNs: number;
  readonly #failures: Failure[] = [];

  constructor(lines: readonly HistoryLine[]) {
    this.#originNs = originOf(lines);
  }

  /** Adds a violation. `window` has the lines that show it. */
  add(key: string, what: string, window: readonly HistoryLine[]): void {
    this.#failures.push(failure(key, what, window, this.#originNs));
  }

  /** `unit` names what was checked, in the plural. */
  verdict(check: string, unit: string): Verdict {
    const { judged } = this;
    const [first] = this.#failures;
    if (first !== undefined) {
      const total = this.#failures.length;
      const summary = `${total} violation${total === 1 ? '' : 's'}; the first: ${first.what}`;
      return { check, outcome: 'fail', summary, judged, failures: this.#failures.slice(0, MAX_FAILURES_KEPT) };
    }
    if (judged === 0) return { check, outcome: 'nothing', summary: `no ${unit} to judge`, judged, failures: [] };
    const summary = `${judged.toLocaleString('en-US')} ${unit}, no violation`;
    return { check, outcome: 'pass', summary, judged, failures: [] };
  }
}
