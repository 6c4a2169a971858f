import { GATEWAY_LIMITS } from 'lockd/service';

/** Low values for limits of a node that a few clients would otherwise never reach. Some runs use them. */
const SMALL = {
  maxMessagesPerFrame: 2,
  maxRequestsPerConnection: 3,
  maxRowsPerTurn: 1,
  maxUncommittedEntries: 20,
  maxBatchBytes: 200,
  maxWaitingBytes: 2000,
  maxWaitingReads: 3,
  maxEarlyRenewals: 1,
} satisfies Partial<Record<keyof typeof GATEWAY_LIMITS, number>>;

/** Low values for bounds of the Raft driver, which takes them as options. */
const SMALL_IN_RAFT = { maxInflightMessages: 1, maxInflightBytes: 300 };

export const SMALL_BOUNDS: readonly string[] = [...Object.keys(SMALL), ...Object.keys(SMALL_IN_RAFT)];

/**
 * Lowers the named limits for all nodes in this process. Returns a function that restores them. The limits are global,
 * so only one simulation may run at a time.
 */
export function lowerBounds(names: readonly string[]): () => void {
  const usual = { ...GATEWAY_LIMITS };
  Object.assign(GATEWAY_LIMITS, chosen(SMALL, names));
  return () => Object.assign(GATEWAY_LIMITS, usual);
}

/** The lowered bounds as options of the Raft driver. */
export function smallRaftBounds(names: readonly string[]): Partial<typeof SMALL_IN_RAFT> {
  return chosen(SMALL_IN_RAFT, names);
}

function chosen<Bounds extends object>(bounds: Bounds, names: readonly string[]): Partial<Bounds> {
  return Object.fromEntries(Object.entries(bounds).filter(([name]) => names.includes(name))) as Partial<Bounds>;
}
