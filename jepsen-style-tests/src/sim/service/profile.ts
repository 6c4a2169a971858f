import { Chance } from '@lockd/raft/testing';
import type { StreamShape } from 'lockd/service';
import type { NoiseSources } from '../world/noise.ts';
import { SMALL_BOUNDS } from './small-bounds.ts';

/** The name of the fault that starts copies of running nodes' data directories (copies.ts). */
export const COPIES = 'copies of running directories';

/** The names of the faults in which one node's writes stall or lag for longer than a session's TTL. */
export const LONG_STALLS = {
  follower: 'follower stalled behind quiet clients',
  lag: 'follower lagging behind quiet clients',
  leader: 'disk of the leader stalled beyond the TTL',
} as const;

/**
 * The name of the fault that a wait triggers. A run that has it also has the workloads of short-calls.ts and
 * overlapping-calls.ts.
 */
export const WAITER_RESET = 'waiter reset around its deadline';

/**
 * The maximum rate at which a time service slews a clock: a twelfth, as in chrony, which most Linux distributions use.
 */
export const CORRECTION_PPM = 83_333;

/** The parameters of the cluster, its clients and their environment, drawn from the seed. */
export interface ServiceProfile {
  readonly nodes: number;
  /** How many nodes are not members at first. */
  readonly spares: number;
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly snapshotMinBytes: number;
  readonly maxBlockBytes: number;
  readonly maxAppendBytes: number;
  readonly syncMinUs: number;
  readonly syncMaxUs: number;
  /** How much clocks may run fast or slow without a time service's correction, in parts per million. */
  readonly driftPpm: number;
  readonly streams: StreamShape;
  readonly faultEveryUs: number;
  readonly ambushPerMille: number;
  readonly faults: ReadonlySet<string>;
  readonly clients: number;
  /** How many lanes (concurrent workload loops) each client runs. */
  readonly lanesPerClient: number;
  readonly ttlMs: number;
  /** Whether clients also run the workload that combines all SDK features. */
  readonly isMixed: boolean;
  /** Whether nodes are upgraded and rolled back during the run. */
  readonly isUpgrade: boolean;
  /** Whether the `COPIES` fault also demotes every voter but the leader. */
  readonly copiesOnlyVoter: boolean;
  /** The names of the node limits, such as queue sizes, that are lowered so that the run reaches them. */
  readonly smallBounds: readonly string[];
}

export function drawServiceProfile(
  seed: number,
  faultNames: readonly string[],
  nodes: number | undefined,
): ServiceProfile {
  const chance = Chance.of(seed, 'service profile');
  const electionTimeoutMs = chance.pick([250, 500, 500]);
  const hasFewFaults = chance.oneIn(12);
  const bounds = chance.split('bounds');
  // Swarm testing: runs that omit some kinds of faults find other bugs than runs with all of them.
  const share = chance.pick([250, 500, 750, 1000]);
  const longStalls: readonly string[] = Object.values(LONG_STALLS);
  return {
    nodes: nodes ?? chance.pick([3, 3, 3, 3, 3, 4, 5, 5, 7]),
    spares: chance.pick([0, 0, 1]),
    electionTimeoutMs,
    heartbeatMs: Math.floor(electionTimeoutMs / 5),
    snapshotMinBytes: chance.pick([4_000, 20_000, 1_000_000]),
    maxBlockBytes: chance.pick([2_000, 1_048_576]),
    maxAppendBytes: chance.pick([2_000, 262_144]),
    syncMinUs: 100,
    syncMaxUs: chance.pick([500, 2_000, 5_000]),
    driftPpm: chance.pick([0, 100, 4_000]),
    streams: {
      minDelayUs: chance.pick([50, 300]),
      maxDelayUs: chance.pick([400, 1_000, 5_000, 20_000]),
      retransmitPerMille: chance.pick([0, 0, 1, 5]),
      extraDelayUs: 0,
    },
    faultEveryUs: hasFewFaults ? 15_000_000 : chance.pick([500_000, 1_000_000, 2_000_000, 4_000_000]),
    ambushPerMille: hasFewFaults ? 0 : chance.pick([0, 30, 100]),
    faults: new Set([
      ...faultNames.filter((name) => ![COPIES, WAITER_RESET, ...longStalls].includes(name) && chance.perMille(share)),
      // These faults are chosen with separate random streams, so that they do not affect the seed's other choices.
      ...(chance.split(COPIES).oneIn(4) ? [COPIES] : []),
      ...(chance.split('long stalls').oneIn(3) ? longStalls : []),
      ...(chance.split(WAITER_RESET).oneIn(5) ? [WAITER_RESET] : []),
    ]),
    clients: chance.between(3, 5),
    lanesPerClient: chance.between(2, 3),
    ttlMs: 4 * electionTimeoutMs * chance.pick([1, 1, 1, 2]),
    isMixed: seed % 8 === 0,
    isUpgrade: chance.oneIn(3),
    copiesOnlyVoter: chance.split('only voter').oneIn(4),
    smallBounds: bounds.oneIn(2) ? [] : bounds.sample(SMALL_BOUNDS, bounds.between(1, 3)),
  };
}

/**
 * The sources of background noise that a run can disable. Each function returns the profile's values without that
 * noise.
 */
export const SERVICE_NOISE: NoiseSources<ServiceProfile> = {
  loss: ({ streams }) => ({ streams: { ...streams, retransmitPerMille: 0 } }),
  delay: ({ streams }) => ({ streams: { ...streams, minDelayUs: 300, maxDelayUs: 300 } }),
  syncs: ({ syncMinUs }) => ({ syncMaxUs: syncMinUs }),
  drift: () => ({ driftPpm: 0 }),
  snapshots: () => ({ snapshotMinBytes: 1_000_000 }),
  spares: () => ({ spares: 0 }),
  lanes: () => ({ lanesPerClient: 1 }),
  mixed: () => ({ isMixed: false }),
  upgrade: () => ({ isUpgrade: false }),
  bounds: () => ({ smallBounds: [] }),
};
