import { describeMachine, machineLine } from './measure/machine.ts';
import { createScratch } from './processes/scratch.ts';
import { reportToMarkdown } from './report/markdown.ts';
import type { Findings, Report } from './report/report.ts';
import { saveReport } from './report/save.ts';
import type { Context } from './scenarios/context.ts';

/** Options that every benchmark command has. */
export interface CommonOptions {
  readonly output: 'text' | 'json';
  readonly save?: string;
  readonly dataDir?: string;
  readonly keep?: boolean;
}

/**
 * Runs a benchmark with a temporary directory, which is removed afterwards. Prints the report on stdout and progress on
 * stderr. With `options.save`, also saves the report.
 */
export async function runReport(
  options: CommonOptions,
  scenario: (context: Context) => Promise<Findings>,
): Promise<void> {
  const scratch = createScratch(options.dataDir, options.keep === true);
  try {
    const begun = performance.now();
    const date = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
    const machine = await describeMachine(scratch.directory);
    const context: Context = { scratch, log: (line) => void process.stderr.write(`${line}\n`) };
    context.log(machineLine(machine));
    const findings = await scenario(context);
    const notes =
      machine.busyPercent > 20
        ? [
            'The machine was busy with other work when the run began: the figures are noisy, and worse than on an idle one.',
          ]
        : [];
    const report: Report = {
      ...findings,
      notes: [...notes, ...findings.notes],
      machine,
      date,
      seconds: (performance.now() - begun) / 1000,
    };
    process.stdout.write(options.output === 'json' ? `${JSON.stringify(report)}\n` : `\n${reportToMarkdown(report)}`);
    if (options.save !== undefined)
      context.log(`saved in bench/results: ${saveReport(report, options.save).join(', ')}`);
    if (options.keep === true) context.log(`kept: ${scratch.directory}`);
  } finally {
    scratch.remove();
  }
}
