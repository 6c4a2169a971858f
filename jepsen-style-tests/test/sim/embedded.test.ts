import { expect, test } from 'vitest';
import { simulateEmbedded } from '../../src/sim/embedded/simulation.ts';
import { expectSameRunTwice } from '../support/sim-claims.ts';

test('a simulated rolling deploy and full restart of embedded instances passes, with the same trace on two runs', {
  tags: 'thorough',
}, async () => {
  const faults = ['two concurrent inits', 'rolling deploy without surge', 'SIGTERM to all, disks kept'];
  await expectSameRunTwice(simulateEmbedded, { seed: 2, faults });
});

test.for(['boot before DNS', 'the only voter is restored', 'a machine with two processes leaves'])(
  'simulated embedded instances pass the scenario "%s"',
  async (scenario) => {
    const { failure } = await simulateEmbedded({ seed: 5, faults: ['two concurrent inits', scenario] });
    expect(failure?.message).toBeUndefined();
  },
);
