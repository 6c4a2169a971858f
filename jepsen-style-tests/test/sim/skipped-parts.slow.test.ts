import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { SIMULATOR } from '../support/sim-cli.ts';

const RUN_EVERY_PART = `--import=${new URL('../support/run-every-part.mjs', import.meta.url).href}`;

async function outputOf(nodeFlags: readonly string[], world: string, seed: number): Promise<string> {
  const options = ['--world', world, '--seed', String(seed), '--hash'];
  return (await promisify(execFile)(process.execPath, [...nodeFlags, SIMULATOR, ...options])).stdout;
}

/*
 * A node skips each part whose `hasWork` is false. If such a part had work after all, running it would send a message,
 * write, or set a timer earlier, and the rest of the deterministic simulation would differ.
 */
test.each([
  ['service', 1],
  ['service', 2],
  ['service', 3],
  ['embedded', 1],
])(
  'a simulated %s cluster with seed %i has the same trace whether or not its nodes skip the parts that have no work',
  async (world, seed) => {
    const [skipping, notSkipping] = await Promise.all([
      outputOf([], world, seed),
      outputOf([RUN_EVERY_PART], world, seed),
    ]);

    expect(notSkipping.match(/^no part is skipped in /gm)).toHaveLength(3);
    expect(skipping).toMatch(/ trace [0-9a-f]{16}\n$/);
    expect(notSkipping.replace(/^no part is skipped in .*\n/gm, '')).toBe(skipping);
  },
  300_000,
);
