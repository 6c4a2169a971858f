// `npm run guarantee -- N`: prints the assumptions of one guarantee, and runs its tests, including the slow ones.
// `npm run guarantee -- ANCHOR`: only prints the assumptions, for any section of docs/internals/safety.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { filesTesting, sectionsOf, tagOf } from './lib/guarantees.ts';
import { repositoryFiles } from './lib/repository.ts';
import { readJson, root } from './lib/root.ts';
import { tool } from './lib/run.ts';

/** `code` has a declaration and its file, and `test` a title and its file. */
interface Assumption {
  readonly assumption: string;
  readonly code: readonly [string, string];
  readonly test: readonly [string, string];
}

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const assumptions = readJson<Record<string, Assumption[]>>('test', 'assumptions.json');
const sections = sectionsOf(read('docs/internals/safety.md')).filter(({ headings }) =>
  headings.some((heading) => heading in assumptions),
);

const wanted = process.argv.slice(2).join(' ');
const isNumber = /^\d+$/.test(wanted);
const section = sections.find(({ anchor }) => (isNumber ? anchor.startsWith(`${wanted}-`) : anchor === wanted));
if (section === undefined) {
  process.stderr.write(
    'usage: npm run guarantee -- N, with the number of one guarantee in docs/reference/guarantees.md\n' +
      'To print the assumptions without running tests, name a section of docs/internals/safety.md instead:\n' +
      sections.map(({ anchor }) => `  ${anchor}\n`).join(''),
  );
  process.exit(64);
}

const lines = section.headings
  .filter((heading) => heading in assumptions)
  .flatMap((heading) => [
    `# ${heading}`,
    ...assumptions[heading]!.map(
      ({ assumption, code: [name, source], test: [title, check] }) =>
        `${assumption}\n  code: ${name} in ${source}\n  test: "${title}" in ${check}`,
    ),
  ]);
process.stdout.write(`${lines.join('\n\n')}\n`);

if (isNumber) {
  const tests = repositoryFiles()
    .filter((path) => path.includes('.test.'))
    .map((path) => [path, read(path)] as const);
  const args = ['run', '--reporter=verbose', '--hideSkippedTests', '--testNamePattern', tagOf(wanted).source];
  process.exitCode = await tool('vitest', [...args, ...filesTesting(wanted, tests)], { env: { FULL_TESTS: '1' } });
}
