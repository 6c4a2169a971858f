import type { HistoryLine } from '../history/history-line.ts';
import { checkAtMostOnce } from './at-most-once.ts';
import { checkFifo } from './fifo.ts';
import { checkLeaseBounds } from './lease-bounds.ts';
import { checkLinearizability, type LinearizabilityOptions } from './linearizability.ts';
import { checkReservations } from './reservations.ts';
import { checkTokens } from './tokens.ts';
import { checkToldBeforeLost } from './told-before-lost.ts';
import type { Verdict } from './verdict.ts';

export interface CheckOptions extends LinearizabilityOptions {
  /** How long the cancellation of a lock request may take to reach the cluster. @default 60 s */
  readonly settleNs?: number;
}

/** Runs all checks on a history. Returns the verdicts, most important first. */
export function checkHistory(lines: readonly HistoryLine[], options: CheckOptions = {}): readonly Verdict[] {
  return [
    checkLinearizability(lines, options),
    checkTokens(lines, options),
    checkAtMostOnce(lines, options),
    checkFifo(lines, options),
    checkLeaseBounds(lines, options),
    checkToldBeforeLost(lines, options),
    checkReservations(lines, options),
  ];
}
