import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monotonicNs } from '../clock.ts';
import { atExit } from '../cluster/child-registry.ts';
import { errorText } from '../error-text.ts';
import { Random } from '../random.ts';
import { UsageError } from '../usage.ts';
import { runDamage } from './damage.ts';
import { runMembership } from './membership.ts';
import { parseOperations, USAGE } from './options.ts';
import { runSnapshots } from './snapshots.ts';

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(args: readonly string[]): Promise<number> {
  const options = parseOperations(args, monotonicNs() % 1_000_000);
  if (options === 'help') {
    print(USAGE);
    return 0;
  }
  const { test, locks, seed, isKept } = options;
  const directory = mkdtempSync(join(tmpdir(), `lockd-${test}-`));
  // Unless `--keep` is given, remove the data directory at exit, also after Ctrl-C, because it can be very large. The
  // removal is retried because the killed nodes may still be writing for a moment.
  if (isKept) print(`kept: ${directory}`);
  else atExit(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  // The ports do not depend on the seed: two runs with the same seed would collide.
  const ports = Random.split(process.pid, directory);
  switch (test) {
    case 'membership':
      return (await runMembership(directory, ports, print)) ? 0 : 1;
    case 'snapshots':
      return (await runSnapshots(directory, locks, ports, print)) ? 0 : 1;
    case 'damage': {
      print(`seed ${seed}`);
      const isFine = await runDamage(directory, seed, ports, print);
      if (!isFine) print(`replay: npm run damage -- --seed ${seed}`);
      return isFine ? 0 : 1;
    }
  }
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
