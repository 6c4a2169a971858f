import { join } from 'node:path/posix';
import { readJson } from '../lib/root.mjs';

/**
 * The LevelDB entry point for the child process that test-opens a database, which may crash if the database is damaged.
 */
const level = 'scripts/package/shims/level.mjs';

/**
 * The published packages. `folder` has the package.json, and `sources` is the package whose entry points are published.
 * `programs` are files that are started and not imported, and `threads` those that worker threads start.
 * `inBrowsers` names the entry points that browsers can load.
 */
export const publicPackages = [
  {
    folder: '.',
    sources: 'packages/lockd',
    programs: { main: 'packages/lockd/src/cli/process.ts', level },
    threads: { 'server-worker': 'packages/lockd/src/embed/thread-bridge/server-worker.ts' },
    inBrowsers: ['client'],
  },
  { folder: 'packages/client', sources: 'packages/client', programs: {}, inBrowsers: ['index', 'protocol'] },
  { folder: 'packages/raft', sources: 'packages/raft', programs: { level }, inBrowsers: [] },
];

/**
 * The name that npm gives the archive of one of `publicPackages`, or that of a file beside it.
 * @type {(description: { folder: string }, extension?: string) => string}
 */
export function fileNameOf({ folder }, extension = 'tgz') {
  const { name, version } = readJson(folder, 'package.json');
  return `${name.replace('@', '').replace('/', '-')}-${version}.${extension}`;
}

const nameOf = (path) => (path === '.' ? 'index' : path.slice(2));

/** The entries of a package's `exports`, without `./simulator`, which only this repository's tests import. */
const publishedExports = (sources) =>
  Object.entries(readJson(sources, 'package.json').exports).filter(([path]) => path !== './simulator');

/** The source files of the entry points, by name. `index` is the package itself. */
export function entriesOf({ sources }) {
  return Object.fromEntries(
    publishedExports(sources)
      .filter(([, to]) => typeof to === 'object')
      .map(([path, to]) => [nameOf(path), join(sources, to['lockd-source'])]),
  );
}

/** The field `exports` of the published package.json. */
export function exportsOf({ sources, inBrowsers }) {
  return Object.fromEntries(
    publishedExports(sources).map(([path, to]) => {
      const name = nameOf(path);
      return [path, typeof to === 'object' ? conditions(name, inBrowsers.includes(name)) : to];
    }),
  );
}

/**
 * The field `typesVersions` of the published package.json. TypeScript with `module: commonjs` ignores `exports`, and
 * needs this field to find the types of subpaths.
 */
export function typesVersionsOf(description) {
  const names = Object.keys(entriesOf(description)).filter((name) => name !== 'index');
  return { '*': Object.fromEntries(names.map((name) => [name, [`./dist/types-cjs/${name}.d.ts`]])) };
}

/**
 * `import` and `require()` get the same ES module, so that a process has only one copy of each class. For `require()`,
 * Node uses the condition `module-sync`, and bundlers use `module`. Tools that know neither, such as Jest, get
 * CommonJS.
 */
function conditions(name, isInBrowsers) {
  const esm = `./dist/esm/${name}.js`;
  const browser = isInBrowsers && { browser: `./dist/browser/${name}.js` };
  return {
    import: { types: `./dist/types/${name}.d.ts`, ...browser, default: esm },
    require: {
      types: `./dist/types-cjs/${name}.d.ts`,
      ...(isInBrowsers && { browser: { module: browser.browser, default: `./dist/cjs/${name}.cjs` } }),
      'module-sync': esm,
      module: esm,
      default: `./dist/cjs/${name}.cjs`,
    },
  };
}
