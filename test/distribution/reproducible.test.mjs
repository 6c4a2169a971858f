import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { repositoryFiles } from '../../scripts/lib/repository.ts';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { HANG_MS } from '../../tools/testkit/index.ts';
import { archiveNames } from './archive.ts';

/**
 * Installs and packs a copy of the repository. Resolves to the checksums of all that a release would publish.
 * @type {(folder: string, env: Record<string, string>) => Promise<string>}
 */
async function packIn(folder, env) {
  for (const path of repositoryFiles()) cpSync(join(root, path), join(folder, path));
  await execute('npm', ['run', 'pack'], folder, env);
  return readFileSync(join(folder, 'dist', 'SHA256SUMS'), 'utf8');
}

test('two copies in different folders pack to the same bytes', { timeout: 15 * HANG_MS }, async () => {
  const work = mkdtempSync(join(tmpdir(), 'lockd-reproducible-'));
  onTestFinished(() => rmSync(work, { recursive: true, force: true }));
  // GOMAXPROCS changes the order in which esbuild and tsc reach the files.
  const first = await packIn(join(work, 'one'), { GOMAXPROCS: '1', TZ: 'UTC' });
  const second = await packIn(join(work, 'another', 'deeper folder'), { GOMAXPROCS: '8', TZ: 'Asia/Tokyo' });
  for (const name of archiveNames) expect(first).toContain(name);
  expect(second).toBe(first);
});
