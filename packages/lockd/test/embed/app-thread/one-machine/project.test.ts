import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { refuseOtherProject } from '../../../../src/embed/app-thread/one-machine/project.ts';
import { parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { including, processWarnings, stubContainer, temporaryDirectory, volumeAt } from '../../helpers.ts';

function setUp() {
  stubContainer(undefined);
  const [root, dataDir] = [temporaryDirectory(), temporaryDirectory()];
  /** Takes `FOLDER NAME`. */
  const start = (project: string, { prefix = '', ...options }: { prefix?: string; port?: number } = {}): void => {
    const [path = '', name] = project.split(' ');
    mkdirSync(join(root, path), { recursive: true });
    writeFileSync(join(root, path, 'package.json'), JSON.stringify({ name }));
    vi.spyOn(process, 'cwd').mockReturnValue(join(root, path));
    refuseOtherProject({ ...parseOptions({ peers: 'this-machine', ...options }).settings, dataDir }, prefix);
  };
  return { root, dataDir, start };
}

test.each([[{}], [{ port: 7100 }]])(
  'a second project is refused after a first one with %j, which goes on',
  (options) => {
    const { root, dataDir, start } = setUp();
    start('a shop', options);
    const record = readFileSync(join(dataDir, 'project'), 'utf8');
    expect(() => start('b blog')).toThrow(`of "shop" in ${join(root, 'a')}, so "blog"`);
    expect(() => start('b blog')).toThrow(/`port: 7100`.*`port: 7110`.*begins without its records/);
    start('a shop');
    expect(readFileSync(join(dataDir, 'project'), 'utf8')).toBe(record);
  },
);

test.each([
  ['another release', 'b shop', {}],
  ['a renamed package', 'a store', {}],
  ['a project that sets the port', 'b blog', { port: 7100 }],
  ['a project with a prefix', 'b blog', { prefix: 'blog:' }],
])('%s may use the directory', (_, project, options) => {
  const { start } = setUp();
  start('a shop');
  expect(() => start(project, options)).not.toThrow();
});

test('the packages of one working tree are one project', () => {
  const { root, start } = setUp();
  mkdirSync(join(root, '.git'));
  start('api api');
  expect(() => start('jobs jobs')).not.toThrow();
});

test('containers that mount one volume share it on purpose', () => {
  const { dataDir, start } = setUp();
  start('a web');
  stubContainer(volumeAt(dataDir));
  vi.stubEnv('XDG_STATE_HOME', '');
  expect(() => start('b worker')).toThrow('default port');
  vi.stubEnv('XDG_STATE_HOME', dataDir);
  expect(() => start('b worker')).not.toThrow();
});

test('only the application that a directory names can become its project', () => {
  const { dataDir, start } = setUp();
  const warnings = processWarnings();
  writeFileSync(join(dataDir, 'application'), 'shop\n');
  start('b blog');
  expect(warnings).toEqual([including('records of "shop"')]);
  start('a shop');
  expect(() => start('b blog')).toThrow('records of "shop" in');
});

test('a damaged record names its file', () => {
  const { dataDir, start } = setUp();
  writeFileSync(join(dataDir, 'project'), '{');
  expect(() => start('a shop')).toThrow(`${join(dataDir, 'project')} is damaged: delete it`);
});
