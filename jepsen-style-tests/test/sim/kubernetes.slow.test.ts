import { expect, test } from 'vitest';
import { BEGINNINGS, SCENARIOS } from '../../src/sim/kubernetes/scenarios.ts';
import { simulateKubernetes } from '../../src/sim/kubernetes/simulation.ts';
import { expectSameRunTwice } from '../support/sim-claims.ts';

const beginnings = Object.keys(BEGINNINGS);

// The bugs that `planted/bugs/kubernetes.ts` injects on purpose verify that this simulation's checks can fail.
test.for(Object.keys(SCENARIOS).map((name, at) => [name, beginnings[at % beginnings.length] as string] as const))(
  'simulated Kubernetes pods recover without manual action from the fault "%s" after the bootstrap scenario "%s"',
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
