// Builds the last release, which tests run beside the current code, from the commit in releases/commits.json. It is
// built once for a checkout.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { LAST_RELEASE, RELEASE_ARCHIVE } from '../tools/testkit/release.ts';
import { withBuiltRelease } from './lib/built-release.ts';
import { bundleInternals } from './package/internals.ts';

/** Parts of a package that no test reads. Tests use this repository's LevelDB binaries instead of `prebuilds`. */
const UNUSED = ['docs', 'bench', 'examples', 'dist/prebuilds', 'dist/types', 'dist/types-cjs'];

if (!existsSync(RELEASE_ARCHIVE)) {
  process.stderr.write(`building release ${LAST_RELEASE.version} from commit ${LAST_RELEASE.commit}\n`);
  await withBuiltRelease(LAST_RELEASE.commit, async ({ checkout, installed, packages }) => {
    await bundleInternals(checkout, join(installed, 'node_modules/internals.mjs'));
    for (const place of packages)
      for (const unused of UNUSED) rmSync(join(place, unused), { recursive: true, force: true });
    // Test files that run in parallel must not read half an archive.
    const partial = `${RELEASE_ARCHIVE}.${process.pid}`;
    mkdirSync(dirname(RELEASE_ARCHIVE), { recursive: true });
    execFileSync('tar', ['-czf', partial, '-C', installed, 'node_modules']);
    renameSync(partial, RELEASE_ARCHIVE);
  });
}
