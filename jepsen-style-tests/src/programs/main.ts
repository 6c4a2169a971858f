/** The entry point of `npm run programs`, which tests the SDK with random programs from `sim/service/mixed`. */
import { parseArgs } from 'node:util';
import { wallMs } from '../clock.ts';
import { hideWarningsOfFaults } from '../sim/failure.ts';
import { checkSeed, PROGRAMS_PER_SEED } from '../sim/service/mixed/check-seed.ts';

const USAGE = `Runs generated programs over the public SDK on lockd/testing, and shrinks the first one that fails.

usage: npm run programs -- [options]
  --seconds N         how long to try seeds (default: 60, or one seed if --seed is given)
  --seed N            the first seed (default: from the clock)
  --level N           the cluster level (default: the latest)
  --shrink-seconds N  the time limit of one seed, with the shrinking of a failure. A seed that exceeds it fails (default: 60)
`;

async function main(): Promise<number> {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    options: { seconds: text, seed: text, level: text, 'shrink-seconds': text, help: { type: 'boolean', short: 'h' } },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const numberOf = (name: Exclude<keyof typeof values, 'help'>): number | undefined => {
    const value = values[name];
    if (value !== undefined && !/^\d+$/.test(value)) throw new Error(`--${name} takes a whole number, not ${value}`);
    return value === undefined ? undefined : Number(value);
  };
  const startMs = wallMs();
  const first = numberOf('seed') ?? startMs % 1_000_000_000;
  const untilMs = startMs + 1000 * (numberOf('seconds') ?? (values.seed === undefined ? 60 : 0));
  const settings = { level: numberOf('level'), limitMs: 1000 * (numberOf('shrink-seconds') ?? 60) };
  hideWarningsOfFaults();
  let seed = first;
  let failure: string | undefined;
  do failure = await checkSeed(seed++, settings);
  while (failure === undefined && wallMs() < untilMs);
  const seconds = Math.round((wallMs() - startMs) / 1000);
  process.stdout.write(`${failure ?? 'no failure'}\n`);
  const programs = failure === undefined ? `, ${PROGRAMS_PER_SEED} programs each,` : '';
  process.stdout.write(`seeds ${first}..${seed - 1}${programs} in ${seconds} s\n`);
  return failure === undefined ? 0 : 1;
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`${Error.isError(error) ? error.message : String(error)}\n\n${USAGE}`);
  return 2;
});
