// `npm run guarantee -- N`: runs the tests of one guarantee, including the slow ones.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { filesTesting, tagOf } from './lib/guarantees.mjs';
import { repositoryFiles } from './lib/repository.mjs';
import { root } from './lib/root.mjs';
import { tool } from './lib/run.mjs';

const number = process.argv.slice(2).join(' ');
const tests = repositoryFiles()
  .filter((path) => path.includes('.test.'))
  .map((path) => [path, readFileSync(join(root, path), 'utf8')]);
const files = /^\d+$/.test(number) ? filesTesting(number, tests) : [];
if (files.length === 0) {
  process.stderr.write(
    'usage: npm run guarantee -- N, with the number of one guarantee in docs/reference/guarantees.md\n',
  );
  process.exit(64);
}
const args = ['run', '--reporter=verbose', '--hideSkippedTests', '--testNamePattern', tagOf(number).source, ...files];
process.exitCode = await tool('vitest', args, { env: { FULL_TESTS: '1' } });
