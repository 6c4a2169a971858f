/** What `embed()` costs at a start, in use and when idle, beside the last release. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { reservePorts } from '@lockd/testkit';
import { Application, bundleLibrary } from '../embedded/application.ts';
import { Fleet, type Instance } from '../embedded/fleet.ts';
import { age, BASELINE, runScript, withReleasedLibrary } from '../embedded/script.ts';
import { cpuBetween, readProcessUsage } from '../measure/process-cpu.ts';
import { median } from '../measure/statistics.ts';
import { pause } from '../processes/children.ts';
import { formatCount, formatMillis, formatNumber, formatRatio } from '../report/format.ts';
import { ABSENT, type Findings } from '../report/report.ts';
import { etcdSystem } from '../systems/etcd-system.ts';
import { type Context, isLeftOut } from './context.ts';
import { measureOneMachine, type Pair } from './one-machine-cost.ts';
import { withCleanups } from './paired.ts';

export interface CostOptions {
  readonly short?: boolean;
  readonly calls?: number;
  /** The path of another Node.js, on which `'this-machine'` is measured too. */
  readonly node?: string;
}

const FULL = {
  calls: 350_000,
  repeats: 15,
  restMs: 30_000,
  idleMs: 60_000,
  passes: 6,
  rounds: 8,
  warmUpCalls: 1500,
  heldLocks: 100_000,
};
const SHORT = {
  calls: 20_000,
  repeats: 3,
  restMs: 2000,
  idleMs: 8000,
  passes: 1,
  rounds: 4,
  warmUpCalls: 500,
  heldLocks: 10_000,
};
type Plan = typeof FULL;

/** Microseconds of CPU time up to the first lock. */
interface Starts {
  readonly fresh: number;
  readonly aged: number;
}

/** Percent of a core. */
interface Idle {
  readonly host: number;
  readonly nonMember: number;
  readonly voter: number;
}

export function runCost(context: Context, { short, calls, node }: CostOptions): Promise<Findings> {
  const plan = { ...(short === true ? SHORT : FULL), ...(calls !== undefined && { calls }) };
  return withReleasedLibrary(async (released) => {
    const current = await bundleLibrary();
    const libraries = [released, current] as const;
    const inUse = [];
    // The other Node.js comes first, so that a wrong path fails at once.
    for (const each of new Set([node ?? process.execPath, process.execPath]))
      inUse.unshift(await measureOneMachine(context, { node: each, baseline: BASELINE, libraries }, plan));
    const { starts, lockfile } = await measureStarts(context, libraries, plan);
    for (const { fresh, aged } of starts)
      context.log(`start: ${formatMillis(fresh)} ms, aged ${formatMillis(aged)} ms`);
    context.log('idle processes …');
    const notes: string[] = [];
    // At the same time, so that the machine's noise affects all alike.
    const [etcd, ...idle] = await Promise.all([
      isLeftOut(context, etcdSystem, notes) ? undefined : measureEtcd(context, plan),
      measureIdle(context, released, plan),
      measureIdle(context, current, plan),
    ]);
    const rows = [
      [
        `start after ${formatCount(plan.calls)} calls, × a new directory`,
        ...cells(starts, ({ aged, fresh }) => aged / fresh),
        ABSENT,
      ],
      ["idle 'this-machine' host, % of a core", ...cells(idle, ({ host }) => host), ABSENT],
      ['idle non-member, % of a core', ...cells(idle, ({ nonMember }) => nonMember), ABSENT],
      ['idle voter, % of a core', ...cells(idle, ({ voter }) => voter), `etcd ${formatNumber(etcd)}`],
      [
        'start to first lock in a new directory, ms',
        ...cells(starts, ({ fresh }) => fresh / 1000),
        `proper-lockfile ${formatMillis(lockfile)}`,
      ],
    ];
    notes.push(
      `Starts are medians of ${plan.repeats}, on copies of a directory that ${BASELINE} has aged. The first start on it is not among them.`,
      `Idle processes are measured for ${plan.idleMs / 1000} s after ${plan.restMs / 1000} s of rest. A voter is the mean of a cluster of three.`,
    );
    return {
      title: 'The cost of embed()',
      systems: [],
      tables: [
        ...inUse.map(({ table }) => table),
        {
          title: 'CPU time after long use, and when idle',
          columns: ['', BASELINE, 'this checkout', `× ${BASELINE}`, 'others'],
          rows,
          notes,
        },
      ],
      charts: [],
      notes: [
        'Starts and calls run without the NODE_ environment variables. NODE_EXTRA_CA_CERTS, for example, adds a fixed time to the start of any program, which brings the ratios closer to 1.',
      ],
      data: {
        inUse: Object.fromEntries(inUse.map(({ table, pairs }) => [table.title, pairs])),
        starts,
        lockfile,
        idle,
        etcd,
      },
    };
  });
}

function cells<Value>([released, current]: Pair<Value>, figure: (value: Value) => number): string[] {
  return [
    formatNumber(figure(released)),
    formatNumber(figure(current)),
    formatRatio(figure(current) / figure(released)),
  ];
}

async function measureStarts(
  context: Context,
  libraries: Pair<string>,
  { calls, repeats }: Plan,
): Promise<{ readonly starts: Pair<Starts>; readonly lockfile: number }> {
  const { scratch } = context;
  const port = await reservePorts(1);
  const original = scratch.make('original');
  context.log(`ageing a directory with ${formatCount(calls)} calls …`);
  await age({ dataDir: original, port, calls });
  const sideOf = (library: string) => {
    const agedDir = scratch.make('aged');
    cpSync(original, agedDir, { recursive: true });
    return { library, agedDir, fresh: [] as number[], aged: [] as number[] };
  };
  const sides = [sideOf(libraries[0]), sideOf(libraries[1])] as const;
  const lockfile: number[] = [];
  context.log('starts …');
  for (let round = 0; round <= repeats; round++) {
    for (const { library, agedDir, fresh, aged } of round % 2 === 0 ? sides : sides.toReversed()) {
      fresh.push(await runScript({ library, port, dataDir: scratch.make('fresh') }));
      aged.push(await runScript({ library, port, dataDir: agedDir }));
    }
    lockfile.push(await runScript({ dataDir: scratch.make('lockfile') }));
  }
  const summary = ({ fresh, aged }: (typeof sides)[0]): Starts => ({
    fresh: median(fresh.slice(1)),
    aged: median(aged.slice(1)),
  });
  return { starts: [summary(sides[0]), summary(sides[1])], lockfile: median(lockfile.slice(1)) };
}

async function measureIdle({ scratch }: Context, library: string, plan: Plan): Promise<Idle> {
  const withFleet = <Value>(size: number, use: (fleet: Fleet, application: Application) => Promise<Value>) =>
    withCleanups(async (cleanups) => {
      const application = new Application(scratch.make('idle'), library);
      const fleet = new Fleet(application, false);
      cleanups.push(() => application.killAll());
      cleanups.push(() => fleet.close());
      await fleet.create(size);
      return use(fleet, application);
    });
  const pidsOf = (instances: readonly Instance[]): number[] => instances.map(({ child }) => child.pid);
  const [host, voter] = await withFleet(3, async ({ instances }, application) => {
    const place = { port: await reservePorts(1), dataDir: join(application.directory, 'host') };
    const alone = application.start({ ...place, isEmbedded: true, isLoaded: false, isWitness: false });
    await application.ready(alone);
    return Promise.all([idlePercent([alone.pid], plan), idlePercent(pidsOf(instances), plan)]);
  });
  // A cluster has at most seven members.
  const nonMember = await withFleet(7, async (fleet) => {
    await fleet.add(1);
    return idlePercent(pidsOf(await fleet.withRole('no node')), plan);
  });
  return { host, voter, nonMember };
}

async function measureEtcd({ scratch }: Context, plan: Plan): Promise<number> {
  const etcd = await etcdSystem.start(scratch);
  try {
    const pids = (await etcd.processes()).map(({ pid }) => pid);
    return await idlePercent(pids, plan);
  } finally {
    await etcd.stop();
  }
}

/** Resolves to the mean CPU usage of the processes, in percent of a core. */
async function idlePercent(pids: readonly number[], { restMs, idleMs }: Plan): Promise<number> {
  await pause(restMs);
  const before = pids.map(readProcessUsage);
  await pause(idleMs);
  const seconds = pids.reduce((sum, pid, at) => sum + (cpuBetween(before[at], readProcessUsage(pid)) ?? Number.NaN), 0);
  return (100 * 1000 * seconds) / idleMs / pids.length;
}
