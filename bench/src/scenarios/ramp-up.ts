import type { LoadGenerator } from '../load/load-generator.ts';
import { median } from '../measure/statistics.ts';
import { formatCount } from '../report/format.ts';
import { type Context, freshPrefix } from './context.ts';

const MIN_COMPARED_PERIODS = 5;
const MAX_PERIODS = 300;
const MAX_RISE = 1.02;
const PERIODS_AFTER_REST = 3;

export const RAMP_UP_METHOD =
  'Before the first, each row ran until its rate had stopped rising. Rows that then rested were warmed again.';

interface Warmed {
  readonly name: string;
  readonly load: Pick<LoadGenerator, 'run'>;
}

/**
 * Runs unmeasured load on each system until its rate is level, for each number of workers. The JIT compilers of the
 * systems need very different times, and uncompiled code is several times slower. Throws if a rate keeps rising.
 */
export async function rampUp(
  context: Pick<Context, 'log'>,
  systems: readonly Warmed[],
  options: { readonly workers: readonly number[]; readonly warmUpMs: number },
): Promise<void> {
  const warm = async ({ name, load }: Warmed, isWarm: (rates: readonly number[]) => boolean): Promise<void> => {
    context.log(`warming up ${name} …`);
    // The highest load compiles most of the code soonest.
    for (const workers of options.workers.toSorted((one, other) => other - one)) {
      const period = { type: 'cycles', workers, warmUpMs: 0, measureMs: options.warmUpMs } as const;
      const rates: number[] = [];
      while (!isWarm(rates)) {
        if (rates.length === MAX_PERIODS) throw new Error(`the rate of ${name} is still rising: raise --warm-up`);
        const { cycles, seconds } = await load.run({ ...period, prefix: freshPrefix('warm-up') });
        rates.push(cycles / seconds);
      }
      context.log(`  workers ${workers}: ${rates.map((rate) => formatCount(rate)).join(' ')} cycles/s`);
    }
  };
  for (const system of systems) await warm(system, isLevel);
  // All but the last have rested meanwhile, and V8 discards optimized code in an idle process.
  for (const system of systems.slice(0, -1)) await warm(system, (rates) => rates.length === PERIODS_AFTER_REST);
}

function isLevel(rates: readonly number[]): boolean {
  // A long rise is gradual, so noise hides it in a short comparison.
  const count = Math.max(MIN_COMPARED_PERIODS, Math.floor(rates.length / 3));
  const before = rates.slice(-2 * count, -count);
  return before.length === count && median(rates.slice(-count)) <= MAX_RISE * median(before);
}
