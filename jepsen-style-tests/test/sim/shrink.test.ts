import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { shrink } from '../../src/sim/shrink.ts';
import type { SimulationRequest, SimulationResult } from '../../src/sim/simulation.ts';

const DRAWN = 40;
const PARTS = ['loss', 'drift'];

/**
 * Creates a fake simulation. It violates the guarantee "one" if the run includes everything in `needs`, and the
 * guarantee "another" if its only fault is number 1.
 */
function world(needs: {
  readonly injectedFaults: readonly number[];
  readonly nodes?: number;
  readonly clients?: number;
  readonly part?: string;
}): (request: SimulationRequest) => Promise<SimulationResult> {
  return ({ seed, nodes = 7, limits = {} }) => {
    const drawn = Array.from({ length: DRAWN }, (_, position) => String(position + 1));
    const names = limits.only === undefined ? drawn : drawn.filter((name) => limits.only?.includes(name));
    const clients = Math.min(5, limits.clients ?? 5);
    const noise = PARTS.filter((part) => limits.calm?.includes(part) !== true);
    const breaks =
      needs.injectedFaults.every((fault) => names.includes(String(fault))) &&
      nodes >= (needs.nodes ?? 0) &&
      clients >= (needs.clients ?? 0) &&
      (needs.part === undefined || noise.includes(needs.part));
    const promise = breaks ? 'one' : names.length === 1 && names[0] === '1' ? 'another' : undefined;
    const endMs = Math.min(60_000, limits.untilMs ?? 60_000);
    return Promise.resolve({
      seed,
      nodes,
      clients,
      steps: 0,
      events: 0,
      simulatedMs: endMs + 1_000,
      faultsEndedMs: endMs,
      traceHash: '',
      counts: {},
      injectedFaults: names.map((name) => ({ name, what: 'fault', atUs: 0 })),
      noise,
      failure:
        promise === undefined ? undefined : { promise, isViolation: true, message: promise, stack: '', events: [] },
    });
  };
}

const request = { seed: 1 };

describe('shrinking a failing run', () => {
  test('shrinking a failing simulation keeps exactly the faults that the failure needs', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.integer({ min: 1, max: DRAWN }), { maxLength: 6 }), async (injectedFaults) => {
        const simulate = world({ injectedFaults });
        const { result, isMinimal } = await shrink(simulate, request, await simulate(request), () => false);
        expect(result.injectedFaults.map(({ name }) => Number(name))).toEqual(
          [...injectedFaults].sort((a, b) => a - b),
        );
        expect(result.failure?.promise).toBe('one');
        expect(isMinimal).toBe(true);
      }),
    );
  });

  test('shrinking a failing simulation keeps only the nodes, clients and background noise (packet loss, clock drift) that the failure needs', async () => {
    const simulate = world({ injectedFaults: [20], nodes: 4, clients: 2, part: 'drift' });
    const { result, request: left } = await shrink(simulate, request, await simulate(request), () => false);
    expect(result).toMatchObject({ nodes: 4, clients: 2, noise: ['drift'] });
    expect(left.limits).toMatchObject({ only: ['20'], clients: 2, calm: ['loss'], untilMs: 0 });
  });

  test('shrinking a failing simulation rejects a smaller run that violates a different guarantee', async () => {
    const simulate = world({ injectedFaults: [1, 2] });
    const { result } = await shrink(simulate, request, await simulate(request), () => false);
    expect(result.injectedFaults.map(({ name }) => name)).toEqual(['1', '2']);
  });

  test('shrinking a failing simulation rejects a smaller run that violates the same guarantee with a different error message', async () => {
    const told = async (of: SimulationRequest): Promise<SimulationResult> => {
      const result = await world({ injectedFaults: [] })(of);
      const message = `one: ${result.injectedFaults.length > 9 ? 'no service' : 'not everyone has caught up'} after 7 ms`;
      return { ...result, failure: { promise: 'one', isViolation: true, message, stack: '', events: [] } };
    };
    const { result } = await shrink(told, request, await told(request), () => false);
    expect(result.injectedFaults.length).toBe(10);
  });

  test('shrinking a failing simulation terminates even if packet loss and clock drift are still reported as active after being disabled', async () => {
    const simulate = world({ injectedFaults: [20] });
    const noisy = async (of: SimulationRequest): Promise<SimulationResult> => ({
      ...(await simulate(of)),
      noise: PARTS,
    });
    const { request: left } = await shrink(noisy, request, await noisy(request), () => false);
    expect(left.limits?.calm).toEqual(PARTS);
  });

  test('shrinking a failing simulation still returns a failing run if it reaches its time limit', async () => {
    for (const allowed of [0, 1, 7, 23]) {
      const simulate = world({ injectedFaults: [3, 17, 31], nodes: 5 });
      let runs = -1;
      const shrunk = await shrink(simulate, request, await simulate(request), () => {
        runs += 1;
        return runs > allowed;
      });
      expect(shrunk.isMinimal).toBe(false);
      expect((await simulate(shrunk.request)).failure?.promise).toBe('one');
    }
  });
});
