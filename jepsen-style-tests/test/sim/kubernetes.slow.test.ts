import { expect, test } from 'vitest';
import { BEGINNINGS, SCENARIOS } from '../../src/sim/kubernetes/scenarios.ts';
import { simulateKubernetes } from '../../src/sim/kubernetes/simulation.ts';
import { expectSameRunTwice } from '../support/sim-claims.ts';

const beginnings = Object.keys(BEGINNINGS);

// Planted bugs show that the checks can fail (`planted/bugs/kubernetes.ts`).
test.for(Object.keys(SCENARIOS).map((name, at) => [name, beginnings[at % beginnings.length] as string] as const))(
  'pods recover without an operator from: %s (bootstrap: %s)',
  { timeout: 240_000 },
  async (faults) => {
    const result = await simulateKubernetes({ seed: 1, faults });
    expect(result.failure?.message).toBeUndefined();
    for (const fault of faults) expect(result.counts[`fault: ${fault}`]).toBe(1);
  },
);

test('the Kubernetes simulation gives the same trace twice for one seed', async () => {
  await expectSameRunTwice(simulateKubernetes, { seed: 2, faults: ['random faults on Kubernetes'] });
}, 240_000);
