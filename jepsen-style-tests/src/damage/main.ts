import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monotonicNs } from '../clock.ts';
import { atExit } from '../cluster/child-registry.ts';
import { errorText } from '../error-text.ts';
import { Random } from '../random.ts';
import { readArguments, UsageError, wholeNumber } from '../usage.ts';
import { runDamage } from './damage.ts';

const USAGE = `npm run damage    every kind of damage to the data directory of a stopped node

  --keep      leave the directory with data and logs
  --seed N    damage the same places as the run that printed this seed

exit code: 0 all is well, 1 it is not, 64 wrong usage`;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(args: readonly string[]): Promise<number> {
  const { values, words } = readArguments(args, {
    seed: { type: 'string' },
    keep: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  });
  if (values['help'] === true) {
    print(USAGE);
    return 0;
  }
  if (words.length > 0) throw new UsageError(`unexpected argument ${words[0]}`);
  const seed = wholeNumber('--seed', values['seed'], monotonicNs() % 1_000_000, 0, Number.MAX_SAFE_INTEGER);
  const directory = mkdtempSync(join(tmpdir(), 'lockd-damage-'));
  // Unless `--keep` is given, remove the data directory at exit, also after Ctrl-C, because it can be very large. The
  // removal is retried because the killed nodes may still be writing for a moment.
  if (values['keep'] === true) print(`kept: ${directory}`);
  else atExit(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  // The ports do not depend on the seed: two runs with the same seed would collide.
  const ports = Random.split(process.pid, directory);
  print(`seed ${seed}`);
  const isFine = await runDamage(directory, seed, ports, print);
  if (!isFine) print(`replay: npm run damage -- --seed ${seed}`);
  return isFine ? 0 : 1;
}

// Ignore EPIPE if the reader of the output exits early (`| head`), so that the test still cleans up and sets its exit
// code.
process.stdout.on('error', () => {});

main(process.argv.slice(2)).then(
  (exitCode) => process.exit(exitCode),
  (error: unknown) => {
    if (error instanceof UsageError) {
      process.stderr.write(`${error.message}\n\n${USAGE}\n`);
      process.exit(64);
    }
    process.stderr.write(`${errorText(error)}\n`);
    process.exit(70);
  },
);
