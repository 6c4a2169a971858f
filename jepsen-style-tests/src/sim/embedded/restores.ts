/** `lockd init --from`, with faults at its steps. */
import { SimulatedProcess } from '@lockd/raft/testing';
import { type Backup, InitError, type InitRequest } from 'lockd/service';
import { expectThat, Violation } from '../world/violation.ts';
import type { Fleet, Scenario } from './fleet.ts';
import { type InitRun, SHORT_PAUSE_MS } from './operator.ts';
import type { Pod } from './pod.ts';

const MAX_FAULT_MS = 6000;
const MAX_ATTEMPTS = 12;

/** How a fleet performs `docs/operate/recovery.md#restore-embedded-instances`. */
export interface RestoreSteps {
  readonly request: InitRequest & { readonly pauseMs: number };
  /** Stops all instances, and starts those that the command needs without their data. */
  startEmpty(): void;
  /** Starts a crashed instance again, with its disk. */
  restart(pod: Pod): void;
  /** Starts the instances that had to wait for the command. */
  startRest(): void;
}

export const RESTORE_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'faults during init --from': {
    instances: 3,
    mayLoseLocks: true,
    run: (fleet) =>
      restoreUnderFaults(fleet, {
        request: { pauseMs: SHORT_PAUSE_MS },
        startEmpty() {
          for (const pod of fleet.pods) pod.kill();
          while (fleet.pods.length < 3) fleet.start();
        },
        restart: ({ host, volume }) => fleet.start({ host, volume }),
        startRest() {},
      }),
  },
};

/** Reads a clone of the leader's disk, which stands for a backup file. */
export async function backUp(fleet: Fleet): Promise<Backup> {
  const copy = (fleet.pods.find(({ leads }) => leads) as Pod).volume.duplicate(true);
  const reading = copy.mount(new SimulatedProcess('backup', fleet.world, { originMs: 0, ratePpm: 0 })).readLog();
  fleet.world.touch();
  await fleet.pass(1000);
  const source = await reading;
  if (source === undefined) throw new Error('the leader has no log');
  return { path: 'locks.backup', source, neededBytes: 0 };
}

/** Restores a backup with up to two failed attempts. Exactly one cluster must result, with the backup's records. */
export async function restoreUnderFaults(fleet: Fleet, steps: RestoreSteps): Promise<void> {
  const { chance, context, operator } = fleet;
  const { judge } = context;
  const job = `before the backup at ${fleet.world.nowUs}`;
  await runJob(fleet, job);
  await fleet.heal();
  const backup = await backUp(fleet);
  const { index } = backup.source;
  const { anchor } = fleet.witness;
  const before = judge.clusters.length;
  const isCreated = (): boolean => judge.clusters.length > before;
  steps.startEmpty();
  judge.backup = { cluster: judge.clusterAt(index), index };

  const faults = chance.between(1, 2);
  for (let attempt = 1; ; attempt++) {
    await fleet.until('the instances to listen', 15_000, () => fleet.pods.every((pod) => pod.controller !== undefined));
    const pod = chance.pick(fleet.pods);
    const run = operator.beginInit(steps.request, pod, backup);
    if (attempt <= faults) {
      await untilStep(fleet, run, steps.request.pauseMs, isCreated);
      await strike(fleet, run, pod, steps);
    }
    await operator.finish();
    const { outcome } = run;
    if (!(outcome instanceof InitError)) break;
    if (outcome.code === 'initialized' && isCreated()) {
      context.counters.add('repeated restore found its cluster');
      break;
    }
    if (attempt === MAX_ATTEMPTS) throw new Violation('a repeated restore succeeds', outcome.message);
    context.counters.add('restore repeated');
    await fleet.pass(chance.pick([0, 1500]) + (attempt > faults ? 1500 : 0));
  }
  steps.startRest();
  // A client switches to the new cluster only after its session has ended.
  await fleet.until('the old lease to end', 60_000, () => anchor?.held !== true);
  await fleet.heal();
  expectThat(judge.clusters.length === before + 1, 'a restore creates one cluster');
  expectThat(!(await runJob(fleet, job)), 'a restore keeps the records of its backup');
}

/** Resolves to whether the job ran. */
async function runJob(fleet: Fleet, name: string): Promise<boolean> {
  let result: boolean | undefined;
  fleet.chance.pick(fleet.pods).applications[0]?.runJob(name, (hasRun) => {
    result = hasRun;
  });
  await fleet.until('a job', 30_000, () => result !== undefined);
  return result === true;
}

/** Runs until a random step of the command. Most steps take only milliseconds. */
async function untilStep(fleet: Fleet, run: InitRun, pauseMs: number, isCreated: () => boolean): Promise<void> {
  const { chance, world, context } = fleet;
  const until = (isReached: () => boolean): Promise<void> =>
    world.run(world.nowUs + 60_000_000, () => run.outcome !== undefined || isReached());
  const step = chance.pick(['reservation', 'pause', 'upload', 'upload', 'election']);
  if (step === 'election') await until(isCreated);
  else if (step !== 'reservation') await until(() => run.lines.some((line) => line.includes('locks of the earlier')));
  if (step === 'pause' || step === 'upload') await fleet.pass(step === 'pause' ? chance.below(pauseMs) : pauseMs);
  await world.run(world.nowUs + chance.below(chance.pick([5000, 60_000])), () => run.outcome !== undefined);
  if (run.outcome === undefined) context.counters.add(`restore struck at its ${step}`);
}

/** Resolves when the fault has ended. The command runs on the machine of `own`. */
async function strike(fleet: Fleet, run: InitRun, own: Pod, steps: RestoreSteps): Promise<void> {
  const { chance, context, pods } = fleet;
  const fault = chance.pick(['interrupt', 'crash', 'crash of all', ...(pods.length > 1 ? ['isolation'] : [])]);
  context.trace.event(fleet.world.nowUs, 'fault', fault);
  if (fault === 'interrupt') return run.interrupt();
  const crashed = fault === 'crash of all' ? pods : fault === 'crash' ? [chance.pick(pods)] : [];
  if (fault === 'isolation') context.internet.isolate([chance.pick(pods).host]);
  if (crashed.includes(own)) run.interrupt();
  for (const pod of crashed) pod.kill();
  await fleet.pass(chance.below(MAX_FAULT_MS));
  context.internet.mendAll();
  for (const pod of crashed) steps.restart(pod);
}
