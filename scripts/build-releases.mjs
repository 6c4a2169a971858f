// Builds the releases that tests run beside the current code, from the commits in releases/commits.json. Each is built
// once for a checkout.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { archiveOf, COMMITS } from '../tools/testkit/release.js';
import { withBuiltRelease } from './lib/built-release.mjs';

/** Parts of a package that no test reads. Tests use this repository's LevelDB binaries instead of `prebuilds`. */
const UNUSED = ['docs', 'bench', 'examples', 'dist/prebuilds', 'dist/types', 'dist/types-cjs'];

for (const [version, commit] of Object.entries(COMMITS)) {
  const archive = archiveOf(version);
  if (existsSync(archive)) continue;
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
