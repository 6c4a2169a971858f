import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const PACKAGE = fileURLToPath(new URL('..', import.meta.url));
const README = readFileSync(`${PACKAGE}/README.md`, 'utf8');
const EXAMPLES = [...README.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => code as string);

// Runs each example as a user would: in plain JavaScript, against the exports of the built package.
test.each(EXAMPLES)('an example in the README prints its documented output', (code) => {
  const promised = [...code.matchAll(/console\.log\(.*\) \/\/ (.*)/g)].map(([, words]) => words);
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', code], {
    cwd: PACKAGE,
    encoding: 'utf8',
  });
  expect(promised.length).toBeGreaterThan(0);
  expect(printed.trimEnd().split('\n')).toEqual(promised);
});
