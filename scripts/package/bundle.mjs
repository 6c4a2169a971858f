// Makes the `dist` of a published package: ES modules, the same as CommonJS, and modules for browsers. Other packages
// are bundled, so an installation needs no other package and runs no script.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, join, relative } from 'node:path';
import { build, transform } from 'esbuild';
import { readJson, root } from '../lib/root.mjs';
import { aliasOf, entriesOf, publishedNameOf } from './contents.mjs';
import { buildWebPage, STATUS_PAGE } from './web-pages.mjs';
import { workspace } from './workspace-plugin.mjs';

const shim = (name) => join(root, 'scripts', 'package', 'shims', name);

/**
 * Makes `dist/{esm,cjs,browser,prebuilds}` in `folder`, for one of `publicPackages`. Resolves to the files that were
 * bundled. `buildId` goes into the name of each file that a running process loads later: see installation.ts.
 */
export async function bundle(description, folder, buildId) {
  const entries = entriesOf(description);
  const dist = join(folder, 'dist');
  for (const part of ['esm', 'cjs', 'browser', 'prebuilds']) rmSync(join(dist, part), { recursive: true, force: true });
  const pageFiles = description.sources === 'packages/lockd' ? await buildWebPage(STATUS_PAGE) : [];
  const common = {
    absWorkingDir: root,
    // An alias is resolved in the root, which has the pinned versions. Yarn 1 installs later ones below their
    // dependents.
    alias: Object.fromEntries(Object.keys(readJson('package.json').devDependencies).map((name) => [name, name])),
    bundle: true,
    target: 'es2023',
    conditions: ['lockd-source'],
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
  };
  const forNode = { ...common, platform: 'node', plugins: [workspace, builtins, nativeLevel, plainMsgpackr] };
  const asModules = {
    ...forNode,
    outdir: join(dist, 'esm'),
    format: 'esm',
    splitting: true,
    define: {
      'import.meta.resolve': 'resolveBundled',
      LOCKD_BUILD: JSON.stringify(buildId),
      LOCKD_PACKAGE: JSON.stringify(publishedNameOf(description)),
      LOCKD_ALIAS: JSON.stringify(aliasOf(description)),
    },
    inject: [shim('module.mjs')],
  };
  const results = await Promise.all([
    build({
      ...asModules,
      // `fs` and `crypto` stay imports, so that the stubs in an application's tests do not reach lockd.
      plugins: [
        installedPackage,
        fewChunks,
        ownFiles(buildId),
        importedBuiltins(/^node:(http|net)$/),
        ...forNode.plugins,
      ],
      entryPoints: { ...entries, ...description.modules, ...description.programs },
      chunkNames: `[name]-[hash]-${buildId}`,
    }),
    // Bundle each worker thread separately. It then loads a few files instead of dozens of shared chunks, which would
    // slow down short scripts.
    ...Object.entries(description.threads ?? {}).map(([name, file]) =>
      build({
        ...asModules,
        entryPoints: { [`${name}-${buildId}`]: file },
        chunkNames: `${name}-[hash]-${buildId}`,
        plugins: [
          importedBuiltins(/^node:(child_process|console|crypto|dns|fs|http|net|v8|zlib)$/),
          ...forNode.plugins,
        ],
      }),
    ),
    // The CommonJS bundle is a single file, so that each module exists only once. Each entry point runs when it is
    // first required.
    build({
      ...forNode,
      stdin: { contents: lazily(entries), resolveDir: root, sourcefile: 'all.js' },
      outfile: join(dist, 'cjs', 'all.cjs'),
      format: 'cjs',
      plugins: [ownFiles(buildId), ...forNode.plugins],
      define: { ...asModules.define, 'import.meta.url': 'moduleUrl' },
      inject: [shim('module-cjs.mjs')],
    }),
    build({
      ...common,
      platform: 'browser',
      plugins: [workspace],
      entryPoints: Object.fromEntries(description.inBrowsers.map((name) => [name, entries[name]])),
      outdir: join(dist, 'browser'),
      format: 'esm',
      splitting: true,
    }),
  ]);
  await stripWhitespace(join(dist, 'esm'));
  for (const name of Object.keys(entries)) {
    writeFileSync(join(dist, 'cjs', `${name}.cjs`), `module.exports = require('./all.cjs')['${name}'];\n`);
  }
  const files = new Set([...pageFiles, ...results.flatMap(({ metafile }) => Object.keys(metafile.inputs))]);
  const binding = [...files].find((file) => file.endsWith('/classic-level/binding.js'));
  if (binding !== undefined) {
    cpSync(join(root, dirname(binding), 'prebuilds'), join(dist, 'prebuilds'), { recursive: true });
  }
  return files;
}

/**
 * Comments and indentation are a third of the text, and slow down each start. Names stay for stack traces, and lines
 * stay short, because Node.js prints the line of an uncaught error. A file with a comment for webpack stays as it is.
 */
async function stripWhitespace(folder) {
  const strip = async (file) => {
    const text = readFileSync(file, 'utf8');
    if (text.includes('webpackIgnore')) return;
    writeFileSync(file, (await transform(text, { minifyWhitespace: true, lineLimit: 160 })).code);
  };
  await Promise.all(readdirSync(folder).map((name) => strip(join(folder, name))));
}

/**
 * esbuild makes a chunk for each set of entry points that share code, and each `import()` is an entry point. That would
 * divide `lockd` into dozens of files. This plugin lets the other entry points import all of `lockd` or of the SDK, so
 * that these stay whole, and each class still exists once.
 */
const fewChunks = {
  name: 'few-chunks',
  setup({ onLoad, onResolve }) {
    const sources = join(root, 'packages/lockd/src');
    const wholes = { 'package-index.ts': null, 'client.ts': null, 'fencing.ts': null, 'redis.ts': 'client.ts' };
    onResolve({ filter: /\.ts$/ }, ({ kind, path, resolveDir }) => {
      if (kind !== 'entry-point' && kind !== 'dynamic-import') return undefined;
      const file = relative(sources, join(resolveDir, path)).replaceAll('\\', '/');
      return file.startsWith('..') || wholes[file] === null ? undefined : { path: file, namespace: 'whole' };
    });
    onLoad({ filter: /./, namespace: 'whole' }, ({ path }) => ({
      resolveDir: sources,
      contents: `import './${wholes[path] ?? 'index.ts'}'; export * from './${path}';`,
    }));
  },
};

/**
 * Makes the application's thread start only the worker of its own build, and check its files before it loads a chunk.
 */
const ownFiles = (buildId) => ({
  name: 'own-files',
  setup({ onLoad, initialOptions }) {
    const installation = join(root, 'packages/lockd/src/embed/thread-bridge/installation.ts');
    onLoad({ filter: /[/\\]lockd[/\\]src[/\\]embed[/\\].*\.ts$/, namespace: 'file' }, ({ path }) => {
      const text = readFileSync(path, 'utf8').replace(/(new Worker\(new URL\('[^']+)\.js'/, `$1-${buildId}.js'`);
      const checked = text.replaceAll(/\bimport\('([^']+\.ts)'\)/g, "loadChunk('$1', () => $&)");
      const hasChunks = initialOptions.splitting === true && checked !== text;
      const contents = hasChunks ? `${checked}import { loadChunk } from ${JSON.stringify(installation)};` : text;
      return { contents, loader: 'ts' };
    });
  },
});

function lazily(entries) {
  const getters = Object.entries(entries).map(
    ([name, file]) => `get ${JSON.stringify(name)}() { return require(${JSON.stringify(`./${file}`)}); }`,
  );
  return `module.exports = { ${getters.join(', ')} };`;
}

/** `ws` requires these modules at once, but needs them only for a connection, which a script may never open. */
const FOR_SOCKETS = ['http', 'https', 'tls', 'zlib'];

/** Each importer gets its own module of one line, because a shared one would become a file of its own. */
const builtinFor = ({ path, importer }) => ({ path, suffix: `?${basename(importer)}`, namespace: 'builtin' });

/**
 * Loads imported built-in modules at their first use. An `import` would load them at once, and would run their lazy
 * getters, which load Web Crypto and Node's own HTTP client.
 */
const importedBuiltins = (filter) => ({
  name: 'imported-builtins',
  setup({ onResolve }) {
    onResolve({ filter }, (request) => ({ ...builtinFor(request), namespace: 'lazy-builtin' }));
  },
});

/**
 * An esbuild plugin that makes bundled CommonJS code load Node's built-in modules with `process.getBuiltinModule`,
 * which works in an ES module and which other bundlers leave alone. It also omits the optional native helpers of `ws`.
 */
const builtins = {
  name: 'builtins',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^[\w:/-]+$/ }, ({ path, kind, importer }) => {
      if (kind !== 'require-call') return undefined;
      if (FOR_SOCKETS.includes(path)) return { path, namespace: 'lazy-builtin' };
      if (isBuiltin(path)) return builtinFor({ path, importer });
      if (['bufferutil', 'utf-8-validate'].includes(path)) return { path, namespace: 'absent' };
      return undefined;
    });
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});`,
    }));
    // The proxy is the prototype, because esbuild copies an imported object and keeps only its prototype.
    onLoad({ filter: /./, namespace: 'lazy-builtin' }, ({ path }) => ({
      contents: `
        let loaded;
        const load = () => (loaded ??= process.getBuiltinModule(${JSON.stringify(path)}));
        module.exports = Object.create(new Proxy({}, { get: (_, name) => (name === '__esModule' ? undefined : load()[name]) }));`,
    }));
    onLoad({ filter: /./, namespace: 'absent' }, ({ path }) => ({
      contents: `throw new Error(${JSON.stringify(`${path} is not bundled`)});`,
    }));
  },
};

/**
 * Replaces the loader of LevelDB's binaries, which are beside the bundle. Each binary is named in a literal
 * `new URL(…, import.meta.url)`, because bundlers and file tracers, such as those of Next.js, copy only such files.
 */
const nativeLevel = {
  name: 'native-level',
  setup({ onLoad, onResolve }) {
    onLoad({ filter: /[/\\]classic-level[/\\]binding\.js$/ }, () => ({
      contents: `module.exports = require(${JSON.stringify(shim('level-binding.mjs'))}).loadBinding(require('prebuilds').prebuilds);`,
    }));
    // `loadLevelDb` needs only the addon. Unlike an import, a call that has failed can be repeated. It gets its
    // own copy of the loader, because a shared one would become a file of its own.
    onLoad({ filter: /[/\\]raft[/\\]src[/\\]log[/\\]system\.ts$/ }, ({ path }) => ({
      loader: 'ts',
      contents: `${readFileSync(path, 'utf8').replace("await import('level')", 'loadBinding(prebuilds)')}
        import { loadBinding } from ${JSON.stringify(`${shim('level-binding.mjs')}?copy`)};
        import { prebuilds } from 'prebuilds?copy';`,
    }));
    onResolve({ filter: /^prebuilds\b/ }, ({ path }) => ({ path, namespace: 'prebuilds' }));
    onLoad({ filter: /./, namespace: 'prebuilds' }, () => {
      const folder = join(dirname(createRequire(import.meta.url).resolve('classic-level/binding.js')), 'prebuilds');
      const files = readdirSync(folder, { recursive: true })
        .map((file) => String(file).replaceAll('\\', '/'))
        .filter((file) => file.endsWith('.node'));
      // Use getters, not arrow functions. Next.js copies the file that a `new URL()` names into its build output, but
      // misses a URL that is the whole body of an arrow function.
      const entries = files
        .sort()
        .map((file) => `get '${file}'() { return new URL('../prebuilds/${file}', import.meta.url); }`);
      return { contents: `export const prebuilds = { ${entries.join(', ')} };` };
    });
  },
};

/** Leaves the imports of the installed package in package-index.ts to the run time. */
const installedPackage = {
  name: 'installed-package',
  setup({ onResolve }) {
    onResolve({ filter: /^[^.]/ }, ({ path, kind, importer }) =>
      kind === 'dynamic-import' && basename(importer) === 'package-index.ts' ? { path, external: true } : undefined,
    );
  },
};

/** An esbuild plugin that bundles msgpackr without its native addon, which would need an install script. */
const plainMsgpackr = {
  name: 'plain-msgpackr',
  setup({ onResolve }) {
    onResolve({ filter: /^msgpackr$/ }, ({ resolveDir }) => ({
      path: join(dirname(createRequire(join(resolveDir, 'x')).resolve('msgpackr')), '..', 'index.js'),
    }));
  },
};
