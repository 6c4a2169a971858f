import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkHistory } from '../checker/check-history.ts';
import type { Verdict } from '../checker/verdict.ts';
import { monotonicNs } from '../clock.ts';
import { killAllChildren } from '../cluster/child-registry.ts';
import { RunDirectoryError } from '../cluster/run-directory.ts';
import { runEtcdControl } from '../control/control.ts';
import { errorText } from '../error-text.ts';
import { historiesAt, readHistory } from '../history/history-reader.ts';
import { ALL_FAULTS, chooseFaults } from '../nemesis/nemesis.ts';
import { Random } from '../random.ts';
import { faultSummary } from '../report/fault-summary.ts';
import { renderReport } from '../report/report.ts';
import { SETUP_FAULTS } from '../soak/faults.ts';
import { runSoak } from '../soak/run.ts';
import { UsageError } from '../usage.ts';
import { PROCESS_WORKLOADS } from '../workload/messages.ts';
import { parseCommand, USAGE } from './options.ts';
import { PLANTED_IN_NODES } from './planted-bugs.ts';
import { commandOf, runJepsen } from './run.ts';
import { StartTimeout } from './start-timeout.ts';

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function printVerdict({ check, outcome, summary, failures }: Verdict): void {
  const mark = { pass: 'ok  ', fail: 'FAIL', undecided: '??  ', nothing: '-   ' }[outcome];
  print(`${mark}  ${check}: ${summary}`);
  for (const failure of failures.slice(0, 3)) {
    // Print the failure's text only if the summary does not already end with it.
    if (!summary.endsWith(failure.what)) print(`      ${failure.what}`);
    for (const line of failure.story.slice(0, 40)) print(`        ${line}`);
  }
}

async function main(args: readonly string[]): Promise<number> {
  const command = parseCommand(args, Math.floor(new Random(monotonicNs()).next() * 2 ** 31));
  switch (command.type) {
    case 'help':
      print(USAGE);
      return 0;
    case 'list':
      print('faults');
      for (const { kind, track, what, only } of ALL_FAULTS)
        print(`  ${kind.padEnd(20)} ${track.padEnd(7)} ${what}${only === undefined ? '' : ` (${only} only)`}`);
      for (const [setup, faults] of Object.entries(SETUP_FAULTS)) {
        print(`faults of --setup ${setup}`);
        for (const { kind, what } of faults) print(`  ${kind.padEnd(20)} ${what}`);
      }
      print(`workloads\n  ${PROCESS_WORKLOADS.join(', ')}`);
      return 0;
    case 'list-planted':
      for (const { name, what, check } of PLANTED_IN_NODES) print(`  ${name.padEnd(24)} ${what}: seen by "${check}"`);
      return 0;
    case 'check': {
      let hasFailed = false;
      let isUnsure = false;
      for (const file of command.files.flatMap(historiesAt)) {
        print(file);
        let verdicts: readonly Verdict[];
        try {
          verdicts = checkHistory(await readHistory(file));
        } catch (error) {
          // Report the unreadable file, and continue with the remaining files.
          process.stderr.write(`could not be read: ${(error as Error).message}\n`);
          isUnsure = true;
          continue;
        }
        for (const verdict of verdicts) printVerdict(verdict);
        hasFailed ||= verdicts.some(({ outcome }) => outcome === 'fail');
        isUnsure ||= verdicts.some(({ outcome }) => outcome === 'undecided');
        if (verdicts.every(({ outcome }) => outcome === 'nothing')) {
          print('too little happened: there is nothing to judge');
          isUnsure = true;
        }
      }
      return hasFailed ? 1 : isUnsure ? 2 : 0;
    }
    case 'control': {
      print(`seed ${command.seed}`);
      const { outcome, text, verdicts } = await runEtcdControl(command, print);
      if (verdicts.length > 0) print('results for a client that relies on the service to report a lost lock:');
      for (const verdict of verdicts) printVerdict(verdict);
      print(text);
      return { shown: 0, 'not-shown': 1, 'too-little': 2, skipped: 2 }[outcome];
    }
    case 'run': {
      const { options } = command;
      print(`seed ${options.seed}`);
      print(commandOf(options));
      process.once('exit', (code) => {
        if (code >= 128) process.stderr.write('interrupted by a signal: nothing was checked\n');
      });
      const result = await (options.setup === undefined
        ? runJepsen(options, print)
        : runSoak(options, options.setup, print));
      const page = join(result.directory, 'report.html');
      writeFileSync(page, renderReport(result));
      print('');
      for (const verdict of result.verdicts) printVerdict(verdict);
      print('');
      const chosen = chooseFaults(options.faults, options.isEmbedded, options.setup && SETUP_FAULTS[options.setup]);
      for (const line of faultSummary(chosen, result)) print(line);
      if ('summary' in result) print(result.summary.join('\n'));
      else
        print(
          `operations: ${[...result.collector.operations].map(([workload, count]) => `${workload} ${count}`).join(', ')}`,
        );
      if (result.collector.errors.size > 0)
        print(
          `${'summary' in result ? 'warnings and errors' : 'errors returned to clients'}: ${[...result.collector.errors].map(([code, count]) => `${code} ${count}`).join(', ')}`,
        );
      for (const text of result.missing) print(`too little happened: ${text}`);
      print(`report: ${page}`);
      print(['CLEAN', 'FAILED', 'INCONCLUSIVE'][result.exitCode] as string);
      if (result.exitCode === 1) print(`replay: ${result.command}`);
      return result.exitCode;
    }
  }
}

// Ignore EPIPE if the reader of the output exits early (`| head`), so that the run still cleans up and sets its exit
// code.
process.stdout.on('error', () => {});

main(process.argv.slice(2)).then(
  (code) => {
    killAllChildren();
    process.exit(code);
  },
  (error: unknown) => {
    killAllChildren();
    if (error instanceof UsageError) process.stderr.write(`${error.message}\n\n${USAGE}\n`);
    else if (error instanceof RunDirectoryError || error instanceof StartTimeout)
      process.stderr.write(`${error.message}\n`);
    else process.stderr.write(`could not be run: ${errorText(error)}\n`);
    process.exit(2);
  },
);
