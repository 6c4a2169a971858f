import type { RequestExtra } from './lock-request.ts';
import type { TableState } from './state.ts';

/**
 * Leaders record elapsed time in the log in steps of this length, so that the next leader knows the minimum age of each
 * lease and reservation. They do so only while such a deadline is running. A step is proposed at least STEP_MS after
 * the previous step, and only once that step is applied.
 */
export const STEP_MS = 2000;

/**
 * Number of time steps that do not count toward a deadline's age: the step in which the deadline begins, and the next
 * step, which may already be proposed.
 */
export const UNCERTAIN_STEPS = 2;

/**
 * Returns the remaining milliseconds of a lease that a client relies on. The leader that recorded the elapsed time may
 * have had a clock that ran a twelfth too fast. So only 6/7 of the recorded time is deducted from the lease, and the
 * next leader's grace period (`withGrace`) covers the remaining drift.
 */
export function restWithinGraceMs(state: TableState, lengthMs: number, since: number): number {
  return Math.max(0, Math.ceil(lengthMs - (ageMs(state, since) * 6) / 7));
}

/**
 * Like `restWithinGraceMs`, but deducts no time beyond the nominal length, so a seventh of the lease always remains.
 * Commands must use this one, because its results are part of the replicated state.
 */
export function restOfLeaseMs(state: TableState, lengthMs: number, since: number): number {
  return Math.ceil(lengthMs - ((lengthMs - restMs(state, lengthMs, since)) * 6) / 7);
}

/**
 * Returns the remaining milliseconds of a period of `lengthMs` that began when the log's elapsed-time counter
 * (`state.steps`) was `since`. The result is never too small, but may be some seconds too large.
 */
export function restMs(state: TableState, lengthMs: number, since: number): number {
  return Math.max(0, lengthMs - ageMs(state, since));
}

function ageMs(state: TableState, since: number): number {
  return Math.max(0, state.steps - since - UNCERTAIN_STEPS) * STEP_MS;
}

/**
 * Makes leaders record time steps until the `minHold` of a re-entry has passed. That `minHold` has no deadline of its
 * own while the lock is held.
 */
export function countInnerMinHold(state: TableState, { innerMinHoldMs, innerStep }: RequestExtra): void {
  if (innerMinHoldMs === 0) return;
  const endStep = innerStep + UNCERTAIN_STEPS + Math.ceil(innerMinHoldMs / STEP_MS);
  state.innerMinHoldEndStep = Math.max(state.innerMinHoldEndStep, endStep);
}
