import { expect, test } from 'vitest';
import { Fleet } from '../../src/sim/embedded/fleet.ts';
import { LISTED_BEGINNINGS, LISTED_SCENARIOS } from '../../src/sim/embedded/listed.ts';
import { splitByClone } from '../../src/sim/embedded/machines.ts';
import { SHORT_PAUSE_MS } from '../../src/sim/embedded/operator.ts';
import type { Pod } from '../../src/sim/embedded/pod.ts';
import { loseAnyMachine } from '../../src/sim/embedded/restarts.ts';
import { BEGINNINGS, SCENARIOS } from '../../src/sim/embedded/scenarios.ts';
import { runOf, simulateEmbedded } from '../../src/sim/embedded/simulation.ts';
import { runOnce } from '../../src/sim/world/run.ts';

function pairs(scenarios: object, beginnings: object) {
  const names = Object.keys(beginnings);
  return Object.keys(scenarios).map((name, at) => [name, names[at % names.length] as string] as const);
}

// The bugs that `planted/bugs/autopilot.ts` injects on purpose verify that this simulation's checks can fail.
test.for([...pairs(SCENARIOS, BEGINNINGS), ...pairs(LISTED_SCENARIOS, LISTED_BEGINNINGS)])(
  'simulated embedded instances recover from the fault "%s" after the bootstrap scenario "%s"',
  { timeout: 240_000 },
  async (faults) => {
    const result = await simulateEmbedded({ seed: 1, faults });
    expect(result.failure?.message).toBeUndefined();
    for (const fault of faults) expect(result.counts[`fault: ${fault}`]).toBe(1);
  },
);

test.for([
  [2, 'upgrade rolled back'],
  [3, 'rollback refused'],
] as const)(
  'simulated embedded instances raise their level once all members support it, and keep their locks (seed %d: %s)',
  { timeout: 240_000 },
  async ([seed, situation]) => {
    const faults = ['upgrade from an earlier level', 'one of three down for a while'];
    const result = await simulateEmbedded({ seed, faults });
    expect(result.failure?.message).toBeUndefined();
    expect(result.counts).toMatchObject({ 'finish-upgrade refused': 1, [situation]: 1 });
  },
);

test('simulated embedded instances complete their first deploy although DNS lookups often fail', async () => {
  // With this seed, a quarter of the DNS answers are errors or empty.
  const result = await simulateEmbedded({ seed: 548 });
  expect(result.failure?.message).toBeUndefined();
  expect(result.counts['fault: first deploy beside instances without lockd']).toBe(1);
  expect(result.counts['DNS answer: error']).toBeGreaterThan(0);
}, 240_000);

test('the corruption check replaces a member that a cloned voter had elected beside another leader', async () => {
  const scenario = { instances: 3, mayLoseLocks: true, run: splitByClone } as const;
  let twins = 0;
  // The two leaders have the same term in most of the runs. In a few, as with seed 3, the third voter follows both and
  // stops with the losing side, so that no quorum is left for the check.
  for (const seed of [1, 2, 4]) {
    const result = await runOnce({ seed }, undefined, { nodes: 3, clients: 1, noise: [] }, (parts) =>
      runOf({ seed }, new Fleet(seed, parts), BEGINNINGS, { scenario }, 1),
    );
    expect(result.failure?.message).toBeUndefined();
    twins += result.counts['fork left twin entries'] ?? 0;
  }
  expect(twins).toBeGreaterThan(0);
}, 240_000);

test('a partitioned embedded instance gets locks again after its cluster was replaced twice with lockd init --replaces', async () => {
  async function run(fleet: Fleet): Promise<void> {
    const replaceOn = (pod: Pod): Promise<void> => {
      fleet.operator.beginInit({ replaces: fleet.clusterId, force: true, pauseMs: SHORT_PAUSE_MS }, pod);
      return fleet.operator.finish();
    };
    const { internet } = fleet.context;
    const [absent, lost, survivor] = fleet.voters as [Pod, Pod, Pod];
    fleet.reusesAddresses = false;
    lost.kill();
    const others = [fleet.start(), fleet.start()];
    internet.isolate([absent.host]);
    await fleet.pass(5000);
    await replaceOn(survivor);
    await fleet.until('three voters', 25_000, () => fleet.voters.length === 3);
    await fleet.pass(1000);
    for (const pod of others) pod.kill();
    await fleet.pass(5000);
    const newcomer = fleet.start();
    await fleet.until(
      'the outage',
      25_000,
      () => newcomer.reason?.includes(`no leader of cluster ${fleet.clusterId}`) === true,
    );
    survivor.kill();
    await fleet.pass(5000);
    await replaceOn(newcomer);
    internet.mendAll();
    await fleet.expectGrants([absent, newcomer]);
  }
  const request = { seed: 1 };
  const result = await runOnce(request, undefined, { nodes: 3, clients: 1, noise: [] }, (parts) =>
    runOf(request, new Fleet(request.seed, parts), BEGINNINGS, { twice: { instances: 3, mayLoseLocks: true, run } }, 1),
  );
  expect(result.failure?.message).toBeUndefined();
  expect(result.counts['cluster replaced']).toBe(2);
}, 240_000);

test('without minVoters, the check that any two of three machines grant fails', {
  tags: 'full',
  timeout: 240_000,
}, async () => {
  const scenario = { instances: 3, mayLoseLocks: true, run: loseAnyMachine } as const;
  let failure: string | undefined;
  // The lost machine is the only voter in some of the runs.
  for (let seed = 1; seed <= 40 && failure === undefined; seed++) {
    const result = await runOnce({ seed }, undefined, { nodes: 3, clients: 1, noise: [] }, (parts) =>
      runOf({ seed }, new Fleet(seed, parts), BEGINNINGS, { scenario }, 1),
    );
    failure = result.failure?.message;
  }
  expect(failure).toMatch(/all machines but one grant.*reaches no leader/);
});
