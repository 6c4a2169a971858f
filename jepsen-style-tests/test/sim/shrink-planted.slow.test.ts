import { describe, expect, test } from 'vitest';
import { simulate } from '../support/sim-cli.ts';

/**
 * One injected bug and its first seed for each simulation, chosen for short runs. To shrink the failing run of another
 * bug, use `npm run sim -- --planted NAME --shrink`.
 */
const BUGS = [
  ['late-append-truncates', 1],
  ['retry-applied-twice', 1],
] as const;
/** How many following seeds are also tried, because any code change can alter whether a seed exposes the bug. */
const SEEDS = 40;
/** The time limit for shrinking a failing run. Only a busy machine should reach it. */
const SECONDS = '60';

describe('a failing run of a planted bug', () => {
  test.concurrent.each(BUGS)(
    'the simulator shrinks a failing run with the injected bug %s to a third of its faults, and prints a command that reproduces it',
    async (bug, seed) => {
      const range = `${seed}..${seed + SEEDS}`;
      const { output } = await simulate('--planted', bug, '--seeds', range, '--jobs', '1', '--shrink-seconds', SECONDS);
      const [whole, shrunk] = [
        ...output.matchAll(/^FAIL ([^:]+): .*\n.*\n {2}replay: npm run sim -- ([^#]*) {6}# (.*)$/gm),
      ];
      const sizes = /^shrunk: faults (\d+) -> (\d+), /m.exec(output);
      process.stdout.write(`${bug}: ${sizes?.input.match(/^shrunk: .*$/m)?.[0]}\n`);
      const [, before, after] = sizes?.map(Number) ?? [];
      expect(shrunk?.[1]).toBe(whole?.[1]);
      // Allow at least two faults to remain, because a run that had very few cannot shrink to a third.
      expect(after).toBeLessThanOrEqual(Math.max(2, (before ?? 0) / 3));

      const again = await simulate(...(shrunk?.[2] ?? '').trim().split(' '));
      expect(again.code).toBe(1);
      expect(again.output).toContain(`FAIL ${/^FAIL (.*)$/gm.exec(output.slice(shrunk?.index))?.[1]}\n`);
      expect(again.output).toContain(`\n${shrunk?.[3]} `);
    },
    300_000,
  );
});
