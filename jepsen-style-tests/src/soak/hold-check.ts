import { Findings } from '../checker/findings.ts';
import { checkLinearizability } from '../checker/linearizability.ts';
import { checkTokens } from '../checker/tokens.ts';
import type { Verdict } from '../checker/verdict.ts';
import type { HistoryLine } from '../history/history-line.ts';
import { nameOf, type Stamped } from './journal.ts';

const WINDOW_HOLDS = 400;
/** The holds that two consecutive windows share. */
const OVERLAP_HOLDS = 100;

type Enter = Extract<Stamped, { type: 'enter' }> & { readonly lastHeldNs?: number };

/**
 * Turns holds into a history, and checks it in overlapping windows for each name. A hold lasts for as long as the
 * application saw `held`. The history has no refusals and no reads, so any subset of its holds must be valid too.
 */
export class HoldCheck {
  readonly #checks: readonly (readonly [string, (lines: readonly HistoryLine[]) => Verdict, Findings])[];
  readonly #undecided = new Map<string, Verdict>();
  readonly #open = new Map<string, Enter>();
  readonly #windows = new Map<string, (readonly HistoryLine[])[]>();
  readonly #onHold: (lines: readonly HistoryLine[]) => void;

  constructor(originNs: number, onHold: (lines: readonly HistoryLine[]) => void) {
    this.#onHold = onHold;
    this.#checks = [
      ['linearizability', (lines) => checkLinearizability(lines, { originNs }), new Findings([], originNs)],
      ['token monotonicity', checkTokens, new Findings([], originNs)],
    ];
  }

  add(entry: Stamped): void {
    if (entry.type === 'leave') this.#end(this.#open.get(entry.owner) as Enter, entry);
    if (entry.type === 'held')
      this.#open.set(entry.owner, { ...(this.#open.get(entry.owner) as Enter), lastHeldNs: entry.heldNs });
    if (entry.type !== 'enter') return;
    // A process with a successor has died with its locks.
    for (const open of this.#open.values())
      if (open.by !== entry.by && nameOf(open.by) === nameOf(entry.by)) this.#end(open);
    this.#open.set(entry.owner, entry);
  }

  finish(): readonly Verdict[] {
    for (const open of this.#open.values()) this.#end(open);
    for (const window of this.#windows.values()) this.#check(window.flat());
    return this.#checks.map(([name, , findings]) => {
      const verdict = findings.verdict(name, 'grants of contended locks');
      return verdict.outcome === 'fail' ? verdict : (this.#undecided.get(name) ?? verdict);
    });
  }

  #end(enter: Enter, leave?: Extract<Stamped, { type: 'leave' }>): void {
    const { by, owner, name, token, limit, askedNs, heldNs, lastHeldNs = heldNs } = enter;
    this.#open.delete(owner);
    const mode = limit === undefined ? {} : ({ mode: 'permit', limit } as const);
    const line = { client: nameOf(by), key: name, owner, token, holder: null, result: 'ok', ...mode } as const;
    const call = leave?.heldNs ?? lastHeldNs;
    const lines: HistoryLine[] = [{ ...line, op: 'acquire', call: askedNs, return: heldNs }];
    if (leave?.isLost === false) lines.push({ ...line, op: 'release', call, return: leave.atNs });
    const loss = leave?.isLost === true && { told: leave.atNs, stalled: true };
    lines.push({ ...line, op: 'expire', call, return: null, result: 'unknown', lastHeld: call, ...loss });
    this.#onHold(lines);
    for (const [, , findings] of this.#checks) findings.judged++;

    const window = this.#windows.getOrInsert(name, []);
    if (window.push(lines) < WINDOW_HOLDS) return;
    this.#check(window.flat());
    window.splice(0, WINDOW_HOLDS - OVERLAP_HOLDS);
  }

  #check(lines: readonly HistoryLine[]): void {
    for (const [name, check, findings] of this.#checks) {
      const verdict = check(lines);
      if (verdict.outcome === 'undecided') this.#undecided.set(name, verdict);
      for (const { key, what, window } of verdict.failures) findings.add(key, what, window);
    }
  }
}
