import { median } from '../measure/statistics.ts';

/** A hot code path that is measured in isolation, in this process. */
export interface MicroCase {
  /** Names the measured code and its unit of work, such as `codec: encode a frame of 64 acquires, per message`. */
  readonly name: string;
  /** Divides the number of operations for a slow micro-benchmark: 100 runs a hundredth of them. Default 1. */
  readonly operationsDivisor?: number;
  /** Sets up the micro-benchmark. Called once, before the measurement. */
  prepare(): MicroRun | Promise<MicroRun>;
}

export interface MicroRun {
  /** Runs at least `operations` operations, and returns the actual number. Implementations must verify the results. */
  run(operations: number): number | Promise<number>;
  close?(): void | Promise<void>;
}

export interface MicroOptions {
  /** Operations per sample. An unmeasured warm-up runs the same number first. */
  readonly operations: number;
  readonly samples: number;
}

export interface MicroResult {
  readonly name: string;
  /** The median time per operation across the samples, in nanoseconds. `nanosMin` is the minimum. */
  readonly nanosMedian: number;
  readonly nanosMin: number;
  readonly operations: number;
}

interface Prepared {
  readonly name: string;
  readonly run: MicroRun;
  readonly perSample: number;
  readonly nanos: number[];
  operations: number;
}

/** Runs the micro-benchmarks with their samples interleaved, so that brief machine noise affects all of them alike. */
export async function runMicro(cases: readonly MicroCase[], options: MicroOptions): Promise<readonly MicroResult[]> {
  const prepared: Prepared[] = [];
  try {
    for (const each of cases) {
      const perSample = Math.max(1, Math.round(options.operations / (each.operationsDivisor ?? 1)));
      prepared.push({ name: each.name, run: await each.prepare(), perSample, nanos: [], operations: 0 });
    }
    for (const { run, perSample } of prepared) await run.run(perSample);
    for (let sample = 0; sample < options.samples; sample++) {
      for (const entry of prepared) {
        const begun = performance.now();
        const done = await entry.run.run(entry.perSample);
        entry.nanos.push(((performance.now() - begun) * 1e6) / done);
        entry.operations += done;
      }
    }
    return prepared.map(({ name, nanos, operations }) => ({
      name,
      nanosMedian: median(nanos),
      nanosMin: Math.min(...nanos),
      operations,
    }));
  } finally {
    for (const { run } of prepared) await run.close?.();
  }
}
