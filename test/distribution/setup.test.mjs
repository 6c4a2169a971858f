import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';

let folder;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockd-setup-'));
  return () => rmSync(folder, { recursive: true, force: true });
});

function write(directory, manifest) {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest));
}

const npmInstall = () =>
  execute('npm', ['install', '--offline', '--no-audit', '--cache', join(folder, 'cache')], folder);

test('npm install after the setup does not resolve the development dependencies of linked packages', async () => {
  const stored = join(folder, 'node_modules/.pnpm/tool@1.0.0/node_modules/tool');
  write(stored, { name: 'tool', version: '1.0.0', devDependencies: { typescript: '*' } });
  symlinkSync(stored, join(folder, 'node_modules/tool'), 'junction');
  // With an empty cache and no network, npm skips an optional package, and fails for any other.
  write(folder, { optionalDependencies: { tool: '1.0.0' } });

  cpSync(join(root, 'package-lock.json'), join(folder, 'package-lock.json'));
  await npmInstall();
  expect(existsSync(join(folder, 'node_modules/tool'))).toBe(false);
});

test.each([0, 1])(
  'a slow installation is announced, and shows pnpm’s output only if it fails (exit code %i)',
  (code) => {
    cpSync(join(root, 'scripts/lib'), join(folder, 'scripts/lib'), { recursive: true });
    write(folder, { type: 'module' });
    write(join(folder, 'tools'), { packageManager: 'pnpm' });
    for (const name of ['pnpm-lock.yaml', 'pnpm-workspace.yaml']) writeFileSync(join(folder, name), '');
    writeFileSync(
      join(folder, 'npx'),
      `#!/bin/sh\nmkdir node_modules\necho '[WARN] from pnpm'\nsleep 2\nexit ${code}\n`,
      { mode: 0o755 },
    );
    const program = "import('./scripts/lib/setup.ts').then(({ install }) => install()).then(process.exit)";
    const env = { ...process.env, PATH: `${folder}${delimiter}${process.env.PATH}` };

    const { status, stdout, stderr } = spawnSync(process.execPath, ['-e', program], {
      cwd: folder,
      env,
      encoding: 'utf8',
    });
    expect({ status, stdout }).toEqual({ status: code, stdout: '' });
    expect(stderr).toMatch(/^installing dependencies$/m);
    expect(stderr.includes('[WARN] from pnpm')).toBe(code !== 0);
  },
);
