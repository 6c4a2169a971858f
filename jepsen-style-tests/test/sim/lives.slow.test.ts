import { expect, test } from 'vitest';
import { ONLY_MEMBER_RESTARTS } from '../../src/sim/lives/faults.ts';
import { simulateLives } from '../../src/sim/lives/simulation.ts';

/** The recorded seeds reach their situations only with these. */
const limits = { calm: ['predecessors', 'compaction'] };

// The bugs in `planted/bugs/identity.ts` show that the checks of this simulation can fail.
test.for([1, 2, 3, 4])(
  "a standalone cluster keeps its locks and finishes the manual's procedures, with one to three faults at their steps (seed %d)",
  { timeout: 240_000 },
  async (seed) => {
    const { failure, injectedFaults, counts } = await simulateLives({ seed, world: 'lives' });
    expect(failure).toBeUndefined();
    expect([1, 2, 3]).toContain(injectedFaults.filter(({ what }) => what !== ONLY_MEMBER_RESTARTS).length);
    expect(counts['lock granted']).toBeGreaterThan(0);
  },
);

test('a member tries each listed address of a peer while a replaced machine probes from another one', async () => {
  expect((await simulateLives({ seed: 301_010, world: 'lives', limits })).failure).toBeUndefined();
}, 240_000);

test.for([
  ['no quorum is left before the next procedure', 300_718],
  ['a returned machine that it had to stop has taken its name back', 301_272],
  ['such a machine has taken the name of a learner', 500_305],
  ['a removed machine boots again at once', 501_308],
  ['a new client meets the cluster of an unfinished bootstrap', 501_592],
  ['an initial member lost its disk before it was registered', 300_970],
  ['a node still has the removal of an interrupted command', 401_295],
  ['the autopilot must replace an empty node that is connected', 400_947],
] as const)('the operator finishes a life in which %s', { timeout: 240_000 }, async ([, seed]) => {
  expect((await simulateLives({ seed, world: 'lives', limits })).failure).toBeUndefined();
});

test('a life is reproducible from its seed, also while its trace is printed', async () => {
  const request = { seed: 5, world: 'lives' } as const;
  const lines: string[] = [];
  const traced = await simulateLives(request, (line) => lines.push(line));
  expect(lines).toHaveLength(traced.events);
  expect(await simulateLives(request)).toEqual(traced);
}, 240_000);
