import { describe, expect, test } from 'vitest';
import { simulate } from '../support/sim-cli.ts';

/** One bug for each simulation, with short runs. `npm run sim -- --planted NAME --shrink` shrinks any other. */
const BUGS = [
  ['late-append-truncates', 1],
  ['retry-applied-twice', 1],
] as const;
/** Code changes alter what a seed does, so this many following seeds are tried too. */
const SEEDS = 40;
/** A time limit for shrinking on a busy machine. Normally it ends earlier, when nothing more can be removed. */
const SECONDS = '60';

describe('a failing run of a planted bug', () => {
  test.concurrent.each(BUGS)(
    'a failing run of %s shrinks to at most a third of its faults, and the printed command reproduces it',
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
      // A run with very few faults may need more than a third of them.
      expect(after).toBeLessThanOrEqual(Math.max(2, (before ?? 0) / 3));

      const again = await simulate(...(shrunk?.[2] ?? '').trim().split(' '));
      expect(again.code).toBe(1);
      expect(again.output).toContain(`FAIL ${/^FAIL (.*)$/gm.exec(output.slice(shrunk?.index))?.[1]}\n`);
      expect(again.output).toContain(`\n${shrunk?.[3]} `);
    },
    300_000,
  );
});
