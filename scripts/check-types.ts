// `npm run types:check`: compares the declarations of the last release with the current ones.
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ComparedModule, findBreaks } from '../tools/released-types/compare.ts';
import { LAST_RELEASE } from '../tools/testkit/release.ts';
import { root } from './lib/root.ts';
import { aliasOf, exportsOf, type PublicPackage, publicPackages } from './package/contents.ts';
import { compileDeclarations, writeDeclarations } from './package/declarations.ts';

const KEPT = join(root, 'jepsen-style-tests/releases/types.tar.gz');

/** Types whose objects only lockd creates, from parts that it does not export. */
const HANDLES = ['Election', 'Latch', 'LockClient', 'Semaphore', 'WebLockManager', 'OpenDriver', 'ManualDriver'];

/** The kinds of break in this release, each with a text of its upgrade step in the changelog. Empty it after a release. */
const INTENDED = new Map<RegExp, string>([
  [/^Limiter\.pause\(time\): no longer accepts number$/, '`pause` needs a unit'],
]);

const NODE_TYPES = { types: ['node'], typeRoots: [join(root, 'tools/node_modules/@types')] };

using temporary = mkdtempDisposableSync(join(tmpdir(), 'lockd-types-'));
const folder = temporary.path;
if ((await compileDeclarations()) !== 0) throw new Error('the declarations could not be compiled');
for (const description of publicPackages) writeDeclarations(description, join(folder, description.sources));
execFileSync('tar', ['-xzf', KEPT, '-C', folder]);
const modules = publicPackages.flatMap(entryPointsOf);
const [breaks = []] = findBreaks([modules], { handles: HANDLES, ...NODE_TYPES });
const changelog = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
const problems = [
  ...breaks.filter((line) => !INTENDED.keys().some((kind) => kind.test(line))),
  ...[...INTENDED].flatMap(([kind, step]) => {
    if (!breaks.some((line) => kind.test(line))) return `is listed as intended, but is no break: ${kind}`;
    return changelog.includes(step) ? [] : `has no upgrade step in CHANGELOG.md: ${kind}`;
  }),
];
process.stdout.write(`${LAST_RELEASE.version}: ${modules.length} entry points, ${problems.length} problems\n`);
for (const line of problems) process.stdout.write(`  ${line}\n`);
if (problems.length > 0) process.exitCode = 1;

/** Pairs each entry point of a released package with the current one. */
function entryPointsOf(description: PublicPackage): ComparedModule[] {
  const name = aliasOf(description);
  const place = join(folder, 'node_modules', name);
  const released = JSON.parse(readFileSync(join(place, 'package.json'), 'utf8')) as { exports: typeof current };
  const current = exportsOf(description);
  return Object.entries(released.exports).flatMap(([path, before]) => {
    if (typeof before === 'string') return [];
    const after = current[path];
    return {
      name: join(name, path),
      before: join(place, before.import.types),
      after: join(folder, description.sources, typeof after === 'object' ? after.import.types : 'removed.d.ts'),
    };
  });
}
