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

function simulate(
  seed: number,
  Subject: typeof Fleet,
  run: (fleet: Fleet) => Promise<void>,
): Promise<SimulationResult> {
  return runOnce({ seed }, undefined, { nodes: 3, clients: 1, restless: [] }, (parts) =>
    runOf({ seed }, new Subject(seed, parts), BEGINNINGS, { only: { run } }, 1),
  );
}

test.for([
  'blue-green 12, after three are ready',
  'failover among 30',
  'stalled voters among 40',
  'stop of 12, overloaded',
])('a simulated fleet passes the scenario "%s"', SLOW, async (name) => {
  const { failure } = await simulateEmbedded({ seed: 2, faults: [name] });
  expect(failure?.message).toBeUndefined();
});

test('every voter warns if only spare instances stay, and their copies outlast the handover', SLOW, async () => {
  const { failure, counts } = await simulate(1, Fleet, (fleet) =>
    survive(fleet, 13, membersFirst, { ...EASY, copyMs: 10_000 }),
  );
  expect(failure?.message).toContain('for a leader');
  expect(counts['LOCKD_HANDOVER_FAILED']).toBe(3);
});

test('a voter warns if only spare instances stay, and no leader lasts long enough to admit them', SLOW, async () => {
  const { failure, counts } = await simulate(2, Fleet, (fleet) =>
    survive(fleet, 13, membersFirst, { ...OVERLOADED, stallMs: 1500 }),
  );
  expect(failure?.message).toContain('for a leader');
  expect(counts['LOCKD_HANDOVER_FAILED']).toBeGreaterThan(0);
});

describe('beside lockd 0.7.0', async () => {
  const release = new Release('0.7.0');
  afterAll(() => release.remove());
  const { Controller } = (await release.load('lockd/dist/esm/service.js')) as typeof service;
  const open: PodSetup['open'] = (environment) => Controller.open(environment);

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
  ] as const)('eleven instances survive %s', SLOW, async ([, change, isOld]) => {
    let started = 0;
    class Mixed extends Fleet {
      override start(setup: Parameters<Fleet['start']>[0] = {}): Pod {
        return super.start(setup.hasLockd !== false && isOld(++started) ? { ...setup, open } : setup);
      }
    }
    const { failure } = await simulate(1, Mixed, (fleet) => survive(fleet, 11, change, EASY));
    expect(failure?.message).toBeUndefined();
  });
});
