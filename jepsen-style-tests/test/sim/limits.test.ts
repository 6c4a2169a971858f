import { Chance } from '@lockd/raft/testing';
import { beforeAll, describe, expect, test } from 'vitest';
import { simulateRaft } from '../../src/sim/raft/simulation.ts';
import type { Limits, SimulationResult } from '../../src/sim/simulation.ts';

const SEED = 7;

/**
 * Runs the Raft simulation. Returns its result, and the fault injector's trace lines with each fault and its targets.
 */
async function runWith(limits: Limits): Promise<{ readonly result: SimulationResult; readonly faults: string[] }> {
  const faults: string[] = [];
  const result = await simulateRaft({ seed: SEED, limits }, (line, who) => {
    if (who === 'nemesis') faults.push(line.slice(line.indexOf('nemesis')));
  });
  return { result, faults };
}

describe('limits that reduce a simulated run', { tags: 'thorough' }, () => {
  let whole: Awaited<ReturnType<typeof runWith>>;
  beforeAll(async () => {
    whole = await runWith({});
  });

  test('a simulated fault picks the same targets when the seed is replayed without the other faults', async () => {
    // Pick a network partition, because its targets do not depend on which nodes are leading or running.
    const at = whole.faults.findLastIndex((fault) => /strikes \d+: (halves|ring|bridge|one-way cut)$/.test(fault));
    const name = /strikes (\d+)/.exec(whole.faults[at] ?? '')?.[1] ?? '';
    expect(Number(name)).toBeGreaterThan(1);
    // Disable all background noise, but keep the spare machines. Otherwise the fault would have fewer nodes to choose
    // from, and would pick other targets.
    const calm = whole.result.noise.filter((part) => part !== 'spares');
    const { result, faults } = await runWith({ only: [name], clients: 1, calm, gapMs: 2_000 });
    expect(result.injectedFaults.map((fault) => fault.name)).toEqual([name]);
    expect(faults.slice(0, 2)).toEqual(whole.faults.slice(at, at + 2));
    expect(result).toMatchObject({ clients: 1, failure: undefined });
  });

  test('replaying a simulation with all of its faults listed explicitly gives the same result as the original run', async () => {
    const named = await runWith({ only: drawnNames(whole.result), untilMs: 60_000 });
    expect(named.result).toEqual(whole.result);
  });

  test('the simulator’s untilMs option stops fault injection early, and the run continues to check that the cluster recovers', async () => {
    const { result } = await runWith({ only: [], untilMs: 5_000 });
    expect(result).toMatchObject({ injectedFaults: [], faultsEndedMs: 5_000, failure: undefined });
    expect(result.simulatedMs).toBeGreaterThan(5_000);
    expect(result.simulatedMs).toBeLessThan(30_000);
  });

  test('a simulated cluster still bootstraps if fault injection stops before the bootstrap has finished', async () => {
    for (const untilMs of [0, 100, 250]) {
      const { result } = await runWith({ only: [], untilMs });
      expect(result, `until ${untilMs} ms`).toMatchObject({ faultsEndedMs: untilMs, failure: undefined });
    }
  });
});

/**
 * Returns the IDs of all faults in a run. It includes faults that found no target, because they drew random numbers
 * too.
 */
function drawnNames({ injectedFaults }: SimulationResult): string[] {
  const numbers = Array.from({ length: 1_000 }, (_, position) => String(position + 1));
  return [...numbers, ...injectedFaults.map(({ name }) => name)];
}

test('a random number generator derived from another is unaffected by numbers drawn from its parent or its siblings', () => {
  const draws = (chance: Chance): number[] => Array.from({ length: 8 }, () => chance.below(1_000));
  const quiet = Chance.of(1, 'faults');
  const busy = Chance.of(1, 'faults');
  draws(busy.split('6'));
  draws(busy);
  expect(draws(busy.split('7'))).toEqual(draws(quiet.split('7')));
  expect(draws(quiet.split('7'))).not.toEqual(draws(quiet.split('8')));
  expect(draws(Chance.of(2, 'faults').split('7'))).not.toEqual(draws(quiet.split('7')));
});
