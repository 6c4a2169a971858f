import { expect, test } from 'vitest';
import { simulateRaft } from '../../src/sim/raft/simulation.ts';
import { expectFreshSeedsClean, expectSameRunTwice } from '../support/sim-claims.ts';

test('the Raft simulation gives the same trace twice for one seed', async () => {
  const run = await expectSameRunTwice(simulateRaft, { seed: 3, limits: { untilMs: 20_000 } });
  expect(run?.events).toBeGreaterThan(1_000);
  expect(run?.simulatedMs).toBeGreaterThanOrEqual(20_000);
}, 240_000);

test('the Raft simulation gives different traces for different seeds', async () => {
  const limits = { untilMs: 5_000 };
  const [one, other] = [await simulateRaft({ seed: 15, limits }), await simulateRaft({ seed: 16, limits })];
  expect(one?.traceHash).not.toBe(other?.traceHash);
}, 240_000);

test('the Raft simulation violates no invariant with randomly chosen seeds', async () => {
  await expectFreshSeedsClean(simulateRaft, 'raft', 3);
}, 240_000);
