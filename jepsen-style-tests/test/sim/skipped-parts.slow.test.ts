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
 * A node's main loop skips each component whose `hasWork` is false. If a skipped component did have work, running it
 * would send a message, write or set a timer earlier, and the deterministic simulation's trace would differ.
 */
test.each([
  ['raft', 1],
  ['raft', 2],
  ['service', 1],
  ['service', 2],
  ['embedded', 1],
])(
  'the simulation of the layer "%s" with the seed %i gives the same trace whether or not each node’s main loop skips idle components',
  async (world, seed) => {
    const [skipping, notSkipping] = await Promise.all([
      outputOf([], world, seed),
      outputOf([RUN_EVERY_PART], world, seed),
    ]);

    // The simulation of Raft alone loads only one of the three modules that skip parts.
    expect(notSkipping.match(/^no part is skipped in /gm)).toHaveLength(world === 'raft' ? 1 : 3);
    expect(skipping).toMatch(/ trace [0-9a-f]{16}\n$/);
    expect(notSkipping.replace(/^no part is skipped in .*\n/gm, '')).toBe(skipping);
  },
  300_000,
);
