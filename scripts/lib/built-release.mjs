import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './root.mjs';
import { run } from './run.mjs';

/**
 * Builds and packs a commit of this repository with its own lockfile, and calls `use` with two temporary folders: the
 * `checkout`, and `installed`, whose `node_modules` has the unpacked `packages`. They are installed under their
 * aliases, after which the archives are named, whatever the published names are.
 */
export async function withBuiltRelease(commit, use) {
  const folder = mkdtempSync(join(tmpdir(), 'lockd-release-'));
  const checkout = join(folder, 'checkout');
  const installed = join(folder, 'installed');
  try {
    if ((await run('git', ['cat-file', '-e', `${commit}^{commit}`])) !== 0)
      throw new Error(`this repository lacks commit ${commit}. Use a full clone, or run git fetch --unshallow`);
    await must('git', ['clone', '--quiet', '--shared', '--no-checkout', root, checkout]);
    await must('git', ['checkout', '--quiet', '--detach', commit], { cwd: checkout });
    await must('npm', ['run', 'pack'], { cwd: checkout });
    const packages = [];
    for (const packed of readdirSync(join(checkout, 'dist')).filter((file) => file.endsWith('.tgz'))) {
      const place = join(installed, 'node_modules', packed.replace(/-\d.*$/, '').replace(/^lockd-/, '@lockd/'));
      mkdirSync(place, { recursive: true });
      await must('tar', ['-xzf', join(checkout, 'dist', packed), '-C', place, '--strip-components=1']);
      packages.push(place);
    }
    await use({ checkout, installed, packages });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function must(command, args, options) {
  const code = await run(command, args, options);
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} ended with ${code}`);
}
