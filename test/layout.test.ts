import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../scripts/lib/root.ts';
import { modulesOf, readRepository } from './architecture/repository.ts';

const repository = readRepository();

test.each([
  'packages/raft',
  'packages/lockd',
  'packages/client',
  'bench',
  'jepsen-style-tests',
  'pnpm-workspace.yaml',
  'package.json',
  'tsconfig.base.json',
])('the repository has %s', (path) => {
  expect(existsSync(join(root, path))).toBe(true);
});

test('tsconfig.base.json has the shared options, and each project extends it', () => {
  expect(repository.get('tsconfig.base.json')).toContain('"strict": true');
  const projects = [...repository].filter(([path]) => /^tsconfig(\.(?!base)\w+)?\.json$/.test(path));
  expect(projects).not.toEqual([]);
  const apart = projects.filter(([, text]) => !text.includes('"extends": "./tsconfig.base.json"'));
  expect(apart.map(([path]) => path)).toEqual([]);
});

test.each([
  ['@nodelib/fs.walk', 'src'],
  ['level', 'src'],
  ['msgpackr', 'src'],
  ['ws', 'src'],
  ['commander', 'src'],
  ['vitest', 'test'],
  ['fast-check', 'test'],
])('the package %s is imported in the %s folder of a package', (name, folder) => {
  const place = new RegExp(`^packages/[^/]+/${folder}/`);
  const valueImport = new RegExp(
    `^import (?!type )[^;]* from '${RegExp.escape(name)}(/[^']*)?';|import\\('${name}'\\)`,
    'm',
  );
  expect([...modulesOf(repository)].some(([path, text]) => place.test(path) && valueImport.test(text))).toBe(true);
});
