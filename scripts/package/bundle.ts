// Makes the `dist` of a published package: ES modules, the same as CommonJS, and modules for browsers. Other packages
// are bundled, so an installation needs no other package and runs no script.
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { type BuildOptions, build, type OutputFile, type Plugin, transform } from 'esbuild';
import { root } from '../lib/root.ts';
import { aliasOf, entriesOf, type PublicPackage, peersOf, publishedNameOf } from './contents.ts';
import { importedBuiltins, PREBUILDS, replacements, shim } from './replacements.ts';
import { buildWebPage, STATUS_PAGE } from './web-pages.ts';

const WITH_MAPS = { sourcemap: 'external', sourcesContent: false } as const;

interface Compiled {
  readonly code: string;
  readonly map: string | undefined;
}

/**
 * Makes `dist/{esm,cjs,browser,prebuilds}` in `folder`, for one of `publicPackages`. Resolves to the files that were
 * bundled. `buildId` goes into the name of each file that a running process loads later: see installation.ts.
 * `hasMaps` adds `dist/maps`.
 */
export async function bundle(
  description: PublicPackage,
  folder: string,
  buildId: string,
  { hasMaps = false } = {},
): Promise<Set<string>> {
  const { forFrameworks = [] } = description;
  const allEntries = entriesOf(description);
  const entries = Object.fromEntries(Object.entries(allEntries).filter(([name]) => !forFrameworks.includes(name)));
  const dist = join(folder, 'dist');
  for (const part of ['esm', 'cjs', 'browser', 'prebuilds', 'maps'])
    rmSync(join(dist, part), { recursive: true, force: true });
  const pageFiles = description.sources === 'packages/lockd' ? await buildWebPage(STATUS_PAGE) : [];
  const common = {
    absWorkingDir: root,
    bundle: true,
    // An older runtime must be able to load the code that refuses it, and Safari has no later syntax.
    target: 'es2025',
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
    write: false,
    ...(hasMaps && WITH_MAPS),
  } satisfies BuildOptions;
  // The sources declare each of these constants where they use it.
  const define = {
    LOCKD_BUILD: JSON.stringify(buildId),
    LOCKD_PACKAGE: JSON.stringify(publishedNameOf(description)),
    LOCKD_ALIAS: JSON.stringify(aliasOf(description)),
    'import.meta.workerFile': JSON.stringify(`./server-worker-${buildId}.js`),
  };
  const forNode = { ...common, platform: 'node', plugins: replacements } satisfies BuildOptions;
  const asModules = {
    ...forNode,
    outdir: join(dist, 'esm'),
    format: 'esm',
    splitting: true,
  } satisfies BuildOptions;
  const ownProcess = [
    importedBuiltins(/^node:(child_process|console|crypto|dns|fs|http|net|url|v8|zlib)$/),
    ...forNode.plugins,
  ];
  const results = await Promise.all([
    build({
      ...asModules,
      // `fs` and `crypto` stay imports, so that the stubs in an application's tests do not reach lockd.
      plugins: [installedPackage, fewChunks, importedBuiltins(/^node:(http|net)$/), ...forNode.plugins],
      entryPoints: { ...entries, ...description.modules, ...description.programs },
      define: { ...define, LOCKD_HAS_CHUNKS: 'true' },
      chunkNames: `[name]-[hash]-${buildId}`,
    }),
    // Bundle each worker thread separately. It then loads a few files instead of dozens of shared chunks, which would
    // slow down short scripts.
    ...Object.entries(description.threads ?? {}).map(([name, file]) =>
      build({
        ...asModules,
        entryPoints: { [`${name}-${buildId}`]: file },
        chunkNames: `${name}-[hash]-${buildId}`,
        plugins: ownProcess,
      }),
    ),
    // The command shares no class with an application. Alone, each of its subcommands loads only what it needs.
    ...[description.command ?? []].flat().map((file) =>
      build({
        ...asModules,
        entryPoints: { main: file },
        define: { ...define, LOCKD_HAS_CHUNKS: 'true' },
        chunkNames: `main-[hash]-${buildId}`,
        plugins: ownProcess,
      }),
    ),
    // The CommonJS bundle is a single file, so that each module exists only once. Each entry point runs when it is
    // first required.
    build({
      ...forNode,
      stdin: { contents: lazily(entries), resolveDir: root, sourcefile: 'all.js' },
      outfile: join(dist, 'cjs', 'all.cjs'),
      format: 'cjs',
      define: { ...define, 'import.meta.url': 'moduleUrl' },
      inject: [shim('module-cjs.mjs')],
    }),
    // These share no file with the rest. In `all.cjs`, their imports would make bundlers demand NestJS from every
    // application, and shared chunks would make a user of `connect` load `embed`.
    ...forFrameworks.flatMap((name) =>
      (['esm', 'cjs'] as const).map((format) =>
        build({
          ...forNode,
          entryPoints: [allEntries[name]!],
          external: peersOf(description, name),
          outfile: join(dist, format, `${name}.${format === 'esm' ? 'js' : format}`),
          format,
        }),
      ),
    ),
    build({
      ...common,
      platform: 'browser',
      entryPoints: Object.fromEntries(description.inBrowsers.map((name) => [name, entries[name]!])),
      outdir: join(dist, 'browser'),
      format: 'esm',
      splitting: true,
    }),
  ]);
  await Promise.all(results.map((result) => writeOutput(result, dist)));
  for (const name of Object.keys(entries)) {
    writeFileSync(join(dist, 'cjs', `${name}.cjs`), `module.exports = require('./all.cjs')['${name}'];\n`);
  }
  const files = new Set([...pageFiles, ...results.flatMap(({ metafile }) => Object.keys(metafile.inputs))]);
  if (description.programs['level'] !== undefined) cpSync(PREBUILDS, join(dist, 'prebuilds'), { recursive: true });
  return files;
}

/** Writes the files of a build, with their source maps in `dist/maps`. */
async function writeOutput({ outputFiles }: { outputFiles: OutputFile[] }, dist: string): Promise<void> {
  const texts = new Map(outputFiles.map(({ path, text }) => [relative(dist, path), text]));
  const write = (path: string, text: string) => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  };
  const finish = async (file: string) => {
    const built = { code: texts.get(file)!, map: texts.get(`${file}.map`) };
    const { code, map } = dirname(file) === 'esm' ? await withoutWhitespace(built) : built;
    write(join(dist, file), code);
    if (map) write(join(dist, 'maps', `${file}.map`), map);
  };
  await Promise.all([...texts.keys()].filter((file) => !file.endsWith('.map')).map(finish));
}

/**
 * Comments and indentation are a third of the text, and slow down each start. Names stay for stack traces, and lines
 * stay short, because Node.js prints the line of an uncaught error. A file with a comment for webpack stays as it is.
 */
async function withoutWhitespace({ code, map }: Compiled): Promise<Compiled> {
  if (code.includes('webpackIgnore')) return { code, map };
  const options = { minifyWhitespace: true, lineLimit: 160 };
  if (map === undefined) return transform(code, options);
  // esbuild follows the map of its input, so that the new map leads to the sources too.
  const link = `//# sourceMappingURL=data:application/json;base64,${Buffer.from(map).toString('base64')}`;
  return transform(`${code}${link}`, { ...options, ...WITH_MAPS });
}

/** Writes `bin/lockd.js` beside the `dist` in `folder`. */
export async function bundleCommand(folder: string): Promise<void> {
  const bundledMain: Plugin = {
    name: 'bundled-main',
    setup: (bundler) =>
      bundler.onResolve({ filter: /^\.\./ }, ({ path }) => {
        if (path !== '../src/cli/entry.ts') throw new Error(`the package has no ${path}`);
        return { path: '../dist/esm/main.js', external: true };
      }),
  };
  await build({
    absWorkingDir: root,
    entryPoints: ['packages/lockd/bin/lockd.js'],
    outdir: join(folder, 'bin'),
    bundle: true,
    format: 'esm',
    platform: 'node',
    plugins: [bundledMain],
  });
}

/**
 * esbuild makes a chunk for each set of entry points that share code, and each `import()` is an entry point. That would
 * divide `lockd` into dozens of files. This plugin lets the other entry points import all of `lockd` or of the SDK, so
 * that these stay whole, and each class still exists once.
 */
const fewChunks: Plugin = {
  name: 'few-chunks',
  setup(bundler) {
    const sources = join(root, 'packages/lockd/src');
    const wholes: Record<string, string | null> = {
      'package-index.ts': null,
      'client.ts': null,
      'fencing.ts': null,
      'redis.ts': 'client.ts',
    };
    bundler.onResolve({ filter: /\.ts$/ }, ({ kind, path, resolveDir }) => {
      if (kind !== 'entry-point' && kind !== 'dynamic-import') return undefined;
      const file = relative(sources, join(resolveDir, path)).replaceAll('\\', '/');
      return file.startsWith('..') || wholes[file] === null ? undefined : { path: file, namespace: 'whole' };
    });
    bundler.onLoad({ filter: /./, namespace: 'whole' }, ({ path }) => ({
      resolveDir: sources,
      contents: `import './${wholes[path] ?? 'index.ts'}'; export * from './${path}';`,
    }));
  },
};

function lazily(entries: Record<string, string>): string {
  const getters = Object.entries(entries).map(
    ([name, file]) => `get ${JSON.stringify(name)}() { return require(${JSON.stringify(`./${file}`)}); }`,
  );
  return `module.exports = { ${getters.join(', ')} };`;
}

/** Leaves the imports of the installed package in package-index.ts to the run time. */
const installedPackage: Plugin = {
  name: 'installed-package',
  setup(bundler) {
    bundler.onResolve({ filter: /^[^.]/ }, ({ path, kind, importer }) =>
      kind === 'dynamic-import' && basename(importer) === 'package-index.ts' ? { path, external: true } : undefined,
    );
  },
};
