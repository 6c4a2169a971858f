import { expect } from 'vitest';
import { optionsOf } from '../../src/sim/options.ts';
import type { Simulate, SimulationRequest, SimulationResult, WorldName } from '../../src/sim/simulation.ts';

/** Runs a simulation twice, expects identical traces, and returns the result. */
export async function expectSameRunTwice(
  simulate: Simulate,
  request: SimulationRequest,
): Promise<SimulationResult | undefined> {
  const lines: string[][] = [[], []];
  const results: SimulationResult[] = [];
  for (const kept of lines) results.push(await simulate(request, (line) => kept.push(line)));
  const [first, second] = results;
  expect(first?.failure).toBeUndefined();
  expect(second).toEqual(first);
  expect(lines[1]).toEqual(lines[0]);
  return first;
}

/**
 * Runs the simulation with `count` seeds derived from `FC_SEED`, expects each to pass, and prints the seeds.
 */
export async function expectFreshSeedsClean(simulate: Simulate, world: WorldName, count: number): Promise<void> {
  const from = (Number(process.env['FC_SEED']) >>> 0) + 1_000_000;
  for (let seed = from; seed < from + count; seed += 1) {
    const { failure } = await simulate({ seed });
    expect(failure?.message, `npm run sim -- ${optionsOf({ seed, world })} --trace`).toBeUndefined();
  }
  process.stdout.write(`simulated the world ${world} with seeds ${from}..${from + count - 1}\n`);
}
