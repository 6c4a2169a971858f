/** Many embedded instances as real processes: deploys, scale-in, the cost of a tick, and the cost of learners. */
import type { LockClient } from '@lockd/client';
import { type Application, bundleLibrary, DEADLINE_MS, withApplication } from '../embedded/application.ts';
import { Fleet, type Instance } from '../embedded/fleet.ts';
import { readHistory, violationsIn } from '../embedded/history.ts';
import { withReleasedLibrary } from '../embedded/script.ts';
import { readProcessUsage } from '../measure/process-cpu.ts';
import { median } from '../measure/statistics.ts';
import { pause, waitUntil } from '../processes/children.ts';
import { formatCount, formatNumber, formatRatio } from '../report/format.ts';
import type { Findings } from '../report/report.ts';
import { type Context, freshPrefix } from './context.ts';

export interface FleetOptions {
  readonly instances: number;
  readonly records: number;
  readonly deploys: number;
  readonly minVoters: number;
  /** In seconds. */
  readonly sessionTtl: number;
}

export interface LearnersOptions {
  readonly repeats: number;
}

/** The last release with seven members. */
const BASELINE = '0.7.0';
const MAX_WAVE = 7;
const CONNECTIONS_PER_WAVE = 100;
const TICKS = 10;
const LOADS = [
  { name: '1 caller, pausing 50 ms', callers: 1, calls: 100, pauseMs: 50 },
  { name: '1 caller', callers: 1, calls: 500, pauseMs: 0 },
  { name: '64 callers', callers: 64, calls: 10_000, pauseMs: 0 },
] as const;

/** Rejects if the fleet loses a record or a held lock, or if a handover fails. */
export async function runFleet(context: Context, options: FleetOptions): Promise<Findings> {
  const { instances, records, deploys, minVoters, sessionTtl } = options;
  const rows: string[][] = [];
  const note = (what: string, value: number): void => {
    rows.push([what, formatNumber(value)]);
    context.log(`${what}: ${formatNumber(value)}`);
  };
  const time = async (what: string, step: () => Promise<void>): Promise<void> => {
    const beganMs = performance.now();
    await step();
    note(`${what}, s`, (performance.now() - beganMs) / 1000);
  };
  await withFleet(context, await bundleLibrary(), options, async (fleet, application) => {
    const { client } = fleet;
    const runJobs = (job: () => void): Promise<void> =>
      repeat(records, 256, (index) => client.once(`order/${index}`, { key: 'charge', keep: '1d' }, job));
    await runJobs(() => {});
    const anchor = await client.acquire('anchor');
    await time(`scale from 3 to ${instances}: until all are ready`, () => addInWaves(fleet, instances - 3));
    let isDeploying = true;
    const work = async (): Promise<void> => {
      while (isDeploying) await client.withLock('work', { wait: DEADLINE_MS }, () => pause(5));
    };
    const failure = work().then(() => undefined, String);
    for (let deploy = 1; deploy <= deploys; deploy++) {
      const blue = fleet.instances;
      await time(`blue-green deploy ${deploy}: until the new instances are ready`, () => addInWaves(fleet, instances));
      await time(`blue-green deploy ${deploy}: until the old instances have exited`, () => fleet.stop(blue));
      await fleet.threeVoters();
    }
    isDeploying = false;
    if ((await failure) !== undefined) throw new Error(`a call has failed during a deploy: ${await failure}`);
    const tick = await measureTicks(fleet, application);
    note('one tick of a schedule: log entries', tick.entries);
    note("one second with one tick: the leader's CPU time, ms", tick.cpuMs);
    await time('scale to 3, oldest first', () => fleet.stop(fleet.instances.slice(0, -3)));
    await fleet.threeVoters();
    await runJobs(() => {
      throw new Error('a record was lost');
    });
    const violations = violationsIn(readHistory(application.history));
    if (!anchor.held) violations.push(`the lock that was held throughout is lost: ${String(anchor.signal.reason)}`);
    if (violations.length > 0) throw new Error(`the fleet has failed:\n${violations.join('\n')}`);
  });
  const title = `${instances} instances, ${formatCount(records)} records, minVoters: ${minVoters}, sessionTtl: ${sessionTtl} s`;
  const notes = [
    'Every instance is a process on this machine, with a new address and an empty data directory. One caller takes locks during the deploys. Instances start a few at a time, and stop together, with the default `handover`. No handover failed, every record was found at the end, and one lock stayed held throughout.',
  ];
  const tables = [{ title, columns: ['measurement', 'value'], rows, notes }];
  return { title: 'A fleet of embedded instances', systems: [], tables, charts: [], notes: [], data: rows };
}

/** Each starting instance connects to all others. Dozens at once would starve the voters, which share these cores. */
async function addInWaves(fleet: Fleet, count: number): Promise<void> {
  for (let left = count; left > 0; ) {
    const wave = Math.min(left, MAX_WAVE, Math.ceil(CONNECTIONS_PER_WAVE / fleet.instances.length));
    await fleet.add(wave);
    left -= wave;
  }
}

async function measureTicks(fleet: Fleet, { history }: Application): Promise<{ entries: number; cpuMs: number }> {
  const ticks = (): number => readHistory(history, 'tick').length;
  const cpuMs = await leaderClock(fleet);
  const readAfter = async (count: number): Promise<{ index: number; cpuMs: number }> => {
    await waitUntil('ticks', () => ticks() >= count, DEADLINE_MS);
    await pause(500);
    return { index: (await fleet.client.status()).commitIndex, cpuMs: cpuMs() };
  };
  for (const { child } of fleet.instances) child.child.kill('SIGHUP');
  const before = await readAfter(TICKS);
  const after = await readAfter(2 * TICKS);
  return { entries: (after.index - before.index) / TICKS, cpuMs: (after.cpuMs - before.cpuMs) / TICKS };
}

/** Measures the leader's CPU time for a call, with six and with nine followers. The clusters take turns. */
export async function runLearners(context: Context, { repeats }: LearnersOptions): Promise<Findings> {
  const current = await bundleLibrary();
  const costsOf = (library: string, members: number): Promise<number[]> =>
    withFleet(context, library, {}, async (fleet) => {
      await fleet.add(members - 3);
      const cpuMs = await leaderClock(fleet);
      await lock(fleet.client, { callers: 4, calls: 6000, pauseMs: 0 });
      const costs: number[] = [];
      for (const load of LOADS) {
        const beforeMs = cpuMs();
        await lock(fleet.client, load);
        costs.push((1000 * (cpuMs() - beforeMs)) / load.calls);
      }
      context.log(`${members - 1} followers: ${costs.map(formatCount).join(', ')} µs`);
      return costs;
    });
  const rounds: Record<'released' | 'six' | 'nine', number[]>[] = [];
  await withReleasedLibrary(BASELINE, async (released) => {
    while (rounds.length < repeats)
      rounds.push({
        released: await costsOf(released, 7),
        six: await costsOf(current, 7),
        nine: await costsOf(current, 10),
      });
  });
  const rows = LOADS.map(({ name }, at) => {
    const costOf = (cluster: keyof (typeof rounds)[number]): number =>
      median(rounds.map((round) => round[cluster][at] as number));
    const [released, six, nine] = [costOf('released'), costOf('six'), costOf('nine')];
    return [name, ...[released, six, nine].map(formatCount), formatRatio(nine / six), formatRatio(nine / released)];
  });
  const table = {
    title: "CPU time of the leader's process for one withLock, in µs",
    columns: ['load', `six followers, ${BASELINE}`, 'six', 'nine', 'nine / six', `nine / ${BASELINE}`],
    rows,
    notes: [`Medians of ${repeats} warm clusters each. Two followers are voters. The time includes heartbeats.`],
  };
  return { title: 'The cost of learners', systems: [], tables: [table], charts: [], notes: [], data: rounds };
}

function withFleet<Result>(
  { scratch }: Context,
  library: string,
  { minVoters, sessionTtl }: Partial<FleetOptions>,
  use: (fleet: Fleet, application: Application) => Promise<Result>,
): Promise<Result> {
  return withApplication(scratch, library, async (application) => {
    const fleet = new Fleet(application, false, minVoters, sessionTtl && 1000 * sessionTtl);
    try {
      await fleet.create(3);
      return await use(fleet, application);
    } finally {
      await fleet.close();
    }
  });
}

/** Resolves to a function that reads the CPU time of the current leader, in milliseconds. */
async function leaderClock(fleet: Fleet): Promise<() => number> {
  const [{ child }] = (await fleet.withRole('leader')) as [Instance];
  return () => 1000 * (readProcessUsage(child.pid)?.cpuSeconds ?? Number.NaN);
}

function lock(
  client: LockClient,
  { calls, callers, pauseMs }: Record<'calls' | 'callers' | 'pauseMs', number>,
): Promise<void> {
  const prefix = freshPrefix('learners');
  return repeat(calls, callers, async (index) => {
    await client.withLock(`${prefix}/${index}`, () => {});
    if (pauseMs > 0) await pause(pauseMs);
  });
}

async function repeat(calls: number, callers: number, call: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < calls) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
}
