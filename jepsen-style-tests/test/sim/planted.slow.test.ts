import { describe, expect, test } from 'vitest';
import { PLANTED_BUGS } from '../../src/sim/planted/bugs.ts';
import { SEEDS_ON } from '../../src/sim/planted/table.ts';
import { DECIDED } from '../../src/sim/world/verdicts.ts';
import { simulate } from '../support/sim-cli.ts';

describe('a bug planted in the shipped code', () => {
  test.concurrent.each(PLANTED_BUGS)(
    'the simulator detects the deliberately injected bug $name ($what)',
    async ({ name, shownBy: { seed, promise = '' } }) => {
      const planted = ['--planted', name];
      const first = await simulate(...planted);
      // Any code change can alter a seed's run, so try the following seeds if the recorded seed no longer exposes the
      // bug.
      const next = [`${seed + 1}..${seed + SEEDS_ON}`, '--jobs', '1', '--shrink-seconds', '0'];
      const { code, output } = first.code === 0 ? await simulate(...planted, '--seeds', ...next) : first;
      expect(output).toContain(`\nFAIL ${promise}`);
      expect(output).not.toContain(`\nFAIL ${DECIDED}`);
      expect(output).toMatch(
        new RegExp(
          `^ {2}replay: npm run sim -- --seed \\d+ --world \\w+( --fault '[^']+')*( --until \\d+)? --planted ${name} --trace`,
          'm',
        ),
      );
      expect(code).toBe(1);
    },
    // The timeout is long because the test may try up to `SEEDS_ON` seeds, which take several seconds each.
    SEEDS_ON * 15_000,
  );

  test('the Raft simulation passes if no bug is injected', async () => {
    const { code } = await simulate('--seed', '1', '--world', 'raft');
    expect(code).toBe(0);
  }, 120_000);
});
