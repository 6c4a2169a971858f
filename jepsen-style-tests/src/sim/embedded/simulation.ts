/**
 * A seed of the world `embedded` creates a cluster, and plays two scenarios. `--fault` selects one by its name in this
 * folder. DNS answers are stale, partial or empty throughout, and addresses are reused. Each process runs the real
 * `Clustered` and the client of `embed()`, with its `close()`, and each worker thread has an event loop of its own.
 * Machines boot before their DNS or their interface, restore a directory, have an incomplete `peers` list, or run two
 * processes. Threads, files and the host election are tested with real processes instead.
 *
 * Each file in this folder has one kind of scenario, such as `rollouts.ts` or `slowness.ts`, and checks how soon the
 * cluster heals or grants again. Every tenth seed begins one level lower, and is upgraded under faults (`upgrades.ts`).
 * Half of those seeds also roll back. In `restores.ts`, faults strike at the steps of `lockd init --from`. The largest
 * fleets of `large-fleets.ts` run only with `--fault`.
 *
 * The grants and `once` jobs of all instances are checked as one history, across clusters. Conflicts are allowed in two
 * cases: a cluster still serves after the operator has declared it lost, or a copy of a disk starts while it cannot
 * reach the original. Such a split must end within 25 s of contact.
 *
 * In the worlds `embedded` and `kubernetes`, every process competes for one lock and its `once` jobs. Three processes
 * at a time also run the workload of the real applications in `src/soak`, at a rate that the seed selects, and deposit
 * into a fenced account. Each scenario declares the causes of the errors that it expects. The strictest checks apply
 * only to an *orderly* run, in which the only declared cause is `stop`, and no step is generated.
 */
import type { Print, SimulationRequest, SimulationResult } from '../simulation.ts';
import { type Run, runOnce } from '../world/run.ts';
import { Violation } from '../world/violation.ts';
import { Fleet, type Scenario } from './fleet.ts';
import { LARGE_FLEET_SCENARIOS } from './large-fleets.ts';
import { LISTED_BEGINNINGS, LISTED_SCENARIOS, ListedFleet } from './listed.ts';
import { BEGINNINGS, SCENARIOS } from './scenarios.ts';
import { UPGRADE_BEGINNINGS } from './upgrades.ts';

/**
 * Simulates applications that call `embed()`: bootstraps a cluster, then runs two random scenarios on it. Every fifth
 * seed has machines with `autoInit`, and every tenth begins with an upgrade.
 */
export function simulateEmbedded(request: SimulationRequest, print?: Print): Promise<SimulationResult> {
  const { seed, faults = [] } = request;
  const isListed =
    faults.length === 0 ? seed % 5 === 0 : faults.some((name) => name in LISTED_BEGINNINGS || name in LISTED_SCENARIOS);
  const isUpgrade = faults.length === 0 ? seed % 10 === 3 : faults.some((name) => name in UPGRADE_BEGINNINGS);
  const isLarge = faults.some((name) => name in LARGE_FLEET_SCENARIOS);
  const scenarios = isLarge ? { ...SCENARIOS, ...LARGE_FLEET_SCENARIOS } : SCENARIOS;
  return runOnce(request, print, { nodes: 3, clients: 1, noise: [] }, (parts) =>
    isListed
      ? runOf(request, new ListedFleet(seed, parts), LISTED_BEGINNINGS, LISTED_SCENARIOS, 2)
      : runOf(request, new Fleet(seed, parts), isUpgrade ? UPGRADE_BEGINNINGS : BEGINNINGS, scenarios, 2),
  );
}

/**
 * Returns a simulation run that bootstraps a cluster in one of the `beginnings`, then plays `count` of the `scenarios`.
 */
export function runOf<Subject extends Fleet>(
  { faults = [] }: SimulationRequest,
  fleet: Subject,
  beginnings: Readonly<Record<string, (fleet: Subject) => Promise<void>>>,
  scenarios: Readonly<Record<string, Scenario<Subject>>>,
  count: number,
): Run {
  const { world, trace, counters, workloads } = fleet.context;
  const chance = fleet.chance.split('scenarios');
  const choices = <Value>(table: Readonly<Record<string, Value>>): [string, Value][] => {
    const asked = Object.entries(table).filter(([name]) => faults.includes(name));
    return asked.length > 0 ? asked : Object.entries(table);
  };
  const announce = (name: string): void => {
    trace.event(world.nowUs, 'scenario', name);
    counters.add(`fault: ${name}`);
  };
  return {
    injectedFaults: [],
    async chaos() {
      const [name, begin] = chance.pick(choices(beginnings));
      announce(name);
      await begin(fleet);
      if (!fleet.witness.hasStarted) fleet.witness.start();
      await fleet.heal();
      workloads.begin();
      let left = choices(scenarios);
      for (let played = 0; played < count && left.length > 0; played++) {
        const [next, scenario] = chance.pick(
          left.flatMap((entry) => Array.from({ length: entry[1].weight ?? 1 }, () => entry)),
        );
        left = left.filter(([other]) => other !== next);
        workloads.checks.expect(scenario.causes);
        await fleet.scaleTo(scenario.instances ?? fleet.pods.length);
        announce(next);
        await play(fleet, scenario);
        await keepOneProcess(fleet);
      }
    },
    async conclude() {
      // In the other seeds, the wait for the next ticks would be a large part of the run.
      if (workloads.isBusy) await fleet.expectWork();
      workloads.checks.finish();
    },
    abandon() {
      workloads.end();
      fleet.witness.finish();
      for (const { applications, thread } of fleet.pods)
        for (const each of [...applications, thread]) each?.process.die();
    },
  };
}

async function play<Subject extends Fleet>(
  fleet: Subject,
  { run, maxGapMs, mayLoseLocks }: Scenario<Subject>,
): Promise<void> {
  const { witness } = fleet;
  witness.isMeasuring = maxGapMs !== undefined;
  // Wait for any slow acquire from before the scenario, so that it does not count toward the scenario's latency.
  await fleet.heal();
  await fleet.pass(100);
  const { anchor } = witness;
  witness.longestMs = 0;
  fleet.context.workloads.startLanes();
  await run(fleet);
  await fleet.heal();
  if (mayLoseLocks !== true && anchor?.held !== true)
    throw new Violation('a held lock survives', 'the witness has lost its lock');
  witness.isMeasuring = false;
  if (maxGapMs !== undefined && witness.longestMs > maxGapMs)
    throw new Violation('a short gap', `a grant took ${witness.longestMs} ms, and may take ${maxGapMs} ms`);
}

/** Closes all but one process of each machine, because the limits of other scenarios leave no time for a takeover. */
async function keepOneProcess(fleet: Fleet): Promise<void> {
  for (const { applications, thread } of fleet.pods)
    for (const application of applications) if (application !== thread?.owner) application.close();
  await fleet.until('the processes to exit', 20_000, () => fleet.pods.every((pod) => pod.applications.length === 1));
}
