import { firstUnlessFull } from '@lockd/testkit';
import { expect, test } from 'vitest';
import { CLUSTER_RESTORED, OPERATOR_MISTAKE } from '../../src/sim/service/named-runs.ts';
import { simulateMistakes } from '../../src/sim/service/restores/mistake-simulation.ts';
import { simulateRestores } from '../../src/sim/service/restores/simulation.ts';
import type { SimulationResult } from '../../src/sim/simulation.ts';

const restores = (seed: number): Promise<SimulationResult> =>
  simulateRestores({ seed, world: 'service', faults: [CLUSTER_RESTORED] });

// The bugs that `planted/bugs/recovery.ts` injects on purpose verify that each check of this simulation can fail.
test('simulated restores from backup never lower a fencing token or give a lock two holders, and are reproducible from their seed', async () => {
  const result = await restores(9);
  expect(result.failure).toBeUndefined();
  expect(result.counts[`fault: ${CLUSTER_RESTORED}`]).toBeGreaterThanOrEqual(1);
  expect(result.counts['job done']).toBeGreaterThanOrEqual(1);
  expect(await restores(9)).toEqual(result);
}, 240_000);

test('a simulated operator who chooses among several survivors passes over a longer log, and loses no committed entry', async () => {
  const result = await restores(14);
  expect(result.failure).toBeUndefined();
  expect(result.counts['longer log passed over']).toBeGreaterThanOrEqual(1);
}, 240_000);

test.for(firstUnlessFull([2, 8, 10]))(
  'simulated operator mistakes during disaster recovery cause split brain only in documented cases, and the documented remedies leave one cluster (seed %d)',
  { timeout: 240_000 },
  async (seed) => {
    const result = await simulateMistakes({ seed, world: 'service', faults: [OPERATOR_MISTAKE] });
    expect(result.failure).toBeUndefined();
    expect(result.counts[`fault: ${OPERATOR_MISTAKE}`]).toBe(3);
  },
);
