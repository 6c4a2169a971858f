// `npm run mutate -- SOURCE… TEST…`: mutates the source files with Stryker, and lists the mutants that the test files
// miss. Stryker is large and rarely needed, so it is installed into .tsbuild on first use.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './lib/root.ts';
import { becomeNode, run } from './lib/run.ts';

const VERSION = '10.3.0';

interface Mutant {
  readonly status: string;
  readonly replacement: string;
  readonly location: { readonly start: { readonly line: number; readonly column: number } };
}
type Report = { readonly files: Record<string, { readonly mutants: readonly Mutant[] }> };

const files = process.argv.slice(2);
const tests = files.filter((file) => file.endsWith('.test.ts'));
const sources = files.filter((file) => !tests.includes(file));
if (sources.length === 0 || tests.length === 0) fail('usage: npm run mutate -- SOURCE[:LINE-LINE]… FILE.test.ts…');
for (const file of files) {
  if (!existsSync(join(root, file.replace(/:.*/, '')))) fail(`${file} does not exist: give its path from the root`);
}

const folder = join(root, '.tsbuild', `stryker-${VERSION}`);
const installed = join(folder, 'node_modules/@stryker-mutator');
const stryker = join(installed, 'core/bin/stryker.js');
mkdirSync(folder, { recursive: true });
const code = await installStryker();
if (code !== 0) process.exit(code);

// Without the projects, and without the setup, which could bundle the `lockd` command from the mutated sources.
writeFileSync(
  join(folder, 'vitest.config.mjs'),
  `import base from '../../vitest.config.ts';
const { projects, globalSetup, ...test } = base.test;
export default { ...base, root: ${JSON.stringify(root)}, test: { ...test, include: ${JSON.stringify(tests)} } };
`,
);
const report = join(folder, 'report.json');
const configuration = {
  mutate: sources,
  mutator: { excludedMutations: ['StringLiteral'] },
  ignoreStatic: true,
  // In a copy, the workspace's links would still lead to the original sources.
  inPlace: true,
  disableTypeChecks: false,
  ignorePatterns: ['.tsbuild', '.lockd', 'dist'],
  tempDirName: '.tsbuild/stryker-backup',
  plugins: [join(installed, 'vitest-runner/dist/src/index.js')],
  testRunner: 'vitest',
  vitest: { configFile: join(folder, 'vitest.config.mjs'), related: false },
  reporters: ['clear-text', 'progress', 'json'],
  jsonReporter: { fileName: report },
};
writeFileSync(join(folder, 'stryker.json'), JSON.stringify(configuration));
rmSync(report, { force: true });
process.once('exit', printTimeouts);
becomeNode([stryker, 'run', join(folder, 'stryker.json')]);

/** Stryker counts a timeout as a detection, but on a busy machine, a mutant that no test detects can time out too. */
function printTimeouts(): void {
  if (!existsSync(report)) return;
  const lines = Object.entries((JSON.parse(readFileSync(report, 'utf8')) as Report).files).flatMap(
    ([file, { mutants }]) =>
      mutants
        .filter(({ status }) => status === 'Timeout')
        .map(({ location: { start }, replacement }) => `  ${file}:${start.line}:${start.column}  ${replacement}\n`),
  );
  if (lines.length === 0) return;
  process.stdout.write(
    `\nUndecided: these mutants timed out, but the score counts them as detected. Check that each causes a hang:\n${lines.join('')}`,
  );
}

function installStryker(): number | Promise<number> {
  if (existsSync(stryker)) return 0;
  const packages = ['core', 'vitest-runner'].map((name) => `@stryker-mutator/${name}@${VERSION}`);
  // Without peer dependencies, the runner uses this repository's vitest.
  const flags = ['--legacy-peer-deps', '--ignore-scripts', '--no-audit', '--no-fund'];
  return run('npm', ['install', '--prefix', folder, ...flags, ...packages]);
}

function fail(why: string): never {
  process.stderr.write(`${why}\n`);
  process.exit(64);
}
