import { expect, test } from 'vitest';
import { CLUSTER_RESTORED, OPERATOR_MISTAKE } from '../../src/sim/service/restores/fault.ts';
import { simulateMistakes } from '../../src/sim/service/restores/mistake-simulation.ts';
import { simulateRestores } from '../../src/sim/service/restores/simulation.ts';
import type { SimulationResult } from '../../src/sim/simulation.ts';

const restores = (seed: number): Promise<SimulationResult> =>
  simulateRestores({ seed, world: 'service', faults: [CLUSTER_RESTORED] });

// Planted bugs show that each check can fail (`planted/bugs/recovery.ts`).
test('simulated restores never lower a token or give a lock two holders, and replay with the same result', async () => {
  const result = await restores(9);
  expect(result.failure).toBeUndefined();
  expect(result.counts[`fault: ${CLUSTER_RESTORED}`]).toBeGreaterThanOrEqual(1);
  expect(result.counts['job done']).toBeGreaterThanOrEqual(1);
  expect(await restores(9)).toEqual(result);
}, 240_000);

test.for([2, 8, 10])(
  'operator mistakes give two holders only in the documented cases, and the remedies lead to one cluster (seed %d)',
  { timeout: 240_000 },
  async (seed) => {
    const result = await simulateMistakes({ seed, world: 'service', faults: [OPERATOR_MISTAKE] });
    expect(result.failure).toBeUndefined();
    expect(result.counts[`fault: ${OPERATOR_MISTAKE}`]).toBe(3);
  },
);
