import { lockd } from '@lockd/testkit';
import { expect, test } from 'vitest';

const LONG = '1'.repeat(20_000);

test.each([
  ['command', [LONG], 'unknown command'],
  ['duration', ['run', '--wait', LONG, 'name', '--', 'true'], 'expected seconds'],
  ['path', ['verify', '--data-dir', `/${LONG}`], 'does not exist: check --data-dir'],
])('the CLI does not repeat a very long %s whole', async (_, words, rule) => {
  const { stdout, stderr } = await lockd(...words);
  expect(stderr).toContain(rule);
  expect([stdout, stderr].filter((output) => output.length >= 4000)).toEqual([]);
});
