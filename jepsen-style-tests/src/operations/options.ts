import { readArguments, UsageError, wholeNumber } from '../usage.ts';

export const USAGE: string = `npm run operations [-- membership]     members come and go under load, on real nodes
npm run operations -- snapshots [N]    N held locks (1,000,000): snapshot under load, restart, catch-up
npm run damage                         every kind of damage to the data directory of a stopped node

  --keep      leave the directory with data and logs
  --seed N    damage the same places as the run that printed this seed

exit code: 0 all is well, 1 it is not, 64 wrong usage`;

const TESTS = ['membership', 'snapshots', 'damage'] as const;

export interface OperationsOptions {
  readonly test: (typeof TESTS)[number];
  /** How many locks the `snapshots` test holds. */
  readonly locks: number;
  readonly seed: number;
  readonly isKept: boolean;
}

/** Parses the command line. Throws UsageError if it is wrong. `seed` is used if the command has none. */
export function parseOperations(args: readonly string[], seed: number): OperationsOptions | 'help' {
  const { values, words } = readArguments(args, {
    seed: { type: 'string' },
    keep: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  });
  if (values['help'] === true) return 'help';
  const [name = 'membership', ...rest] = words;
  const test = TESTS.find((each) => each === name);
  if (test === undefined) throw new UsageError(`there is no test ${name}: choose from ${TESTS.join(', ')}`);
  const [count, tooMuch] = test === 'snapshots' ? rest : [undefined, ...rest];
  if (tooMuch !== undefined) throw new UsageError(`unexpected argument ${tooMuch}`);
  return {
    test,
    locks: wholeNumber('the number of locks', count, 1_000_000, 1, 3_000_000),
    seed: wholeNumber('--seed', values['seed'], seed, 0, Number.MAX_SAFE_INTEGER),
    isKept: values['keep'] === true,
  };
}
