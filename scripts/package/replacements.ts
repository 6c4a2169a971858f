// The modules that the bundles for Node.js get instead of those that the code names. Only whole modules are replaced.

import { globSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { basename, dirname, join } from 'node:path';
import type { OnResolveArgs, Plugin } from 'esbuild';
import { root } from '../lib/root.ts';

export const shim = (name: string): string => join(root, 'scripts', 'package', 'shims', name);

/** The entry point of `level`, which only the Raft package depends on. */
const LEVEL = createRequire(join(root, 'packages/raft/package.json')).resolve('level');
/** The folder of LevelDB's binaries. */
export const PREBUILDS = join(dirname(createRequire(LEVEL).resolve('classic-level/binding.js')), 'prebuilds');

/** `ws` requires these modules at once, but needs them only for a connection, which a script may never open. */
const FOR_SOCKETS = ['http', 'https', 'tls', 'zlib'];
const NATIVE_HELPERS = ['bufferutil', 'utf-8-validate'];

/** Each importer gets its own module of one line, because a shared one would become a file of its own. */
const builtinFor = ({ path, importer }: Pick<OnResolveArgs, 'path' | 'importer'>) => ({
  path,
  suffix: `?${basename(importer)}`,
  namespace: 'builtin',
});

/**
 * Loads imported built-in modules at their first use. An `import` would load them at once, and would run their lazy
 * getters, which load Web Crypto and Node's own HTTP client.
 */
export const importedBuiltins = (filter: RegExp): Plugin => ({
  name: 'imported-builtins',
  setup(bundler) {
    bundler.onResolve({ filter }, (request) => ({ ...builtinFor(request), namespace: 'lazy-builtin' }));
  },
});

/**
 * An esbuild plugin that makes bundled CommonJS code load Node's built-in modules with `process.getBuiltinModule`,
 * which works in an ES module and which other bundlers leave alone. It also omits the optional native helpers of `ws`.
 */
const builtins: Plugin = {
  name: 'builtins',
  setup(bundler) {
    bundler.onResolve({ filter: /^[\w:/-]+$/ }, ({ path, kind, importer }) => {
      if (kind !== 'require-call') return undefined;
      if (FOR_SOCKETS.includes(path)) return { path, namespace: 'lazy-builtin' };
      if (isBuiltin(path)) return builtinFor({ path, importer });
      if (NATIVE_HELPERS.includes(path)) return { path, namespace: 'absent' };
      return undefined;
    });
    bundler.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)});`,
    }));
    // The proxy is the prototype, because esbuild copies an imported object and keeps only its prototype.
    bundler.onLoad({ filter: /./, namespace: 'lazy-builtin' }, ({ path }) => ({
      contents: `
        let loaded;
        const load = () => (loaded ??= process.getBuiltinModule(${JSON.stringify(path)}));
        module.exports = Object.create(new Proxy({}, { get: (_, name) => (name === '__esModule' ? undefined : load()[name]) }));`,
    }));
    bundler.onLoad({ filter: /./, namespace: 'absent' }, ({ path }) => ({
      contents: `throw new Error(${JSON.stringify(`${path} is not bundled`)});`,
    }));
  },
};

/**
 * Replaces the loader of LevelDB's binaries, which are beside the bundle. Each binary is named in a literal
 * `new URL(…, import.meta.url)`, because bundlers and file tracers, such as those of Next.js, copy only such files.
 */
const nativeLevel: Plugin = {
  name: 'native-level',
  setup(bundler) {
    bundler.onResolve({ filter: /^\.\/binding$/ }, ({ resolveDir }) =>
      basename(resolveDir) === 'classic-level' ? { path: shim('binding.cjs') } : undefined,
    );
    bundler.onResolve({ filter: /^level$/ }, () => ({ path: LEVEL }));
    bundler.onResolve({ filter: /^#level-addon$/ }, () => ({ path: shim('level-addon.mjs') }));
    bundler.onResolve({ filter: /^#prebuilds\b/ }, ({ path }) => ({ path: path.slice(1), namespace: 'prebuilds' }));
    bundler.onLoad({ filter: /./, namespace: 'prebuilds' }, () => {
      const files = globSync('**/*.node', { cwd: PREBUILDS }).map((file) => file.replaceAll('\\', '/'));
      // Use getters, not arrow functions. Next.js copies the file that a `new URL()` names into its build output, but
      // misses a URL that is the whole body of an arrow function.
      const entries = files
        .sort()
        .map((file) => `get '${file}'() { return new URL('../prebuilds/${file}', import.meta.url); }`);
      return { contents: `export const prebuilds = { ${entries.join(', ')} };` };
    });
  },
};

/** An esbuild plugin that bundles msgpackr without its native addon, which would need an install script. */
const plainMsgpackr: Plugin = {
  name: 'plain-msgpackr',
  setup(bundler) {
    bundler.onResolve({ filter: /^msgpackr$/ }, ({ resolveDir }) => ({
      path: join(dirname(createRequire(join(resolveDir, 'x')).resolve('msgpackr')), '..', 'index.js'),
    }));
  },
};

/** Bundles only the parser of jsonc-parser, as an ES module. Its main file hides its `require` calls from bundlers. */
const jsoncParser: Plugin = {
  name: 'jsonc-parser',
  setup(bundler) {
    bundler.onResolve({ filter: /^jsonc-parser$/ }, ({ importer }) => ({
      path: createRequire(importer).resolve('jsonc-parser/lib/esm/impl/parser.js'),
      sideEffects: false,
    }));
  },
};

/** For each dependency, the modules that it must import once the plugins above have worked. */
const REPLACED_IMPORTS = {
  'classic-level': ['scripts/package/shims/binding.cjs'],
  ws: [...FOR_SOCKETS.map((name) => `lazy-builtin:${name}`), ...NATIVE_HELPERS.map((name) => `absent:${name}`)],
};
/** The original loaders of native addons, which no bundle may contain. */
const REPLACED_FILES = /\/(?:node-gyp-build[\w-]*|msgpackr-extract)\/|\/msgpackr\/node-index\.js$/;

/** Fails the build if a replacement has not matched, as can happen after an update of a dependency. */
const allMatched: Plugin = {
  name: 'all-matched',
  setup(bundler) {
    bundler.onEnd(({ metafile }) => {
      const inputs = Object.entries(metafile?.inputs ?? {});
      const problems = inputs.flatMap(([file]) => (REPLACED_FILES.test(file) ? `${file} was not replaced` : []));
      for (const [name, expected] of Object.entries(REPLACED_IMPORTS)) {
        const files = inputs.filter(([file]) => file.includes(`node_modules/${name}/`));
        if (files.length === 0) continue;
        const imported = new Set(files.flatMap(([, { imports }]) => imports.map(({ path }) => path)));
        for (const path of expected) if (!imported.has(path)) problems.push(`${name} does not import ${path}`);
      }
      return { errors: problems.map((problem) => ({ text: `${problem}: update scripts/package/replacements.ts` })) };
    });
  },
};

/** esbuild plugins for a build in the root, with `metafile`. */
export const replacements = [builtins, nativeLevel, plainMsgpackr, jsoncParser, allMatched];
