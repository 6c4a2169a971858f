// Builds the releases that tests run beside the current code, from the commits in releases/commits.json. Each is built
// once for a checkout. Arguments name the versions. The default is the newest, or all with FULL_TESTS=1.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { archiveOf, COMMITS, upgradesSince } from '../tools/testkit/release.js';
import { withBuiltRelease } from './lib/built-release.mjs';

/** Parts of a package that no test reads. Tests use this repository's LevelDB binaries instead of `prebuilds`. */
const UNUSED = ['docs', 'bench', 'examples', 'dist/prebuilds', 'dist/types', 'dist/types-cjs'];

const named = process.argv.slice(2);
for (const version of named.length > 0 ? named : upgradesSince('0.1.0')) {
  const archive = archiveOf(version);
  if (existsSync(archive)) continue;
  const commit = COMMITS[version];
  if (commit === undefined) throw new Error(`releases/commits.json has no version ${version}`);
  process.stderr.write(`building release ${version} from commit ${commit}\n`);
  await withBuiltRelease(commit, ({ installed, packages }) => {
    for (const place of packages)
      for (const unused of UNUSED) rmSync(join(place, unused), { recursive: true, force: true });
    // Test files that run in parallel must not read half an archive.
    const partial = `${archive}.${process.pid}`;
    mkdirSync(dirname(archive), { recursive: true });
    execFileSync('tar', ['-czf', partial, '-C', installed, 'node_modules']);
    renameSync(partial, archive);
  });
}
