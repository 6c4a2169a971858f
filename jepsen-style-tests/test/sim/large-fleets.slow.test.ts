import { Release } from '@lockd/testkit';
import type * as service from 'lockd/service';
import { afterAll, describe, expect, test } from 'vitest';
import type { PodSetup } from '../../src/sim/embedded/context.ts';
import { Fleet } from '../../src/sim/embedded/fleet.ts';
import {
  blueGreen,
  EASY,
  membersFirst,
  OVERLOADED,
  oldestFirst,
  stopOfAll,
  survive,
} from '../../src/sim/embedded/large-fleets.ts';
import type { Pod } from '../../src/sim/embedded/pod.ts';
import { BEGINNINGS } from '../../src/sim/embedded/scenarios.ts';
import { runOf, simulateEmbedded } from '../../src/sim/embedded/simulation.ts';
import type { SimulationResult } from '../../src/sim/simulation.ts';
import { runOnce } from '../../src/sim/world/run.ts';

const SLOW = { timeout: 240_000 };
const FULL = { ...SLOW, tags: 'full' };

function simulate(
  seed: number,
  Subject: typeof Fleet,
  run: (fleet: Fleet) => Promise<void>,
): Promise<SimulationResult> {
  return runOnce({ seed }, undefined, { nodes: 3, clients: 1, noise: [] }, (parts) =>
    runOf({ seed }, new Subject(seed, parts), BEGINNINGS, { only: { run } }, 1),
  );
}

test.for([
  ['blue-green 12, after three are ready', 2],
  ['failover among 30', 2],
  ['stalled voters among 40', 3],
  ['stop of 12, overloaded', 2],
  ['scale 10 to 3, overloaded', 1],
  ['scale 10 to 3, overloaded', 2],
  ['scale 10 to 3, slow writes', 1],
  ['scale 20 to its 10 spare instances', 2],
] as const)('a simulated fleet passes the scenario "%s" with the seed %i', FULL, async ([name, seed]) => {
  const { failure } = await simulateEmbedded({ seed, faults: [name] });
  expect(failure?.message).toBeUndefined();
});

test('every voter warns if only spare instances stay, and their copies outlast the handover', FULL, async () => {
  const { failure, counts } = await simulate(1, Fleet, (fleet) =>
    survive(fleet, 13, membersFirst, { ...EASY, copyMs: 10_000 }),
  );
  expect(failure?.message).toContain('for a leader');
  expect(counts['LOCKD_HANDOVER_FAILED']).toBe(3);
});

test('a voter warns if only spare instances stay, and no leader lasts long enough to admit them', FULL, async () => {
  const { failure, counts } = await simulate(2, Fleet, (fleet) =>
    survive(fleet, 13, membersFirst, { ...OVERLOADED, stallMs: 1500 }),
  );
  expect(failure?.message).toContain('for a leader');
  expect(counts['LOCKD_HANDOVER_FAILED']).toBeGreaterThan(0);
});

describe('beside the last release', async () => {
  const release = new Release();
  afterAll(() => release.remove());
  const { Controller } = (await release.internals()).service as typeof service;
  const open: PodSetup['open'] = (environment) => Controller.open(environment);

  /** `isOld` gets the number of each instance that starts, from 1. With seed 2, the third one is the first leader. */
  function mixed(isOld: (number: number) => boolean): typeof Fleet {
    let started = 0;
    return class extends Fleet {
      override start(setup: Parameters<Fleet['start']>[0] = {}): Pod {
        if (setup.hasLockd === false) return super.start(setup);
        return super.start(isOld(++started) ? { ...setup, open } : setup);
      }
    };
  }

  const oneAtATime: typeof blueGreen = async (orchestrator, { pods }) => {
    for (const pod of pods) {
      await orchestrator.add(1);
      await orchestrator.stop([pod]);
    }
  };

  test.for([
    ['an upgrade, one instance at a time', oneAtATime, (number: number) => number <= 11],
    ['a rollback, one instance at a time', oneAtATime, (number: number) => number > 11],
    ['a blue-green rollback', blueGreen, (number: number) => number > 11],
    ['a scale-in of mixed versions', oldestFirst, (number: number) => number % 2 === 0],
    ['a stop of all under an old leader', stopOfAll, (number: number) => number !== 3],
  ] as const)('eleven instances survive %s', FULL, async ([, change, isOld]) => {
    const { failure } = await simulate(1, mixed(isOld), (fleet) => survive(fleet, 11, change, EASY));
    expect(failure?.message).toBeUndefined();
  });

  test('a new leader replaces old voters that leave', SLOW, async () => {
    const followers: typeof blueGreen = async (orchestrator, { voters }) => {
      await orchestrator.stop(voters.filter(({ leads }) => !leads));
    };
    const Subject = mixed((number) => number !== 3);
    const { failure } = await simulate(2, Subject, (fleet) => survive(fleet, 5, followers, EASY));
    expect(failure?.message).toBeUndefined();
  });

  test.for([
    ['the leader is old', (number: number) => number === 3],
    ['the followers are old', (number: number) => number !== 3],
  ] as const)('a stop of all three instances is quiet if %s', SLOW, async ([, isOld]) => {
    const { failure } = await simulate(2, mixed(isOld), (fleet) => survive(fleet, 3, stopOfAll, EASY));
    expect(failure?.message).toBeUndefined();
  });
});
