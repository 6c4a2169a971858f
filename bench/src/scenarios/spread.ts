/** `spread` through a start, two deploys and a crash: how many items move, for how long they lack an owner, and traffic. */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@lockd/testkit';
import { formatCount, formatNumber } from '../report/format.ts';
import type { Findings, Table } from '../report/report.ts';
import { type Counts, Instances } from '../spread/instances.ts';
import { startLockd } from '../systems/lockd-system.ts';
import type { Context } from './context.ts';

export interface SpreadOptions {
  readonly items: readonly number[];
  readonly instances: readonly number[];
  /** The seconds between two steps of a deploy. */
  readonly step: number;
}

interface Phase extends Counts {
  readonly name: string;
  readonly shares: readonly number[];
}

/** Longer than the delay after which running items move, so that each phase includes its balancing. */
const REST_MS = 35_000;
const IDLE_MS = 60_000;
const SETTLE_DEADLINE_MS = 180_000;

export async function runSpread(context: Context, options: SpreadOptions): Promise<Findings> {
  const tables: Table[] = [];
  for (const itemCount of options.items)
    for (const size of options.instances) {
      const title = `${formatCount(itemCount)} items on ${size} instances`;
      context.log(`${title} …`);
      const lockd = await startLockd(context.scratch, { nodes: 3 });
      const instances = new Instances(lockd.endpoints, itemCount);
      try {
        tables.push(tableOf(title, await measure(instances, itemCount, size, 1000 * options.step)));
      } finally {
        await instances.closeAll();
        await lockd.stop();
      }
    }
  const notes = [
    `Three standalone nodes. The instances are clients in one process, and their functions only wait for the abort. A deploy replaces every instance, with ${options.step} s between its steps.`,
    `Each row lasts until the shares are equal, and at least ${REST_MS / 1000} s after its last step. A move is a start of an item that has had an owner. The time without an owner is that of the moved items. Traffic is what all instances send and receive.`,
  ];
  return { title: 'spread', systems: [], tables, charts: [], notes, data: {} };
}

async function measure(instances: Instances, itemCount: number, size: number, stepMs: number): Promise<Phase[]> {
  const phases: Phase[] = [];
  const isSettled = (): boolean => {
    const { shares } = instances;
    return shares.reduce((sum, share) => sum + share) === itemCount && Math.max(...shares) - Math.min(...shares) <= 1;
  };
  const phase = async (name: string, steps: readonly (() => Promise<void>)[], gapMs: number, restMs: number) => {
    instances.resetCounts();
    for (const step of steps) await step().then(() => sleep(gapMs));
    await sleep(restMs);
    await until(`equal shares after "${name}"`, isSettled, SETTLE_DEADLINE_MS);
    phases.push({ ...instances.counts, name, shares: instances.shares });
  };
  const [start, close] = [() => instances.start(), () => instances.closeOldest()];
  const repeated = (...steps: (() => Promise<void>)[]) => Array.from({ length: size }, () => steps).flat();
  await phase('cold start', repeated(start), 200, REST_MS);
  await phase('deploy, start first', repeated(start, close), stepMs, REST_MS);
  await phase('idle minute', [], 0, IDLE_MS);
  await phase('deploy, stop first', repeated(close, start), stepMs, REST_MS);
  await phase('crash of one', [() => instances.crashOldest()], 0, REST_MS);
  return phases;
}

function tableOf(title: string, phases: readonly Phase[]): Table {
  return {
    title,
    columns: ['', 'shares', 'moves', 'without an owner, mean, ms', 'longest, ms', 'traffic, kB'],
    rows: phases.map(({ name, shares, gapsMs, bytes }) => [
      name,
      [...new Set([Math.min(...shares), Math.max(...shares)])].map(formatCount).join('–'),
      formatCount(gapsMs.length),
      formatCount(gapsMs.reduce((sum, ms) => sum + ms, 0) / gapsMs.length),
      formatCount(Math.max(...gapsMs)),
      formatNumber(bytes / 1000, 2),
    ]),
  };
}
