import { basename, join } from 'node:path/posix';
import { readJson } from '../lib/root.ts';

/**
 * The LevelDB entry point for the child process that test-opens a database, which may crash if the database is damaged.
 */
const level = 'scripts/package/shims/level.mjs';

export interface PublicPackage {
  /** The folder of its package.json. */
  readonly folder: string;
  /** The workspace package whose entry points are published. */
  readonly sources: string;
  /** Files that replace entry points in the ES modules for Node.js. */
  readonly modules?: Readonly<Record<string, string>>;
  /** Files that are started, and not imported. */
  readonly programs: Readonly<Record<string, string>>;
  /** The file that `bin/lockd.js` imports. */
  readonly command?: string;
  /** Files that worker threads start. */
  readonly threads?: Readonly<Record<string, string>>;
  /** The entry points that browsers can load. */
  readonly inBrowsers: readonly string[];
  /** The entry points that are bundled alone, and may import a peer dependency. */
  readonly forFrameworks?: readonly string[];
}

type Conditions = ReturnType<typeof conditions>;

/** The main package comes first. */
export const publicPackages: readonly [PublicPackage, ...PublicPackage[]] = [
  {
    folder: '.',
    sources: 'packages/lockd',
    modules: { index: 'packages/lockd/src/package-index.ts' },
    programs: { level },
    command: 'packages/lockd/src/cli/entry.ts',
    threads: { 'server-worker': 'packages/lockd/src/embed/thread-bridge/server-worker.ts' },
    inBrowsers: ['client'],
    forFrameworks: ['fastify', 'nestjs', 'shutdown'],
  },
  { folder: 'packages/client', sources: 'packages/client', programs: {}, inBrowsers: ['index', 'protocol'] },
  { folder: 'packages/raft', sources: 'packages/raft', programs: { level }, inBrowsers: [] },
];

/** The name by which the sources, the tests and the manual import one of `publicPackages`. */
export const aliasOf = ({ sources }: PublicPackage): string => readJson(sources, 'package.json').name;

/**
 * The name under which one of `publicPackages` is published. The only setting is `name` in the root's package.json.
 */
export function publishedNameOf({ folder }: PublicPackage, main = readJson('package.json').name): string {
  if (folder === '.') return main;
  const part = basename(folder);
  return main === 'lockd' || main.startsWith('@lockd/') ? `@lockd/${part}` : `${main}-${part}`;
}

/**
 * The name of the archive of one of `publicPackages`, or of a file beside it. It does not depend on the published name.
 */
export function fileNameOf(description: PublicPackage, extension = 'tgz'): string {
  return `${aliasOf(description).replace('@', '').replace('/', '-')}-${readJson('package.json').version}.${extension}`;
}

/** What a package manager must be given to install the main package as `lockd`, from an archive or a git URL. */
export function asLockd(source: string): string {
  if (readJson('package.json').name === 'lockd') return source;
  return source.startsWith('git+') ? `lockd@${source}` : `lockd@file:${source}`;
}

/** The packages that the entry point `name` may import from the application. */
export function peersOf({ folder, forFrameworks = [] }: PublicPackage, name: string): string[] {
  return forFrameworks.includes(name) ? Object.keys(readJson(folder, 'package.json').peerDependencies) : [];
}

const nameOf = (path: string): string => (path === '.' ? 'index' : path.slice(2));

/** Only this repository imports these entry points. */
const UNPUBLISHED: Record<string, string[]> = {
  'packages/client': ['./for-embed', './node', './portable', './schedule-format'],
  'packages/lockd': ['./service'],
  'packages/raft': ['./system'],
};

/** Entry points of which users get only a part, and the source of that part. */
const PUBLISHED_PART: Record<string, string> = { './protocol': 'src/protocol/published.ts' };

const publishedExports = (sources: string) =>
  Object.entries(readJson(sources, 'package.json').exports).filter(([path]) => !UNPUBLISHED[sources]?.includes(path));

/** The source files of the entry points, by name. `index` is the package itself. */
export function entriesOf({ sources }: Pick<PublicPackage, 'sources'>): Record<string, string> {
  return Object.fromEntries(
    publishedExports(sources)
      .filter(([, to]) => to.endsWith('.ts'))
      .map(([path, to]) => [nameOf(path), join(sources, PUBLISHED_PART[path] ?? to)]),
  );
}

/** The field `exports` of the published package.json. */
export function exportsOf({ sources, inBrowsers }: PublicPackage): Record<string, Conditions | string> {
  return Object.fromEntries(
    publishedExports(sources).map(([path, to]) => {
      const name = nameOf(path);
      return [path, to.endsWith('.ts') ? conditions(name, inBrowsers.includes(name)) : to];
    }),
  );
}

/**
 * The field `typesVersions` of the published package.json. TypeScript with `module: commonjs` ignores `exports`, and
 * needs this field to find the types of subpaths.
 */
export function typesVersionsOf(description: PublicPackage): object {
  const names = Object.keys(entriesOf(description)).filter((name) => name !== 'index');
  return { '*': Object.fromEntries(names.map((name) => [name, [`./dist/types-cjs/${name}.d.ts`]])) };
}

/**
 * `import` and `require()` get the same ES module, so that a process has only one copy of each class. For `require()`,
 * Node uses the condition `module-sync`, and bundlers use `module`. Tools that know neither, such as Jest, get
 * CommonJS.
 */
function conditions(name: string, isInBrowsers: boolean) {
  const esm = `./dist/esm/${name}.js`;
  const browser = isInBrowsers && { browser: `./dist/browser/${name}.js` };
  return {
    import: { types: `./dist/types/${name}.d.ts`, ...browser, default: esm },
    require: {
      types: `./dist/types-cjs/${name}.d.ts`,
      ...(browser && { browser: { module: browser.browser, default: `./dist/cjs/${name}.cjs` } }),
      'module-sync': esm,
      module: esm,
      default: `./dist/cjs/${name}.cjs`,
    },
  };
}
