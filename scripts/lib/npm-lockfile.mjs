import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './root.mjs';
import { run } from './run.mjs';

/**
 * Brings package-lock.json up to date with the root's package.json, and returns an exit code. npm runs in another
 * folder, because it would take pnpm's links for local packages.
 */
export async function updateNpmLockfile() {
  const cwd = mkdtempSync(join(tmpdir(), 'lockd-lockfile-'));
  try {
    for (const file of ['package.json', 'package-lock.json', '.npmrc']) cpSync(join(root, file), join(cwd, file));
    const code = await run('npm', ['install', '--package-lock-only', '--ignore-scripts', '--no-audit'], { cwd });
    if (code === 0) cpSync(join(cwd, 'package-lock.json'), join(root, 'package-lock.json'));
    return code;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
