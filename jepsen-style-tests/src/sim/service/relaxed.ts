import type { HistoryLine } from '../../history/history-line.ts';

/** Tolerance for the rounding of two clocks, each in whole milliseconds. */
const ROUNDING_NS = 3e6;

/**
 * Adjusts a history line for clock drift, because the checkers use true simulated time. A node's clock may run fast, so
 * the periods in the line are shortened accordingly. `longestNs` is the longest lease or TTL in the run.
 */
export function relaxed(line: HistoryLine, driftPpm: number, longestNs: number): HistoryLine {
  const shorter = (ns: number): number => Math.max(0, ns - ROUNDING_NS - (ns * driftPpm) / 1_000_000);
  return {
    ...line,
    ...(line.op === 'expire' ? { call: line.call - (longestNs - shorter(longestNs)) } : {}),
    ...(line.minHold === undefined ? {} : { minHold: shorter(line.minHold) }),
    ...(line.lockDelay === undefined ? {} : { lockDelay: shorter(line.lockDelay) }),
  };
}
