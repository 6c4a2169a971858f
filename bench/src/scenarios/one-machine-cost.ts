/** The part of `cost` that measures starts, calls and takeovers with `peers: 'this-machine'`, in paired rounds. */
import { execFileSync } from 'node:child_process';
import { reservePorts } from '@lockd/testkit';
import { Caller } from '../embedded/caller.ts';
import type { CallerSettings, CallerTask } from '../embedded/caller-process.ts';
import { median } from '../measure/statistics.ts';
import { formatCount, formatNumber, formatRatio } from '../report/format.ts';
import type { Table } from '../report/report.ts';
import type { Context } from './context.ts';
import { type Cleanups, withCleanups } from './paired.ts';

/** Something of the released version, and the same of this checkout. */
export type Pair<Value> = readonly [released: Value, current: Value];

export interface OneMachinePlan {
  /** How often everything is repeated with new processes, because equal processes differ by several percent. */
  readonly passes: number;
  /** Rounds of each measurement in one pass. */
  readonly rounds: number;
  readonly warmUpCalls: number;
  readonly heldLocks: number;
}

/** Figures by the heading of their row. */
type Figures = Readonly<Record<string, number>>;

const MANY_CALLERS = 256;
const ONE_CALLER: CallerTask = { call: 'withLock', calls: 200, callers: 1 };
const BUSY: CallerTask = { call: 'withLock', calls: 20 * MANY_CALLERS, callers: MANY_CALLERS };

/** Measures both builds in turn, and keeps each pair of figures. */
class Rounds {
  readonly pairs: Record<string, Pair<number>[]> = {};
  pass = 0;

  async measure<Side>(count: number, sides: Pair<Side>, measure: (side: Side) => Promise<Figures>): Promise<void> {
    for (let round = 0; round < count; round++) {
      const figures: Figures[] = [];
      // The order alternates, so that drift in the machine's speed favors neither build.
      const order = (this.pass + round) % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const);
      for (const side of order) figures[side] = await measure(sides[side]);
      const [released = {}, current = {}] = figures;
      for (const [row, figure] of Object.entries(released))
        this.pairs[row] = [...(this.pairs[row] ?? []), [figure, current[row] as number]];
    }
  }
}

export async function measureOneMachine(
  context: Context,
  { node, baseline, libraries }: { readonly node: string; readonly baseline: string; readonly libraries: Pair<string> },
  plan: OneMachinePlan,
): Promise<{ readonly table: Table; readonly pairs: Readonly<Record<string, readonly Pair<number>[]>> }> {
  const title = `'this-machine' on Node.js ${execFileSync(node, ['-p', 'process.versions.node']).toString().trim()}`;
  const placeOf = async (library: string): Promise<CallerSettings> => ({
    library,
    dataDir: context.scratch.make('calls'),
    port: await reservePorts(1),
  });
  const rounds = new Rounds();
  for (; rounds.pass < plan.passes; rounds.pass++) {
    context.log(`${rounds.pass + 1}/${plan.passes} ${title} …`);
    for (const part of [measureStarts, measureCalls]) {
      const places = [await placeOf(libraries[0]), await placeOf(libraries[1])] as const;
      await withCleanups((cleanups) =>
        part(rounds, [starter(context, node, places[0], cleanups), starter(context, node, places[1], cleanups)], plan),
      );
    }
  }
  const table = {
    title,
    columns: ['', baseline, 'this checkout', `× ${baseline}`, 'quartiles', 'pairs'],
    rows: Object.entries(rounds.pairs).map(([row, pairs]) => [row, ...pairedCells(pairs)]),
    notes: [
      `Medians. The builds take turns, in ${plan.passes} passes with new processes. A ratio is the median of the ratios within each pair, and half of those lie between the quartiles. A directory's first start is not measured, nor are a host's first ${formatCount(plan.warmUpCalls)} calls. The compile cache is empty in a new container.`,
    ],
  };
  return { table, pairs: rounds.pairs };
}

/** Starts a process on one build's directory, and resolves after its first lock. */
type Start = (cache?: 'empty cache') => Promise<Caller>;

function starter({ scratch }: Context, node: string, place: CallerSettings, cleanups: Cleanups): Start {
  return async (cache) => {
    const caller = new Caller(node, place, cache && { TMPDIR: scratch.make('temporary') });
    cleanups.push(() => caller.kill());
    await caller.started;
    return caller;
  };
}

async function measureStarts(rounds: Rounds, starts: Pair<Start>, plan: OneMachinePlan): Promise<void> {
  for (const start of starts) await (await start()).close();
  await rounds.measure(plan.rounds, starts, async (start) => {
    const cold = await start('empty cache');
    await cold.close();
    const host = await start();
    const guest = await start();
    await host.kill();
    const takeover = await guest.perform({ ...ONE_CALLER, calls: 1 });
    await guest.close();
    const [ofHost, ofGuest] = [await host.started, await guest.started];
    return {
      'CPU to the first lock, guest, ms': ofGuest.cpuMs,
      'CPU to the first lock, host, ms': ofHost.cpuMs,
      'the same with an empty compile cache, ms': (await cold.started).cpuMs,
      'RSS at the first lock, guest, MiB': ofGuest.rssMib,
      'RSS at the first lock, host, MiB': ofHost.rssMib,
      'next lock after kill -9 of the host, ms': takeover.wallMs,
    };
  });
}

async function measureCalls(rounds: Rounds, starts: Pair<Start>, plan: OneMachinePlan): Promise<void> {
  const hosts = [await starts[0](), await starts[1]()] as const;
  await Promise.all(hosts.map((host) => host.perform({ ...ONE_CALLER, calls: plan.warmUpCalls })));
  await rounds.measure(2 * plan.rounds, hosts, async (host) => {
    const { cpuMs, wallMs } = await host.perform(ONE_CALLER);
    return {
      "CPU of one caller's withLock, µs": (1000 * cpuMs) / ONE_CALLER.calls,
      "time of one caller's withLock, µs": (1000 * wallMs) / ONE_CALLER.calls,
    };
  });
  const busy = async (host: Caller, load: string, memory: string): Promise<Figures> => {
    const { wallMs, p99Ms, rssMib } = await host.perform(BUSY);
    return {
      [`${load}, calls/s`]: (1000 * BUSY.calls) / wallMs,
      [`${load}, p99 ms`]: p99Ms,
      [`${memory}, MiB`]: rssMib,
    };
  };
  await Promise.all(hosts.map((host) => host.perform(BUSY)));
  await rounds.measure(plan.rounds, hosts, (host) => busy(host, `${MANY_CALLERS} callers`, 'RSS of a busy host'));
  const table = `${formatCount(plan.heldLocks)} locks`;
  await rounds.measure(1, hosts, async (host) => ({
    [`acquiring ${table}, ms`]: (await host.perform({ ...BUSY, call: 'acquire', calls: plan.heldLocks })).wallMs,
  }));
  await rounds.measure(plan.rounds, hosts, (host) =>
    busy(host, `${MANY_CALLERS} callers beside ${table}`, `RSS with ${table}`),
  );
}

/** Returns the median of each build, the median and the quartiles of the ratios, and the number of pairs. */
export function pairedCells(pairs: readonly Pair<number>[]): string[] {
  const ratios = pairs.map(([released, current]) => current / released).sort((a, b) => a - b);
  const half = Math.ceil(ratios.length / 2);
  return [
    formatNumber(median(pairs.map(([released]) => released))),
    formatNumber(median(pairs.map(([, current]) => current))),
    formatRatio(median(ratios)),
    `${formatNumber(median(ratios.slice(0, half)))} to ${formatNumber(median(ratios.slice(-half)))}`,
    String(pairs.length),
  ];
}
