import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installedProxy, installedServers } from '@lockd/example-databases';
import { installLibraries } from '@lockd/example-databases/libraries';
import { monotonicNs } from '../clock.ts';
import { atExit } from '../cluster/child-registry.ts';
import { errorText } from '../error-text.ts';
import { readArguments, UsageError, wholeNumber } from '../usage.ts';
import { type BankResult, BankRun, hasFailed } from './run.ts';

const USAGE = `npm run bank    transfers under locks on PostgreSQL and MariaDB, with each library of the fencing guide

  --seconds N    run at least this long (default: 20), and then until every bank has met each fault
  --seed N       inject the same faults as the run that printed this seed
  --pgpool       run only PostgreSQL, behind Pgpool-II with a lagging standby

exit code: 0 the money is right, 1 it is not, 2 too little happened for a verdict, 64 wrong usage`;

function printTable(results: readonly BankResult[]): void {
  const columns = Object.keys(results[0]?.counts ?? {});
  const width = Math.max(...results.map(({ name }) => name.length));
  const printRow = (name: string, cell: (column: string) => unknown, note = ''): void => {
    const cells = columns.map((column) => String(cell(column)).padStart(column.length + 2));
    console.log(`${name.padEnd(width)}${cells.join('')}  ${note}`.trimEnd());
  };
  printRow('', (column) => column);
  for (const { name, counts, findings, isConclusive } of results)
    printRow(name, (column) => counts[column], isConclusive ? findings.join(', ') : 'inconclusive');
  const fenced = results.filter(({ isControl }) => !isControl);
  printRow('all fenced banks', (column) => fenced.reduce((sum, { counts }) => sum + (counts[column] ?? 0), 0));
}

async function main(args: readonly string[]): Promise<number> {
  const { values, words } = readArguments(args, {
    seconds: { type: 'string' },
    seed: { type: 'string' },
    pgpool: { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
  });
  if (values['help'] === true) {
    console.log(USAGE);
    return 0;
  }
  if (words.length > 0) throw new UsageError(`unexpected argument ${words[0]}`);
  const seconds = wholeNumber('--seconds', values['seconds'], 20, 1, 14_400);
  const seed = wholeNumber('--seed', values['seed'], monotonicNs() % 1_000_000, 0, Number.MAX_SAFE_INTEGER);
  const isRouted = values['pgpool'] === true;
  const pgpool = isRouted ? installedProxy('pgpool') : undefined;
  const databases = isRouted ? ['PostgreSQL'] : ['PostgreSQL', 'MariaDB'];
  const servers = installedServers().filter(({ name }) => databases.includes(name));
  const missing = databases.filter((name) => !servers.some((server) => server.name === name));
  if (isRouted && pgpool === undefined) missing.push('Pgpool-II');
  for (const name of missing) console.log(`skipped: ${name} is not installed`);
  if (missing.length > 0 && process.env['CI_REQUIRE_ALL'] === '1') return 2;
  if (missing.length >= databases.length) return 0;

  console.log(`seed ${seed}`);
  await installLibraries({ withSqlite: false });
  const directory = mkdtempSync(join(tmpdir(), 'lockd-bank-'));
  atExit(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const startNs = monotonicNs();
  const run = new BankRun(seed, pgpool);
  const results = await run.run(servers, directory, seconds);
  printTable(results);
  for (const output of run.crashes) console.log(`a teller has crashed:\n${output}`);
  const lasted = Math.round((monotonicNs() - startNs) / 1e9);
  console.log(`${lasted} s, ${run.freezes} freezes, ${run.kills} kills, ${run.crashes.length} crashes`);
  if (run.crashes.length > 0 || results.some(hasFailed)) {
    console.log(`FAILED. Replay: npm run bank -- --seconds ${seconds} --seed ${seed}${isRouted ? ' --pgpool' : ''}`);
    return 1;
  }
  const isConclusive = run.kills > 0 && results.every((result) => result.isConclusive);
  console.log(isConclusive ? 'passed: only the controls have lost updates' : 'too little happened for a verdict');
  return isConclusive ? 0 : 2;
}

main(process.argv.slice(2)).then(
  (exitCode) => process.exit(exitCode),
  (error: unknown) => {
    console.error(error instanceof UsageError ? `${error.message}\n\n${USAGE}` : errorText(error));
    process.exit(error instanceof UsageError ? 64 : 70);
  },
);
