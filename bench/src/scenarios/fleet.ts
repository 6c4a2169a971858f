/** Many embedded instances as real processes: deploys, scale-in, the cost of a tick, and the cost of learners. */
import type { LockClient } from '@lockd/client';
import { type Application, bundleLibrary, DEADLINE_MS, withApplication } from '../embedded/application.ts';
import { Fleet, type Role } from '../embedded/fleet.ts';
import { readHistory, violationsIn } from '../embedded/history.ts';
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

const MAX_WAVE = 7;
const CONNECTIONS_PER_WAVE = 100;
const TICKS = 10;

/** CPU time for one call, in microseconds. */
type Cost = Readonly<Record<'leader' | 'voters', number>>;

interface Load {
  readonly name: string;
  readonly callers: number;
  readonly calls: number;
  readonly call: (client: LockClient, name: string) => Promise<unknown>;
}

const lock: Load['call'] = (client, name) => client.withLock(name, () => {});
const LOADS: readonly Load[] = [
  {
    name: 'withLock, 1 caller, pausing 50 ms',
    callers: 1,
    calls: 60,
    call: (client, name) => lock(client, name).then(() => pause(50)),
  },
  { name: 'withLock, 1 caller', callers: 1, calls: 300, call: lock },
  { name: 'withLock, 64 callers', callers: 64, calls: 10_000, call: lock },
  { name: 'inspect, 1 caller', callers: 1, calls: 1000, call: (client, name) => client.inspect(name) },
];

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
  await withFleet(context, options, async (fleet, application) => {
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
  for (let left = count; left > 0;) {
    const wave = Math.min(left, MAX_WAVE, Math.ceil(CONNECTIONS_PER_WAVE / fleet.instances.length));
    await fleet.add(wave);
    left -= wave;
  }
}

async function measureTicks(fleet: Fleet, { history }: Application): Promise<{ entries: number; cpuMs: number }> {
  const ticks = (): number => readHistory(history, 'tick').length;
  const cpuMs = await cpuClock(fleet, 'leader');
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

/**
 * Measures the leader's CPU time for a call, with six and with nine followers. One cluster grows and shrinks, because
 * separate leaders differ by more than three learners cost.
 */
export async function runLearners(context: Context, { repeats }: LearnersOptions): Promise<Findings> {
  const rounds: Record<'six' | 'nine', Cost[]>[] = [];
  await withFleet(context, {}, async (fleet) => {
    await fleet.add(4);
    await measureCalls(context, fleet);
    while (rounds.length < repeats) {
      const six = await measureCalls(context, fleet);
      await fleet.add(3);
      rounds.push({ six, nine: await measureCalls(context, fleet) });
      await fleet.stop(fleet.instances.slice(-3));
    }
  });
  const rows = LOADS.map(({ name }, at) => {
    const pairs = rounds.map(({ six, nine }) => ({ six: six[at] as Cost, nine: nine[at] as Cost }));
    const costs = [median(pairs.map(({ six }) => six.leader)), median(pairs.map(({ nine }) => nine.leader))];
    const ratio = median(pairs.map(({ six, nine }) => nine.leader / six.leader));
    const corrected = pairs.map(({ six, nine }) => nine.leader / six.leader / (nine.voters / six.voters));
    const ratios = [ratio, median(corrected), Math.min(...corrected), Math.max(...corrected)];
    return [name, ...costs.map(formatCount), ...ratios.map(formatRatio)];
  });
  const table = {
    title: "CPU time of the leader's process for one call, in µs",
    columns: ['load', 'six followers', 'nine', 'nine / six', 'corrected', 'smallest', 'largest'],
    rows,
    notes: [
      `Medians of ${repeats} rounds, in each of which one warm cluster has six followers and then nine. Ratios are taken within a round. Two followers are voters. The time includes heartbeats.`,
      'Three more processes on the same cores slow every process down. The corrected ratio is divided by that of the two other voters, which send the learners no entries. The last two columns give its range.',
    ],
  };
  return { title: 'The cost of learners', systems: [], tables: [table], charts: [], notes: [], data: rounds };
}

async function measureCalls(context: Context, fleet: Fleet): Promise<Cost[]> {
  const [leaderMs, votersMs] = [await cpuClock(fleet, 'leader'), await cpuClock(fleet, 'follower')];
  const run = ({ calls, callers, call }: Omit<Load, 'name'>): Promise<void> => {
    const prefix = freshPrefix('learners');
    return repeat(calls, callers, (index) => call(fleet.client, `${prefix}/${index}`));
  };
  // New learners must warm up first.
  await run({ calls: 3000, callers: 16, call: lock });
  const costs: Cost[] = [];
  for (const load of LOADS) {
    const before = { leader: leaderMs(), voters: votersMs() };
    await run(load);
    const perCall = (ms: number): number => (1000 * ms) / load.calls;
    costs.push({ leader: perCall(leaderMs() - before.leader), voters: perCall(votersMs() - before.voters) });
  }
  context.log(
    `${fleet.instances.length - 1} followers: ${costs.map(({ leader }) => formatCount(leader)).join(', ')} µs`,
  );
  return costs;
}

async function withFleet<Result>(
  { scratch }: Context,
  { minVoters, sessionTtl }: Partial<FleetOptions>,
  use: (fleet: Fleet, application: Application) => Promise<Result>,
): Promise<Result> {
  return withApplication(scratch, await bundleLibrary(), async (application) => {
    const fleet = new Fleet(application, false, minVoters, sessionTtl && 1000 * sessionTtl);
    try {
      await fleet.create(3);
      return await use(fleet, application);
    } finally {
      await fleet.close();
    }
  });
}

/** Resolves to a function that reads the total CPU time of the instances that now have this role, in milliseconds. */
async function cpuClock(fleet: Fleet, role: Role): Promise<() => number> {
  const instances = await fleet.withRole(role);
  return () =>
    instances.reduce((sum, { child }) => sum + 1000 * (readProcessUsage(child.pid)?.cpuSeconds ?? Number.NaN), 0);
}

async function repeat(calls: number, callers: number, call: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < calls) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
}
