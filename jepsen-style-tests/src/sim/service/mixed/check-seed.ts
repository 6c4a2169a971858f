import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { Violation } from '../../world/violation.ts';
import { programs } from './generator.ts';
import type { Program } from './program.ts';
import { type RunSettings, runProgram } from './run-program.ts';

export const PROGRAMS_PER_SEED = 5;

export interface SeedSettings extends Pick<RunSettings, 'level'> {
  /** Longest real time for one seed, including the shrinking of a failure. */
  readonly limitMs: number;
}

/**
 * Runs the programs of one seed. Returns a report on the smallest failing program, or on the time limit. Returns
 * undefined only if all have run and passed.
 */
export async function checkSeed(seed: number, { level, limitMs }: SeedSettings): Promise<string | undefined> {
  let broken: string | undefined;
  const property = fc.property(programs(seed), async (program) => {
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
  const details = Promise.withResolvers<fc.RunDetails<[Program]>>();
  const plugins = [fc.unbiased(), fc.interruptAfterTimeLimit(limitMs), () => ({ onAllRunsComplete: details.resolve })];
  // The details have each failure that `assert` rejects with.
  await fc.assert(property, { seed, numRuns: PROGRAMS_PER_SEED, plugins }).catch(details.reject);
  const { counterexample, errorInstance, numRuns } = await details.promise;
  if (counterexample !== null) return await report(seed, level, counterexample[0], errorInstance);
  if (numRuns === PROGRAMS_PER_SEED) return undefined;
  return [
    `FAIL seed ${seed} ran out of time: only ${numRuns} of its ${PROGRAMS_PER_SEED} programs ended within ${limitMs / 1000} s`,
    `${replayOf(seed, level)} --shrink-seconds ${Math.max(600, Math.ceil(limitMs / 100))}`,
  ].join('\n');
}

function replayOf(seed: number, level: number | undefined): string {
  return `replay: npm run programs -- --seed ${seed}${level === undefined ? '' : ` --level ${level}`}`;
}

async function report(seed: number, level: number | undefined, program: Program, error: unknown): Promise<string> {
  const trace: string[] = [];
  await runProgram(program, { level, trace: (line) => trace.push(line) }).catch(() => {});
  return [
    `FAIL ${error instanceof Violation ? error.message : inspect(error)}`,
    replayOf(seed, level),
    inspect(structuredClone(program), { depth: null, breakLength: 140, compact: 6 }),
    ...trace,
  ].join('\n');
}
