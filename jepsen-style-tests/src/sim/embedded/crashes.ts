import { expectThat } from '../world/violation.ts';
import type { Application } from './application.ts';
import type { Fleet, Scenario } from './fleet.ts';
import { Machines } from './machines.ts';
import type { Pod } from './pod.ts';

/** Far below the session TTL, and above the time for a report on a healthy cluster. */
const FREED_MS = 500;

/** Injects one fault at a process of a running instance. */
type Step = (machines: Machines, pod: Pod, application: Application) => void;

const STEPS: Readonly<Record<string, Step>> = {
  'kill a process': (_, pod, application) => pod.endProcess(application, 'is killed'),
  'kill all processes': (_, pod) => pod.crash(),
  'kill the leader': ({ fleet }) => fleet.pods.find(({ leads }) => leads)?.kill(),
  'freeze a machine': ({ fleet }, pod) => pod.stall(1000 * fleet.chance.between(500, 5000)),
  /** Only its socket tells such a process from a dead one. */
  'freeze a process, and close its connections'({ fleet }, _, { process }) {
    process.stall(1000 * fleet.chance.between(500, 5000));
    fleet.context.internet.ended(process, 'closed');
  },
  /** The sockets of the copy refuse connections. */
  'freeze a process, and start a copy of its disk'(machines, pod, { process }) {
    const { internet } = machines.fleet.context;
    machines.takeImage(pod);
    machines.startImage();
    process.stall(2_000_000);
    internet.ended(process, 'closed');
  },
  partition: ({ fleet }, pod) => fleet.context.internet.isolate([pod.host]),
  mend: ({ fleet }) => fleet.context.internet.mendAll(),
};

/** Fails if a replica has ended a session whose running client still relies on its own lock. */
function expectLiveSessionsKept({ pods, context, clusterId }: Fleet): void {
  if (context.judge.isForked) return;
  const tables = pods.flatMap(({ thread, volume }) =>
    volume.record?.cluster.id === clusterId ? (thread?.table ?? []) : [],
  );
  for (const { host, applications } of pods)
    for (const { ownLock, session } of applications) {
      if (ownLock?.held !== true || context.judge.clusterAt(ownLock.token) !== context.judge.newest) continue;
      const isEnded = tables.some((table) => table.index >= ownLock.token && !table.isAlive(session));
      expectThat(!isEnded, `the session of a live process on ${host} lasts for its TTL`);
    }
}

async function runRandomCrashes(fleet: Fleet): Promise<void> {
  const { chance, context, world } = fleet;
  context.lives.areStated = true;
  await fleet.scaleTo(chance.pick([1, 3, 3, 3, 4]));
  const machines = new Machines(fleet);
  const pass = (ms: number): Promise<boolean> =>
    fleet.within(ms, () => {
      expectLiveSessionsKept(fleet);
      return false;
    });
  for (let steps = chance.between(8, 16); steps > 0; steps--) {
    for (const machine of machines.stopped) machines.start(machine);
    for (const pod of fleet.pods) if (pod.applications.length < 2) pod.addProcess();
    await pass(chance.pick([400, 1100, 2500]));
    const [name, step] = chance.pick(Object.entries(STEPS));
    const pod = chance.pick(fleet.pods);
    context.trace.event(world.nowUs, 'step', name, () => `at ${pod.host}`);
    step(machines, pod, chance.pick(pod.applications));
    await pass(chance.pick([0, 10, 400]));
  }
  await pass(3000);
  await machines.recover();
  await expectCrashFrees(fleet);
}

async function expectCrashFrees(fleet: Fleet): Promise<void> {
  await fleet.heal();
  const pod = fleet.chance.pick(fleet.pods);
  const victim = pod.addProcess();
  await fleet.until('a new process to hold its lock', 10_000, () => victim.ownLock?.held === true);
  const { session } = victim;
  pod.endProcess(victim, 'is killed');
  await fleet.until("the end of a killed process's session", FREED_MS, () =>
    fleet.pods.some(({ leads, thread }) => leads && thread?.table?.isAlive(session) === false),
  );
  await fleet.until('stale sockets to be removed', 10_000, () =>
    fleet.pods.every(({ volume, applications }) => volume.sockets.count <= applications.length),
  );
}

/** Scenarios for `onCrash: 'release'`. Processes that start later in the run keep the option. */
export const CRASH_SCENARIOS: Readonly<Record<string, Scenario>> = {
  'random crashes with onCrash': { mayLoseLocks: true, weight: 4, run: runRandomCrashes },
};
