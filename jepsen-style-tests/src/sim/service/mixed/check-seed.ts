import { inspect } from 'node:util';
import fc from 'fast-check';
import { Violation } from '../../world/violation.ts';
import { programs } from './generator.ts';
import type { Program } from './program.ts';
import { type RunSettings, runProgram } from './run-program.ts';

export const PROGRAMS_PER_SEED = 5;

export interface SeedSettings extends Pick<RunSettings, 'level'> {
  /** Longest real time for one seed, including the shrinking of a failure. */
  readonly limitMs: number;
}

/** Runs the programs of one seed. Returns a report on the smallest failing program, or undefined if all pass. */
export async function checkSeed(seed: number, { level, limitMs }: SeedSettings): Promise<string | undefined> {
  let broken: string | undefined;
  const property = fc.asyncProperty(programs(seed), async (program) => {
    try {
      await runProgram(program, { level });
    } catch (error) {
      const promise = error instanceof Violation ? error.promise : 'no crash';
      // While shrinking, count only violations of the same guarantee as failures, so that it does not drift to another
      // bug.
      broken ??= promise;
      if (promise === broken) throw error;
    }
  });
  const { counterexample, errorInstance } = await fc.check(property, {
    seed,
    numRuns: PROGRAMS_PER_SEED,
    unbiased: true,
    interruptAfterTimeLimit: limitMs,
  });
  return counterexample === null ? undefined : report(seed, level, counterexample[0], errorInstance);
}

async function report(seed: number, level: number | undefined, program: Program, error: unknown): Promise<string> {
  const trace: string[] = [];
  await runProgram(program, { level, trace: (line) => trace.push(line) }).catch(() => {});
  return [
    `FAIL ${error instanceof Violation ? error.message : inspect(error)}`,
    `replay: npm run programs -- --seed ${seed}${level === undefined ? '' : ` --level ${level}`}`,
    inspect(structuredClone(program), { depth: null, breakLength: 140, compact: 6 }),
    ...trace,
  ].join('\n');
}
