import type { RequestExtra } from './lock-request.ts';
import type { TableState } from './state.ts';

/**
 * Leaders count time in steps of this length, so that the next leader knows the least age of a lease or a reservation. They count only while there is something
 * to count down. A step is proposed no sooner than STEP_MS after the last one, and only once that one is applied.
 */
export const STEP_MS = 2000;

/**
 * Steps that do not count toward an age: the step in which it begins, and the next one, which may already be proposed.
 */
export const UNCERTAIN_STEPS = 2;

/**
 * Milliseconds left of a lease that a client relies on. The clock of the leader that counted the steps may run fast by a twelfth. So only 6/7 of the counted
 * time is taken off, and the grace of the next leader (`withGrace`) covers the rest.
 */
export function restOfLeaseMs(state: TableState, lengthMs: number, since: number): number {
  return Math.ceil(lengthMs - ((lengthMs - restMs(state, lengthMs, since)) * 6) / 7);
}

/** Milliseconds left of `lengthMs`, counted from the step `since`. Never too few, but it may be some seconds too many. */
export function restMs(state: TableState, lengthMs: number, since: number): number {
  const ageMs = Math.max(0, state.steps - since - UNCERTAIN_STEPS) * STEP_MS;
  return Math.max(0, lengthMs - ageMs);
}

/** Makes leaders count steps until the `minHold` of a re-entry has passed. It has no deadline of its own while its hold lasts. */
export function countInnerMinHold(state: TableState, { innerMinHoldMs, innerStep }: RequestExtra): void {
  if (innerMinHoldMs === 0) return;
  const endStep = innerStep + UNCERTAIN_STEPS + Math.ceil(innerMinHoldMs / STEP_MS);
  state.innerMinHoldEndStep = Math.max(state.innerMinHoldEndStep, endStep);
}
