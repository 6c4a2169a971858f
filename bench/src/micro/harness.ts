import { median } from '../measure/statistics.ts';

/** A hot code path that is measured in isolation, in this process. */
export interface MicroCase {
  /** Names the code and one operation of it, such as `codec: encode a frame of 64 acquires, per message`. */
  readonly name: string;
  /** A slow case does only this fraction of the operations: 100 means a hundredth. Default 1. */
  readonly operationsDivisor?: number;
  /** Prepares the data of the case. Called once, before the time is measured. */
  prepare(): MicroRun | Promise<MicroRun>;
}

export interface MicroRun {
  /** Does `operations` operations or a few more, and returns how many. It must check their results. */
  run(operations: number): number | Promise<number>;
  close?(): void | Promise<void>;
}

export interface MicroOptions {
  /** Operations in each sample. The same number runs first without being measured. */
  readonly operations: number;
  readonly samples: number;
}

export interface MicroResult {
  readonly name: string;
  /** Median and minimum of the samples, in nanoseconds for one operation. */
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

/** Runs the cases. Their samples take turns, so that a short disturbance of the machine affects all of them. */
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
