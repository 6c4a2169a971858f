import type { LoadGenerator } from '../load/load-generator.ts';
import type { Workload, WorkloadResult } from '../load/workload.ts';
import { Histogram, type HistogramSummary } from '../measure/histogram.ts';
import { CpuAccount, type ProcessCost } from '../measure/process-group.ts';
import { median } from '../measure/statistics.ts';
import type { RunningSystem } from '../systems/system.ts';

/** The result of running a workload once against one lock service. */
export interface Sample {
  readonly cyclesPerSecond: number;
  readonly cycles: number;
  /** Latency of the acquires, in microseconds. */
  readonly acquire: HistogramSummary;
  readonly handOff?: HistogramSummary;
  readonly grantsByWorker?: readonly number[];
  readonly processes: readonly ProcessCost[];
  readonly errors: Readonly<Record<string, number>>;
}

/** Runs a workload, and measures the CPU time and memory of all server processes and of the load generator. */
export async function measure(
  system: Pick<RunningSystem, 'processes'>,
  load: LoadGenerator,
  workload: Workload,
): Promise<Sample> {
  const servers = await system.processes();
  const account = new CpuAccount([...servers, { role: 'client', name: 'client', pid: load.pid }]);
  // Some workloads have no warm-up and never call the phase listener. Their whole run is measured.
  let ended = false;
  account.begin();
  const result: WorkloadResult = await load.run(workload, (phase) => {
    ended = phase === 'measured';
    if (ended) account.end();
    else account.begin();
  });
  if (!ended) account.end();
  return {
    cyclesPerSecond: result.cycles / result.seconds,
    cycles: result.cycles,
    acquire: Histogram.fromData(result.acquire).summary(),
    ...(result.handOff === undefined ? {} : { handOff: Histogram.fromData(result.handOff).summary() }),
    ...(result.grantsByWorker === undefined ? {} : { grantsByWorker: result.grantsByWorker }),
    processes: account.costs(),
    errors: result.errors,
  };
}

/**
 * Returns the CPU seconds per 1,000 acquire-release cycles, summed over the processes with the given roles. Returns
 * `undefined` if a measurement is missing.
 */
export function cpuPerThousand(sample: Sample, ...roles: readonly ProcessCost['role'][]): number | undefined {
  const chosen = sample.processes.filter((cost) => roles.includes(cost.role));
  if (chosen.length === 0 || sample.cycles === 0) return undefined;
  let sum = 0;
  for (const { cpuSeconds } of chosen) {
    if (cpuSeconds === undefined) return undefined;
    sum += cpuSeconds;
  }
  return (sum / sample.cycles) * 1000;
}

/** The largest resident memory of a process with one of the roles. */
export function largestRss(sample: Sample, ...roles: readonly ProcessCost['role'][]): number | undefined {
  const values = sample.processes.filter((cost) => roles.includes(cost.role)).map((cost) => cost.rssBytes ?? 0);
  return values.length === 0 ? undefined : Math.max(...values);
}

/** Returns the median of `figure` over the samples, ignoring those for which it is undefined. */
export function medianOf(
  samples: readonly Sample[],
  figure: (sample: Sample) => number | undefined,
): number | undefined {
  const values = samples.map(figure).filter((value) => value !== undefined);
  return values.length === 0 ? undefined : median(values);
}

export function countErrors(samples: readonly Sample[]): number {
  return samples.flatMap(({ errors }) => Object.values(errors)).reduce((sum, count) => sum + count, 0);
}
