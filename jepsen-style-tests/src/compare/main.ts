import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LAST_RELEASE } from '@lockd/testkit';
import { type Arguments, readArguments, UsageError, wholeNumber } from '../usage.ts';
import { bundleWorker, CHECKOUT } from './bundle.ts';
import { REGRESSIONS, type Regression } from './planted.ts';
import { ROWS, type Row } from './rows.ts';
import { judge, MEASURES, RULES, type Run, type Verdict } from './verdict.ts';
import { Version } from './version.ts';

const USAGE = `usage: npm run compare -- [options]

Compares the availability of two versions in simulation. A version is a commit, or "${CHECKOUT}".

  --candidate VERSION  the version to judge (default: ${CHECKOUT})
  --against VERSION    the version that it must match (default: the last release)
  --rows REGEXP        only the rows whose names match, such as 'busy leader.*3'
  --seed N             the first seed (default: 1)
  --against-seed N     another first seed for the version of --against
  --confirm N          the number of seeds for a row that differs (default: 10)
  --planted NAME       plant a regression in the candidate, to test the comparison
  --trace              print the events of the candidate's runs

A row has a lasting condition, an event, and three or five instances. It runs with one seed.
If either version is worse, the seeds of --confirm decide.

A loss that only some seeds have can be missed, or make an unchanged row worse by chance.
Repeat a doubtful row with another --seed. The comparison checks no safety property. It does
not cover standalone or mixed clusters, or the drain of close().

Exits with 1 if a row is worse, and with 2 for an invalid command line.`;

const TEXT = { type: 'string' } as const;
const OPTIONS = {
  candidate: TEXT,
  against: TEXT,
  rows: TEXT,
  seed: TEXT,
  'against-seed': TEXT,
  confirm: TEXT,
  planted: TEXT,
  trace: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;
const MAX_SEED = 2 ** 40;
const TITLES = MEASURES.map((measure) => RULES[measure].title);
const COLUMN_WIDTHS = [37, 5, ...TITLES.map(({ length }) => Math.max(length, 12))];

function print(...cells: string[]): void {
  const line = cells.map((cell, at) => cell.padEnd(COLUMN_WIDTHS[at] ?? 0)).join('  ');
  process.stdout.write(`${line.trimEnd()}\n`);
}

function cellsOf({ before, after }: Verdict): string[] {
  return MEASURES.map((measure) =>
    [before, after].map((outcome) => RULES[measure].format(outcome[measure])).join(' -> '),
  );
}

function regressionNamed(text: string): Regression {
  const found = REGRESSIONS.find(({ name }) => name === text);
  if (found === undefined)
    throw new UsageError(`--planted takes one of these:\n${REGRESSIONS.map(({ name }) => name).join('\n')}`);
  return found;
}

function rowsMatching(text: string): [string, Row][] {
  let pattern: RegExp;
  try {
    pattern = new RegExp(text);
  } catch (error) {
    throw new UsageError(`--rows: ${(error as Error).message}`);
  }
  const rows = [...ROWS].filter(([name]) => pattern.test(name));
  if (rows.length === 0) throw new UsageError(`--rows matches none of these:\n${[...ROWS.keys()].join('\n')}`);
  return rows;
}

/** Prints the table, and resolves to the exit code. */
async function compare(values: Arguments['values'], folder: string): Promise<number> {
  const candidate = String(values['candidate'] ?? CHECKOUT);
  const against = String(values['against'] ?? LAST_RELEASE.commit);
  const rows = rowsMatching(String(values['rows'] ?? ''));
  const seed = wholeNumber('--seed', values['seed'], 1, 0, MAX_SEED);
  const againstSeed = wholeNumber('--against-seed', values['against-seed'], seed, 0, MAX_SEED);
  const confirmations = wholeNumber('--confirm', values['confirm'], 10, 1, 1000);
  const planted = values['planted'] === undefined ? undefined : regressionNamed(String(values['planted']));
  const label = planted === undefined ? candidate : `${candidate} with ${planted.name}`;
  const older = new Version(against, await bundleWorker(against, join(folder, 'against')));
  const newer = new Version(label, await bundleWorker(candidate, join(folder, 'candidate'), planted?.edit));
  print(`${against} from seed ${againstSeed} -> ${label} from seed ${seed}`);
  print('condition, event, instances', 'seeds', ...TITLES);
  let worseCount = 0;
  try {
    for (const [row, { isHealthy }] of rows) {
      const runOlder: Run = (nth) => older.measure({ row, seed: againstSeed + nth, isTraced: false });
      const runNewer: Run = (nth) => newer.measure({ row, seed: seed + nth, isTraced: values['trace'] === true });
      const verdict = await judge(runOlder, runNewer, confirmations, isHealthy);
      const isWorse = verdict.worse.length > 0;
      if (isWorse) worseCount += 1;
      const titles = verdict.worse.map((measure) => RULES[measure].title);
      print(row, String(verdict.seeds), ...cellsOf(verdict), isWorse ? `WORSE: ${titles.join(', ')}` : '');
    }
  } finally {
    older.stop();
    newer.stop();
  }
  print(`rows: ${rows.length}, worse: ${worseCount}`);
  return worseCount === 0 ? 0 : 1;
}

const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-compare-')));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));
process.on('SIGINT', () => process.exit(130));
try {
  const { values, words } = readArguments(process.argv.slice(2), OPTIONS);
  if (words.length > 0) throw new UsageError(`unexpected argument ${words[0]}`);
  if (values['help'] === true) print(USAGE);
  else process.exitCode = await compare(values, scratch);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n\n${USAGE}\n`);
  process.exitCode = 2;
}
