/**
 * Links this checkout's driver with the sources of one version, which thus needs no installation or compilation.
 *
 * The driver may thus import only what every compared version has. Outcomes are kept in `.tsbuild/compare` under the
 * hash of that bundle, so a repeated command measures only what has changed.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { applyEdits, type Edit } from '../sim/planted/edit.ts';
import { UsageError } from '../usage.ts';

export const ROOT = join(import.meta.dirname, '../../..');
const DRIVER = 'jepsen-style-tests/src/compare';
const SOURCES = ['packages', 'jepsen-style-tests/src', 'tsconfig*.json'];
/** These define the workload and the faults, so every version gets them from this checkout. */
const COMMON = [DRIVER, 'packages/raft/src/testing/simulated-disk.ts'];
/** No row generates programs, and another commit may be written for another version of the generator's library. */
const UNUSED_LIBRARY = 'fast-check';

export const CHECKOUT = 'checkout';

/** Builds the worker of a commit or `CHECKOUT` in a new `folder`, and resolves to its path. */
export async function bundleWorker(version: string, folder: string, planted?: Edit): Promise<string> {
  mkdirSync(folder);
  const tree = version === CHECKOUT ? ROOT : extract(version, folder);
  const outfile = join(folder, 'worker.mjs');
  await build({
    entryPoints: [join(tree, DRIVER, 'row-worker.ts')],
    outfile,
    // Keeps the temporary folder's name out of the bundle, whose hash identifies its outcomes.
    absWorkingDir: tree,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    // In a commit that builds its packages, this condition selects their sources.
    conditions: ['lockd-source'],
    plugins: [packagesOf(tree), ...(planted === undefined ? [] : [plant(tree, planted)])],
    logLevel: 'silent',
  });
  return outfile;
}

function extract(commit: string, folder: string): string {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status !== 0)
    throw new UsageError(`${commit} is not a commit of this clone`);
  execFileSync('git', ['archive', '--output', join(folder, 'sources.tar'), commit, ...SOURCES], { cwd: ROOT });
  execFileSync('tar', ['-xf', 'sources.tar'], { cwd: folder });
  for (const path of COMMON) cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  return folder;
}

function plant(tree: string, edit: Edit): Plugin {
  const file = join(tree, 'packages', `${edit.module}.ts`);
  const contents = applyEdits(readFileSync(file, 'utf8'), [edit]);
  return {
    name: 'plant',
    setup: (bundler) =>
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => (path === file ? { contents, loader: 'ts' } : undefined)),
  };
}

/** Takes lockd's packages from `tree`, and their dependencies and generated pages from this checkout. */
function packagesOf(tree: string): Plugin {
  return {
    name: 'packages',
    setup(bundler) {
      bundler.onLoad({ filter: /^/, namespace: 'unused' }, () => ({ contents: 'module.exports = {}' }));
      bundler.onResolve({ filter: /^[@a-z]|^#.*-page$/ }, async ({ path, kind, importer, pluginData }) => {
        if (pluginData === 'redirected' || kind === 'entry-point' || isBuiltin(path)) return undefined;
        if (path === UNUSED_LIBRARY) return { path, namespace: 'unused' };
        const from = (resolveDir: string) => bundler.resolve(path, { kind, resolveDir, pluginData: 'redirected' });
        const own = /^(?:@lockd\/)?(lockd|client|raft)(?:\/|$)/.exec(path)?.[1];
        if (own !== undefined) return from(join(tree, 'packages', own));
        const found = await from(join(ROOT, ...relative(tree, importer).split(sep).slice(0, 2)));
        return { errors: found.errors, path: pathToFileURL(found.path).href, external: true, sideEffects: false };
      });
    },
  };
}
