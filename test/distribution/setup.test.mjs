import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { execute } from '../../scripts/installs/execute.mjs';
import { root } from '../../scripts/lib/root.mjs';
import { ensureNpmLockfile } from '../../scripts/lib/setup.mjs';

let folder;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockd-setup-'));
  return () => rmSync(folder, { recursive: true, force: true });
});

function write(directory, manifest) {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest));
}

const npmInstall = (env) =>
  execute('npm', ['install', '--offline', '--no-audit', '--cache', join(folder, 'cache')], folder, env);

test('npm install after the setup does not resolve the development dependencies of linked packages', async () => {
  const stored = join(folder, 'node_modules/.pnpm/tool@1.0.0/node_modules/tool');
  write(stored, { name: 'tool', version: '1.0.0', devDependencies: { typescript: '*' } });
  symlinkSync(stored, join(folder, 'node_modules/tool'), 'junction');
  // With an empty cache and no network, npm skips an optional package, and fails for any other.
  write(folder, { optionalDependencies: { tool: '1.0.0' } });

  ensureNpmLockfile(folder);
  await npmInstall();
  expect(existsSync(join(folder, 'node_modules/tool'))).toBe(false);
});

test('npm install keeps the build tools with NODE_ENV=production', async () => {
  write(join(folder, 'tool'), { name: 'tool', version: '1.0.0' });
  write(folder, { devDependencies: { tool: 'file:tool' } });
  cpSync(join(root, '.npmrc'), join(folder, '.npmrc'));
  await npmInstall({ NODE_ENV: 'production' });
  expect(existsSync(join(folder, 'node_modules/tool'))).toBe(true);
});
