import { test } from 'vitest';
import { simulateEmbedded } from '../../src/sim/embedded/simulation.ts';
import { expectSameRunTwice } from '../support/sim-claims.ts';

test('embedded instances survive a rolling deploy and a restart of all: twice the same, event by event', async () => {
  const faults = ['two concurrent inits', 'rolling deploy without surge', 'SIGTERM to all, disks kept'];
  await expectSameRunTwice(simulateEmbedded, { seed: 2, faults });
}, 240_000);
