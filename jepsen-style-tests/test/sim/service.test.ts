import { expect, test } from 'vitest';
import { simulateService } from '../../src/sim/service/simulation.ts';
import { expectFreshSeedsClean, expectSameRunTwice } from '../support/sim-claims.ts';

test('the simulation of the whole lock service gives the same trace twice for one seed', async () => {
  await expectSameRunTwice(simulateService, { seed: 3, limits: { untilMs: 10_000 } });
}, 240_000);

// Clients run the mixed workload in seeds that are multiples of 8.
test('a simulated minute of the mixed workload passes all checks, with at least 200 operations (guarantees 4, 5, 6 and 7)', async () => {
  const { failure, counts, simulatedMs } = await simulateService({ seed: 8 });
  expect(failure).toBeUndefined();
  expect(simulatedMs).toBeGreaterThanOrEqual(60_000);
  expect(counts['client operations']).toBeGreaterThanOrEqual(200);
}, 240_000);

test('the simulation of the whole lock service violates no guarantee with a randomly chosen seed', async () => {
  await expectFreshSeedsClean(simulateService, 'service', 1);
}, 240_000);
