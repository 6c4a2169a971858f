/** Compares ways to take locks by measuring them in interleaved rounds, each against a baseline in the same round. */

import type { DriverSpec } from '../drivers/driver.ts';
import { LoadGenerator } from '../load/load-generator.ts';
import { median } from '../measure/statistics.ts';
import { formatCount, formatMillis, formatNumber, formatRatio } from '../report/format.ts';
import type { Table } from '../report/report.ts';
import type { RunningSystem } from '../systems/system.ts';
import { type Context, freshPrefix, SESSION_TTL_MS, type Timing } from './context.ts';
import { countErrors, cpuPerThousand, measure, medianOf, type Sample } from './measure.ts';
import { RAMP_UP_METHOD, rampUp } from './ramp-up.ts';
import { errorText } from './w1-uncontended.ts';

/** One candidate in a throughput comparison: a load generator and the lock service that it is connected to. */
export interface Contender {
  readonly name: string;
  /** The name of the contender that serves as the baseline for this contender's speed ratio. */
  readonly baseline: string;
  readonly system: Pick<RunningSystem, 'processes'>;
  readonly load: LoadGenerator;
}

/** The samples of one compared lock API at one number of workers, one sample per round. */
export interface Row {
  readonly name: string;
  readonly baseline: string;
  readonly workers: number;
  readonly samples: Sample[];
}

export interface PairedOptions extends Timing {
  readonly workers: readonly number[];
}

export const QUIET_CALLS_PER_SECOND = 20;

/** Starts a load generator with one client, and adds a function that stops it to `cleanups`. */
export async function connectLoad(
  cleanups: Cleanups,
  spec: DriverSpec,
  workers: readonly number[],
  nodeOptions: readonly string[] = [],
): Promise<LoadGenerator> {
  const load = new LoadGenerator(nodeOptions);
  cleanups.push(() => load.stop());
  await load.connect(spec, {
    connections: 1,
    workers: Math.max(...workers),
    usage: 'uncontended',
    ttlMs: SESSION_TTL_MS,
  });
  return load;
}

export type Cleanups = (() => Promise<void>)[];

/** Runs `action`, and then the cleanups that it has added, in reverse order. */
export async function withCleanups<Value>(action: (cleanups: Cleanups) => Promise<Value>): Promise<Value> {
  const cleanups: Cleanups = [];
  try {
    return await action(cleanups);
  } finally {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  }
}

export async function measureInTurns(
  context: Context,
  contenders: readonly Contender[],
  { workers: loads, repeats, warmUpMs, measureMs }: PairedOptions,
  pace: { readonly intervalMs?: number } = {},
): Promise<readonly Row[]> {
  await rampUp(context, contenders, { workers: loads, warmUpMs });
  const cells = loads.flatMap((workers) =>
    contenders.map((contender): readonly [Contender, Row] => [
      contender,
      { name: contender.name, baseline: contender.baseline, workers, samples: [] },
    ]),
  );
  for (let round = 1; round <= repeats; round++) {
    // The order alternates, so that drift in the machine's speed favors no contender.
    for (const [{ system, load }, { name, workers, samples }] of round % 2 === 1 ? cells : cells.toReversed()) {
      const prefix = freshPrefix('paired');
      const sample = await measure(system, load, { type: 'cycles', prefix, workers, warmUpMs, measureMs, ...pace });
      const figure = `${formatCount(sample.cyclesPerSecond)} cycles/s${errorText(sample.errors)}`;
      context.log(`${round}/${repeats} ${name}, workers ${workers}: ${figure}`);
      samples.push(sample);
    }
  }
  return cells.map(([, row]) => row);
}

/**
 * Returns, for each round, the row's `speed` divided by its baseline's. Returns an empty array if the row is itself a
 * baseline, or if its baseline was not measured.
 */
export function pairedRatios(row: Row, rows: readonly Row[], speed: (sample: Sample) => number): readonly number[] {
  const baseline = rows.find(({ name, workers }) => name === row.baseline && workers === row.workers);
  if (baseline === undefined || baseline === row) return [];
  return row.samples.map((sample, round) => speed(sample) / speed(baseline.samples[round] as Sample));
}

/** Formats speed ratios as two table cells: their median and their range. */
export function ratioCells(ratios: readonly number[]): readonly [string, string] {
  if (ratios.length === 0) return ['', ''];
  const range = `${formatNumber(Math.min(...ratios))} to ${formatNumber(Math.max(...ratios))}`;
  return [formatRatio(median(ratios)), range];
}

/** Formats the median CPU time of a cycle, summed over the processes with the given roles. */
export function formatCpuMicros(samples: readonly Sample[], ...roles: Parameters<typeof cpuPerThousand>[1][]): string {
  const ms = medianOf(samples, (sample) => cpuPerThousand(sample, ...roles));
  return formatCount(ms === undefined ? undefined : ms * 1000);
}

/** Builds the table of a throughput comparison. `baseline` is the heading of the column with the speed ratios. */
export function throughputTable(title: string, baseline: string, rows: readonly Row[], timing: Timing): Table {
  return {
    title,
    columns: ['call', 'workers', 'cycles/s', baseline, 'range', 'p99 ms', 'client CPU µs', 'server CPU µs', 'errors'],
    rows: rows.map((row) => [
      row.name,
      String(row.workers),
      formatCount(medianOf(row.samples, (sample) => sample.cyclesPerSecond)),
      ...ratioCells(pairedRatios(row, rows, (sample) => sample.cyclesPerSecond)),
      formatMillis(medianOf(row.samples, (sample) => sample.acquire.p99)),
      formatCpuMicros(row.samples, 'client'),
      formatCpuMicros(row.samples, 'leader', 'follower', 'server'),
      formatCount(countErrors(row.samples)),
    ]),
    notes: [
      `One client process and a closed loop. Medians of ${timing.repeats} rounds of ${timing.measureMs / 1000} s, in which the calls take turns. ${RAMP_UP_METHOD} A ratio is the median of the ratios within each round, and the range shows the smallest and the largest. CPU time is per cycle, and that of all servers together.`,
    ],
  };
}

/** Builds the table of calls at a low rate. `baseline` is the heading of the column with the speed ratios. */
export function quietTable(title: string, baseline: string, rows: readonly Row[], method: string): Table {
  return {
    title: `${QUIET_CALLS_PER_SECOND} calls a second, ${title}`,
    columns: ['call', 'p50 ms', baseline, 'range', 'p99 ms', 'errors'],
    rows: rows.map((row) => [
      row.name,
      formatMillis(medianOf(row.samples, (sample) => sample.acquire.p50)),
      ...ratioCells(pairedRatios(row, rows, (sample) => 1 / sample.acquire.p50)),
      formatMillis(medianOf(row.samples, (sample) => sample.acquire.p99)),
      formatCount(countErrors(row.samples)),
    ]),
    notes: [`${method} Speed is the inverse of p50.`],
  };
}
