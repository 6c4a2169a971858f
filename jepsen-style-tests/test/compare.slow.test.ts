import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const COMMAND = fileURLToPath(new URL('../dist/compare/main.js', import.meta.url));
const REPAIRED = '(busy leader, blue-green deploy|staggered stall), 3';

const compare = (...args: string[]) =>
  spawnSync(process.execPath, [COMMAND, '--confirm', '1', ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });

test('the checkout keeps the locks that 0.9.0 loses beside a busy leader, and in a staggered stall', () => {
  const { status, stdout } = compare('--against', '0.9.0', '--rows', REPAIRED);
  expect(status).toBe(0);
  expect(stdout).toMatch(/blue-green deploy, 3 +1 +3 -> 0 +1 -> 0 /);
  expect(stdout).toMatch(/staggered stall, 3 +1 +1 -> 0 +0 -> 0 /);
});

test('the comparison fails 0.9.0 against 0.8.0', { tags: 'full' }, () => {
  const rows = `${REPAIRED}|busy leader, follower crashes, 5`;
  const { status, stdout } = compare('--candidate', '0.9.0', '--against', '0.8.0', '--rows', rows);
  expect(stdout).toContain('rows: 3, worse: 2, accepted: 1');
  expect(status).toBe(1);
});
