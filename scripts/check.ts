// `npm test`: checks and tests the repository. CI then runs the examples, and checks the packages. It needs only Node
// and npm. No further step starts after one has failed. It prints how long each step took, and ends with "N passed, N
// failed". With `--slow` (`npm run test:slow`) it runs only the files named *.slow.test.ts.
// `--thorough` adds the tests with that tag, larger random samples, and two more static checks.

import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative } from 'node:path';
import type { JsonTestResults } from 'vitest/node';
import { propertySeed, replayHint } from './lib/property-seed.ts';
import { root } from './lib/root.ts';
import { type RunOptions, run, tool } from './lib/run.ts';
import { buildPages, install } from './lib/setup.ts';
import { compileDeclarations } from './package/declarations.ts';

interface Step {
  readonly name: string;
  readonly run: (options: RunOptions) => Promise<number>;
  seconds?: number;
}

const requireAll = process.env['CI_REQUIRE_ALL'] === '1';
const tests = { passed: 0, failed: 0, skipped: 0, files: [] as { name: string; seconds: number }[] };

// Colours are only for terminals.
if (!process.stdout.isTTY) process.env['NO_COLOR'] = '1';
const colors = process.stdout.isTTY ? [] : ['--colors=off'];

// The compiler, the linter and esbuild are Go programs, which otherwise spend much of their time collecting garbage.
process.env['GOGC'] ??= '300';

const isThorough = process.argv.includes('--thorough');
const isQuick = !isThorough && !process.argv.includes('--slow');
if (isQuick) process.env['QUICK_TESTS'] = '1';
const seed = propertySeed();

// The linter needs all types anyway, so it also reports the compiler's errors.
// `npm run docs -- --check` lints the site, whose dependencies only it installs.
const lintFlags = ['--type-check', '--ignore-pattern=tools/site', ...(process.stdout.isTTY ? [] : ['--format=unix'])];
const projects = ['repository', 'packages', 'isolated'].map((name) => `--project=${name}`);
const thoroughSteps: Step[] = [
  // The linter checks each file in only one project.
  { name: 'types', run: (options) => tool('tsc', ['-b'], options) },
  { name: 'dead code', run: (options) => tool('knip', [], options) },
];
const checks: Step[][] = [
  [
    // Longer steps start first.
    { name: 'lint and types', run: (options) => tool('oxlint', lintFlags, options) },
    ...(isThorough ? thoroughSteps : []),
    { name: 'declarations', run: compileDeclarations },
    { name: 'format', run: (options) => tool('biome', ['ci', '--error-on-warnings', ...colors, '.'], options) },
  ],
  [{ name: 'tests', run: () => vitest('tests', projects) }],
];
const slowChecks = [[{ name: 'slow tests', run: () => vitest('slow', ['--project=slow', '--project=simulations']) }]];

/** The steps of one stage run in parallel, one per core, because most of them are single-threaded. */
const stages: Step[][] = [
  [{ name: 'install', run: install }],
  [{ name: 'web pages', run: buildPages }],
  // Otherwise the first test that needs a release would spend its timeout on the build.
  ...(isQuick ? [] : [[{ name: 'last release', run: () => run(process.execPath, ['scripts/build-release.ts']) }]]),
  ...(process.argv.includes('--slow') ? slowChecks : checks),
];
const steps = stages.flat();

const startedAt = Date.now();
let failedStep: Step | undefined;
for (const stage of stages) {
  if (stage.length > 1) await runTogether(stage);
  else await runStep(stage[0]!, { before: () => title(stage[0]!) });
}
report();
process.exitCode = failedStep === undefined ? 0 : 1;

/** Runs the steps of a stage on all cores. The output of each is shown when the step is over. */
async function runTogether(stage: readonly Step[]): Promise<void> {
  const waiting = stage.values();
  const work = async () => {
    for (const step of waiting) {
      const output: Buffer[] = [];
      await runStep(step, {
        options: {
          env: process.stdout.isTTY ? { FORCE_COLOR: '1' } : {},
          onOutput: (chunk) => output.push(chunk),
        },
        after: () => {
          title(step);
          process.stdout.write(Buffer.concat(output));
        },
      });
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}

function title(step: Step): void {
  process.stdout.write(`\n── ${step.name}\n`);
}

/** Runs a step, unless an earlier step has failed. */
async function runStep(
  step: Step,
  { options = {}, before, after }: { options?: RunOptions; before?: () => void; after?: () => void },
): Promise<void> {
  if (failedStep !== undefined) return;
  before?.();
  const stepStartedAt = Date.now();
  const code = await step.run(options);
  step.seconds = (Date.now() - stepStartedAt) / 1000;
  if (code !== 0) failedStep ??= step;
  after?.();
}

/** Runs test files, and adds the numbers of vitest's own report to the totals. */
async function vitest(name: string, args: readonly string[]): Promise<number> {
  const reportPath = join(root, '.tsbuild', `${name}.json`);
  mkdirSync(join(root, '.tsbuild'), { recursive: true });
  rmSync(reportPath, { force: true });
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${reportPath}`];
  // These tests reach no other machine, and each process that they start would parse the extra certificates.
  const code = await tool('vitest', ['run', ...reporters, ...args], { env: { NODE_EXTRA_CA_CERTS: undefined } });
  let result: JsonTestResults;
  try {
    result = JSON.parse(readFileSync(reportPath, 'utf8')) as JsonTestResults;
  } catch {
    // Without a report no test is known to have passed.
    process.stdout.write('vitest left no report\n');
    return code || 1;
  }
  tests.passed += result.numPassedTests;
  tests.failed += result.numFailedTests;
  for (const file of result.testResults) {
    tests.files.push({ name: relative(root, file.name), seconds: (file.endTime - file.startTime) / 1000 });
    for (const test of file.assertionResults) {
      if (test.status === 'passed' || test.status === 'failed') continue;
      if (isQuick && test.tags.includes('thorough')) continue;
      if (process.env['FULL_TESTS'] !== '1' && test.tags.includes('full')) continue;
      tests.skipped += 1;
      process.stdout.write(`skipped: ${relative(root, file.name)}: ${test.fullName}\n`);
    }
  }
  if (requireAll && tests.skipped > 0) {
    process.stdout.write('CI_REQUIRE_ALL=1: a test that was skipped counts as failed\n');
    return code || 1;
  }
  return code;
}

function report(): void {
  const lines = ['', '── where the time went'];
  for (const step of steps) {
    const time = step.seconds === undefined ? 'not run' : `${step.seconds.toFixed(1)} s`;
    lines.push(`${step.name.padEnd(16)} ${time.padStart(9)}${step === failedStep ? '  FAILED' : ''}`);
  }
  lines.push(`${'all'.padEnd(16)} ${`${((Date.now() - startedAt) / 1000).toFixed(1)} s`.padStart(9)}`);
  const slow = tests.files.filter((file) => file.seconds >= 1).sort((a, b) => b.seconds - a.seconds);
  if (slow.length > 0) lines.push('', 'slowest test files');
  for (const file of slow.slice(0, 10)) lines.push(`${`${file.seconds.toFixed(1)} s`.padStart(9)}  ${file.name}`);
  lines.push('', replayHint(seed));
  if (isQuick) lines.push('', 'CI runs more: npm test -- --thorough, and npm run test:slow');
  // If a step failed but no test did, as with lint or a test file that does not load, count the step as one failed
  // test.
  if (failedStep !== undefined) {
    lines.push('', `failed: ${failedStep.name}`);
    if (tests.failed === 0) tests.failed = 1;
  }
  const skipped = tests.skipped > 0 ? `, ${tests.skipped} skipped` : '';
  lines.push('', `${tests.passed} passed, ${tests.failed} failed${skipped}`, '');
  process.stdout.write(lines.join('\n'));
}
