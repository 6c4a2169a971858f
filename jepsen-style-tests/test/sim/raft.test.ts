import { expect, test } from 'vitest';
import { simulateRaft } from '../../src/sim/raft/simulation.ts';
import { expectFreshSeedsClean, expectSameRunTwice } from '../support/sim-claims.ts';

test('the same seed gives the same run, event by event', async () => {
  const run = await expectSameRunTwice(simulateRaft, { seed: 3, limits: { untilMs: 20_000 } });
  expect(run?.events).toBeGreaterThan(1_000);
  expect(run?.simulatedMs).toBeGreaterThanOrEqual(20_000);
}, 240_000);

test('another seed gives another run', async () => {
  const limits = { untilMs: 5_000 };
  const [one, other] = [await simulateRaft({ seed: 15, limits }), await simulateRaft({ seed: 16, limits })];
  expect(one?.traceHash).not.toBe(other?.traceHash);
}, 240_000);

test('fresh seeds, taken from the run’s own seed, are clean', async () => {
  await expectFreshSeedsClean(simulateRaft, 'raft', 3);
}, 240_000);
