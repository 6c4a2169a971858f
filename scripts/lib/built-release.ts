import { mkdirSync, mkdtempDisposableSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './root.ts';
import { mustRun, run } from './run.ts';

interface BuiltRelease {
  readonly checkout: string;
  readonly installed: string;
  readonly packages: readonly string[];
}

/**
 * Builds and packs a commit of this repository with its own lockfile, and calls `use` with two temporary folders: the
 * `checkout`, and `installed`, whose `node_modules` has the unpacked `packages`. They are installed under their
 * aliases, after which the archives are named, whatever the published names are.
 */
export async function withBuiltRelease(commit: string, use: (release: BuiltRelease) => Promise<void>): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockd-release-'));
  const checkout = join(folder.path, 'checkout');
  const installed = join(folder.path, 'installed');
  if ((await run('git', ['cat-file', '-e', `${commit}^{commit}`])) !== 0)
    throw new Error(`this repository lacks commit ${commit}. Use a full clone, or run git fetch --unshallow`);
  await mustRun('git', ['clone', '--quiet', '--shared', '--no-checkout', root, checkout]);
  await mustRun('git', ['checkout', '--quiet', '--detach', commit], { cwd: checkout });
  await mustRun('npm', ['run', 'pack'], { cwd: checkout });
  const packages = [];
  for (const packed of readdirSync(join(checkout, 'dist')).filter((file) => file.endsWith('.tgz'))) {
    const place = join(installed, 'node_modules', packed.replace(/-\d.*$/, '').replace(/^lockd-/, '@lockd/'));
    mkdirSync(place, { recursive: true });
    await mustRun('tar', ['-xzf', join(checkout, 'dist', packed), '-C', place, '--strip-components=1']);
    packages.push(place);
  }
  await use({ checkout, installed, packages });
}
