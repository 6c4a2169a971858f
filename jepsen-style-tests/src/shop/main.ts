import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monotonicNs } from '../clock.ts';
import { atExit } from '../cluster/child-registry.ts';
import { errorText } from '../error-text.ts';
import { readArguments, UsageError, wholeNumber } from '../usage.ts';
import { SHOP_BUGS } from './bugs.ts';
import { ShopRun } from './run.ts';

const USAGE = `npm run shop    checkouts and a limiter in real processes under faults, judged by a payment provider

  --seconds N    run at least this long (default: 20), and then until each fault has happened
  --seed N       inject the same faults as the run that printed this seed
  --plant NAME   run with a bug, which must be found:
${SHOP_BUGS.map(({ name, what }) => `                   ${name}: ${what}`).join('\n')}

exit code: 0 the quota and the money are right, 1 they are not, 2 too little happened for a verdict, 64 wrong usage`;

async function main(args: readonly string[]): Promise<number> {
  const { values, words } = readArguments(args, {
    seconds: { type: 'string' },
    seed: { type: 'string' },
    plant: { type: 'string' },
    help: { type: 'boolean', short: 'h' },
  });
  if (values['help'] === true) {
    console.log(USAGE);
    return 0;
  }
  if (words.length > 0) throw new UsageError(`unexpected argument ${words[0]}`);
  const seconds = wholeNumber('--seconds', values['seconds'], 20, 1, 14_400);
  const seed = wholeNumber('--seed', values['seed'], monotonicNs() % 1_000_000, 0, Number.MAX_SAFE_INTEGER);
  const bug = SHOP_BUGS.find(({ name }) => name === values['plant'])?.name;
  if (bug !== values['plant']) throw new UsageError(`there is no bug called ${String(values['plant'])}`);

  console.log(`seed ${seed}`);
  const directory = mkdtempSync(join(tmpdir(), 'lockd-shop-'));
  atExit(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const { counts, findings, isConclusive } = await new ShopRun({ directory, seconds, seed, bug }).run();
  for (const [what, count] of Object.entries(counts)) console.log(`${what}: ${count}`);
  if (findings.length > 0) {
    console.log(`FAILED: ${findings.join(', ')}\nReplay: npm run shop -- --seconds ${seconds} --seed ${seed}`);
    return 1;
  }
  console.log(isConclusive ? 'passed' : 'too little happened for a verdict');
  return isConclusive ? 0 : 2;
}

main(process.argv.slice(2)).then(
  (exitCode) => process.exit(exitCode),
  (error: unknown) => {
    console.error(error instanceof UsageError ? `${error.message}\n\n${USAGE}` : errorText(error));
    process.exit(error instanceof UsageError ? 64 : 70);
  },
);
