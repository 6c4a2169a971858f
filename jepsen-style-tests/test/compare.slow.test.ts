import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { REGRESSIONS } from '../src/compare/planted.ts';
import { RULES } from '../src/compare/verdict.ts';

const COMMAND = fileURLToPath(new URL('../dist/compare/main.js', import.meta.url));
const REPAIRED = '(busy leader, blue-green deploy|staggered stall), 3';

const ONE_SEED = ['--confirm', '1'];

const compare = (...args: string[]) =>
  spawnSync(process.execPath, [COMMAND, ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });

test('the checkout keeps the locks that 0.9.0 loses beside a busy leader, and in a staggered stall', () => {
  const { status, stdout } = compare('--against', '0.9.0', '--rows', REPAIRED, ...ONE_SEED);
  expect(status).toBe(0);
  expect(stdout).toMatch(/blue-green deploy, 3 +1 +3 -> 0 +1 -> 0 /);
  expect(stdout).toMatch(/staggered stall, 3 +1 +1 -> 0 +0 -> 0 /);
});

test('the comparison fails 0.9.0 against 0.8.0', { tags: 'full' }, () => {
  const rows = `${REPAIRED}|busy leader, follower crashes, 5`;
  const { status, stdout } = compare('--candidate', '0.9.0', '--against', '0.8.0', '--rows', rows, ...ONE_SEED);
  expect(stdout).toContain('rows: 3, worse: 2, accepted: 1');
  expect(status).toBe(1);
});

test('the comparison reports that a stalled follower of 0.10.0 throttles a contended lock', { tags: 'full' }, () => {
  const { status, stdout } = compare(
    '--candidate',
    '0.10.0',
    '--against',
    '0.9.0',
    '--rows',
    'stalls, contended, 3',
    ...ONE_SEED,
  );
  expect(stdout).toContain(`WORSE: ${RULES.contendedMs.title}`);
  expect(status).toBe(1);
});

test.for(REGRESSIONS)('the comparison reports $name in the row $row', { tags: 'full' }, ({ name, row, measure }) => {
  const { status, stdout } = compare('--against', 'checkout', '--planted', name, '--rows', `^${row}$`);
  expect(/WORSE: .*/.exec(stdout)?.[0] ?? 'no row is worse').toContain(RULES[measure].title);
  expect(status).toBe(1);
});
