// Runs the same seeds of the simulator with this Node.js and with another version, and compares the hashes of their
// traces. LOCKD_OTHER_NODE names the other one. Without it, npx gets it from the package `node`.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.mjs';
import { build, install } from '../../scripts/lib/setup.mjs';

/** A timeout for downloading Node.js, so that an unresponsive registry does not hold up the other checks. */
const FETCH_MAX_MS = 180_000;

const SEEDS = '1..8';
const major = Number(process.versions.node.split('.')[0]);
const wanted = major === 20 ? 24 : 20;

test('the simulator produces identical traces for the same seeds on another version of Node.js', async ({ skip }) => {
  expect((await install()) || (await build())).toBe(0);
  const nodes = [process.execPath, findOther(skip)];
  const [version, otherVersion] = nodes.map((node) => ask(node, ['-p', 'process.version']));
  expect(otherVersion).not.toBe(version);
  const simulator = join(root, 'jepsen-style-tests/dist/sim/main.js');
  const [hashes, otherHashes] = nodes.map((node) => ask(node, [simulator, '--seeds', SEEDS, '--hash']));
  expect(otherHashes).toBe(hashes);
});

function findOther(skip) {
  if (process.env.LOCKD_OTHER_NODE) return process.env.LOCKD_OTHER_NODE;
  try {
    return ask('npx', ['--yes', `node@${wanted}`, '-p', 'process.execPath'], FETCH_MAX_MS).trim();
  } catch (error) {
    const reason = String(error.stderr || error.message)
      .trim()
      .split('\n')[0];
    return skip(`no Node.js ${wanted} to compare traces with (${reason}); LOCKD_OTHER_NODE names one`);
  }
}

function ask(command, args, timeout) {
  return execFileSync(command, args, {
    cwd: root,
    timeout,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    maxBuffer: 1 << 26,
  });
}
