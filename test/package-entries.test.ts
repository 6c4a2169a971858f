import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { aliasOf, entriesOf, exportsOf, publicPackages } from '../scripts/package/contents.ts';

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

const pathOf = (path: string): string => fileURLToPath(new URL(`../${path}`, import.meta.url));
const textOf = (path: string): string => readFileSync(pathOf(path), 'utf8');

test('the section on stability lists exactly the published entry points', () => {
  const rows = textOf('docs/operate/upgrade.md').matchAll(/^\| `@?lockd[\w/]*` \|(.*)$/gm);
  const listed = [...rows].flatMap(([, cell = '']) => cell.match(/(?<=`)@?lockd[\w/]*(?=`)/g) ?? []);
  const published = publicPackages.flatMap((description) =>
    Object.keys(entriesOf(description)).map((entry) => aliasOf(description) + (entry === 'index' ? '' : `/${entry}`)),
  );
  expect(listed.toSorted()).toEqual(published.toSorted());
});

test("the root's manifest, which an install from git uses, has the entry points of the archive", () => {
  expect(JSON.parse(textOf('package.json')).exports).toEqual(exportsOf(publicPackages[0]));
});

test('all packages declare the supported Node.js versions, and the CLI exits with 64 on any other', {
  tags: 'thorough',
}, () => {
  for (const folder of ['.', 'packages/client', 'packages/lockd', 'packages/raft']) {
    const text = readFileSync(new URL(`../${folder}/package.json`, import.meta.url), 'utf8');
    expect(JSON.parse(text)).toMatchObject({ engines: { node: '>=26' } });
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
    return status === 64 && String(stderr).includes('26 or later is needed');
  };
  expect(['20.19.0', '24.9.0', '25.1.0'].filter((version) => !refuses(version))).toEqual([]);
  expect(['26.0.0', '27.1.0'].filter(refuses)).toEqual([]);
});
