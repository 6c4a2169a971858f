// `npm run types:check`: compares the declarations of the oldest and the newest release with the current ones, and
// compiles frozen programs against them. With FULL_TESTS=1, it checks every release.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findBreaks } from '../tools/released-types/compare.mjs';
import { frozenErrors } from '../tools/released-types/frozen.mjs';
import { byVersion, oldestAndNewest } from '../tools/testkit/release.js';
import { readJson, root } from './lib/root.mjs';
import { aliasOf, exportsOf, publicPackages } from './package/contents.mjs';
import { compileDeclarations, writeDeclarations } from './package/declarations.mjs';

const KEPT = join(root, 'jepsen-style-tests/releases/types');

/** Types whose objects only lockd creates, from parts that it does not export. */
const HANDLES = ['Election', 'Latch', 'LockClient', 'Semaphore', 'WebLockManager', 'OpenDriver', 'ManualDriver'];

/** The lock table's own state, which no entry point exports. */
const INTERNALS = ['TableState', 'CompletionList', 'Usage'];

/** Breaks that a later release has already published, by the version that they break. Mend a new break instead. */
const PUBLISHED = readJson('tools/released-types/published-breaks.json');

/** Releases up to 0.8.0 gained overloads and wider options, so those count as breaks only since then. */
const isExact = ([{ version }]) => byVersion(version, '0.8.0') >= 0;

const NODE_TYPES = { types: ['node'], typeRoots: [join(root, 'tools/node_modules/@types')] };

const folder = mkdtempSync(join(tmpdir(), 'lockd-types-'));
try {
  if ((await compileDeclarations()) !== 0) throw new Error('the declarations could not be compiled');
  for (const description of publicPackages) writeDeclarations(description, join(folder, description.sources));
  const releases = oldestAndNewest(readdirSync(KEPT)).map(unpack);
  const found = findBreaks(releases, { handles: HANDLES, internals: INTERNALS, isExact, ...NODE_TYPES });
  for (const [index, modules] of releases.entries()) {
    const [{ version }] = modules;
    const errorsWith = (side) =>
      frozenErrors(version, Object.fromEntries(modules.map((module) => [module.name, [module[side]]])), NODE_TYPES);
    const breaks = [
      ...found[index].filter((line) => !PUBLISHED[version]?.includes(line)),
      ...errorsWith('before').map((error) => `does not compile with its own release: ${error}`),
      ...errorsWith('after'),
    ];
    process.stdout.write(`${version}: ${modules.length} entry points, ${breaks.length} new breaks\n`);
    for (const line of breaks) process.stdout.write(`  ${line}\n`);
    if (breaks.length > 0) process.exitCode = 1;
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/** Unpacks a release, and pairs each of its entry points with the current one. */
function unpack(archive) {
  mkdirSync(join(folder, archive));
  execFileSync('tar', ['-xzf', join(KEPT, archive), '-C', join(folder, archive)]);
  return publicPackages.flatMap((description) => {
    const name = aliasOf(description);
    const place = join(folder, archive, 'node_modules', name);
    const { version, exports } = JSON.parse(readFileSync(join(place, 'package.json'), 'utf8'));
    return Object.entries(exports)
      .filter(([, to]) => typeof to === 'object')
      .map(([path, to]) => ({
        name: join(name, path),
        version,
        before: join(place, to.types ?? to.import.types),
        after: join(folder, description.sources, exportsOf(description)[path]?.import.types ?? 'removed.d.ts'),
      }));
  });
}
