import { invariant } from './invariant.ts';

declare const brand: unique symbol;
type Branded<Base, Name extends string> = Base & { readonly [brand]: Name };

/** Position in the replicated log. The first entry is 1; 0 means "before the first entry". */
export type LogIndex = Branded<number, 'LogIndex'>;

/** Election term. 0 means "before the first election". */
export type Term = Branded<number, 'Term'>;

/** Name of a member, unique in the cluster. A machine that replaces another one may take over its name. */
export type NodeId = Branded<string, 'NodeId'>;

/** Number of a ReadIndex round, in which a leader confirms reads by heartbeats. Never reused within a process. */
export type ReadRound = Branded<number, 'ReadRound'>;

export const ZERO_INDEX = 0 as LogIndex;
export const ZERO_TERM = 0 as Term;

/**
 * Largest term or index that a message may contain: 2^53 - 2^20. No real cluster reaches it. At 2^53, adding one no
 * longer changes a number, so no later term could follow and no leader could be elected.
 */
export const COUNTER_MAX: number = 9_007_199_253_692_416;

/** Converts a number to a `LogIndex`. Throws `InvariantViolation` unless it is a safe integer, 0 or larger. */
export function logIndex(value: number): LogIndex {
  invariant(Number.isSafeInteger(value) && value >= 0, () => `not a log index: ${value}`);
  return value as LogIndex;
}

/** Converts a number to a `Term`. Throws `InvariantViolation` unless it is a safe integer, 0 or larger. */
export function term(value: number): Term {
  invariant(Number.isSafeInteger(value) && value >= 0, () => `not a term: ${value}`);
  return value as Term;
}

/** Converts a string to a `NodeId`. Throws `InvariantViolation` unless it has 1 to 255 characters. */
export function nodeId(value: string): NodeId {
  invariant(value.length > 0 && value.length <= 255, () => `not a node id: ${JSON.stringify(value)}`);
  return value as NodeId;
}
