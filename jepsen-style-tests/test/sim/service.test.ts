import { expect, test } from 'vitest';
import { simulateService } from '../../src/sim/service/simulation.ts';
import { expectFreshSeedsClean, expectSameRunTwice } from '../support/sim-claims.ts';

test('the same seed gives the same run of the whole service, event by event', async () => {
  await expectSameRunTwice(simulateService, { seed: 3, limits: { untilMs: 10_000 } });
}, 240_000);

// Clients run the mixed lane in seeds that are multiples of 8.
test('a run in which clients use everything together is clean, and enough happens in it', async () => {
  const { failure, counts, simulatedMs } = await simulateService({ seed: 8 });
  expect(failure).toBeUndefined();
  expect(simulatedMs).toBeGreaterThanOrEqual(60_000);
  expect(counts['client operations']).toBeGreaterThanOrEqual(200);
}, 240_000);

test('fresh seeds, taken from the run’s own seed, are clean', async () => {
  await expectFreshSeedsClean(simulateService, 'service', 1);
}, 240_000);
