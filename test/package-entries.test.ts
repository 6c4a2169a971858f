import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

test.each(['client', 'lockd', 'raft'])(
  'the main and types fields of the %s package match its exports, for compilers that ignore exports',
  (name) => {
    // TypeScript with `module: commonjs`, for example, reads only `main` and `types`.
    const text = readFileSync(new URL(`../packages/${name}/package.json`, import.meta.url), 'utf8');
    const { main, types, exports } = JSON.parse(text) as Record<'main' | 'types', string> & {
      readonly exports: { readonly '.': { readonly types: string; readonly default: string } };
    };
    expect([main, types]).toEqual([exports['.'].default, exports['.'].types]);
  },
);

test('typesVersions lists every entry point of the published package', () => {
  const text = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  const { exports, typesVersions } = JSON.parse(text) as {
    readonly exports: Readonly<Record<string, string | { readonly require: { readonly types: string } }>>;
    readonly typesVersions: { readonly '*': Readonly<Record<string, readonly string[]>> };
  };
  const entries = Object.entries(exports).flatMap(([path, to]) =>
    path === '.' || typeof to === 'string' ? [] : [[path.slice(2), [to.require.types]] as const],
  );
  expect(typesVersions['*']).toEqual(Object.fromEntries(entries));
});

// A published export can never be removed. What the simulator needs belongs in `simulator.ts`.
test('lockd/service exports the same values and types as in 0.5.0, and lockd/simulator is not published', () => {
  const pathOf = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));
  // Types do not exist at run time, so compare the words of the export statements.
  const namesIn = (source: Buffer): Set<string> =>
    new Set(
      String(source)
        .replaceAll(/\/\*[^]*?\*\/|\/\/.*|from ['"].*/g, '')
        .match(/\w+|\*/g),
    );
  const archive = pathOf('jepsen-style-tests/releases/types/0.5.0.tar.gz');
  const released = namesIn(execFileSync('tar', ['-xzOf', archive, 'node_modules/lockd/dist/types/lockd/service.d.ts']));
  expect(released).toContain('TableSink');
  expect(namesIn(readFileSync(pathOf('packages/lockd/src/service.ts')))).toEqual(released);
  expect(readFileSync(pathOf('package.json'), 'utf8')).not.toContain('"./simulator"');
});

test('all packages declare the supported Node.js versions, and the CLI exits with 64 on any other', {
  tags: 'thorough',
}, () => {
  for (const folder of ['.', 'packages/client', 'packages/lockd', 'packages/raft']) {
    const text = readFileSync(new URL(`../${folder}/package.json`, import.meta.url), 'utf8');
    expect(JSON.parse(text)).toMatchObject({ engines: { node: '^20.19.0 || >=22.12.0' } });
  }
  const lockd = fileURLToPath(new URL('../packages/lockd/bin/lockd.js', import.meta.url));
  const refuses = (node: string): boolean => {
    const versions = `Object.defineProperty(process, 'versions', { value: { node: '${node}' } })`;
    const { status, stderr } = spawnSync(process.execPath, [
      '--import',
      `data:text/javascript,${versions}`,
      lockd,
      '--version',
    ]);
    return status === 64 && String(stderr).includes('20.19, 22.12 or later is needed');
  };
  expect(['18.20.8', '20.18.3', '21.7.3', '22.11.0'].filter((version) => !refuses(version))).toEqual([]);
  expect(['20.19.0', '22.12.0', '23.0.0', '26.1.0'].filter(refuses)).toEqual([]);
});
