import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import url from 'node:url';
import { describe, expect, test, vi } from 'vitest';
import { parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { refuseOtherProject } from '../../../../src/embed/app-thread/this-machine/project.ts';
import { including, replaceBuiltin, stubContainer, temporaryDirectory, volumeAt } from '../../helpers.ts';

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
  const clone = (...paths: string[]): void => {
    for (const path of paths) mkdirSync(join(root, path, '.git'), { recursive: true });
  };
  const refusalOf = (project: string): Promise<string> =>
    Promise.resolve(project)
      .then(start)
      .then(() => 'none', String);
  return { root, dataDir, start, clone, refusalOf };
}

test.each([[{}], [{ port: 7100 }]])(
  'a second project is refused after a first one with %j, which goes on',
  (options) => {
    const { root, dataDir, start } = setUp();
    start('a shop', options);
    const record = readFileSync(join(dataDir, 'project'), 'utf8');
    expect(() => start('b blog')).toThrow(`of "shop" in ${join(root, 'a')}, so "blog"`);
    expect(() => start('b blog')).toThrow(/`port: 7100`.*`port: \d{5}`.*begins without its records/);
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

test('each refused project is offered a port of its own, and the same one each time', async () => {
  const { start, refusalOf } = setUp();
  start('a shop');
  const offers = [];
  for (const project of ['b blog', 'c blog', 'd blog', 'b blog'])
    offers.push(/such as `port: (\d+)`/.exec(await refusalOf(project))?.[1]);
  // Two of the temporary folders can get one port by chance.
  expect(new Set(offers).size).toBeGreaterThan(1);
  expect(offers[3]).toBe(offers[0]);
});

test.each([
  ['', true],
  ['production', false],
  ['staging', false],
])('with NODE_ENV=%s, a refusal offers to delete the directory: %s', async (environment, isOffered) => {
  const { start, refusalOf } = setUp();
  vi.stubEnv('NODE_ENV', environment);
  start('a shop');
  expect(/delete/.test(await refusalOf('b blog'))).toBe(isOffered);
});

describe('two git clones with one name', () => {
  test.each(['production', 'prod'])('with NODE_ENV=%s, the second needs a port', async (environment) => {
    const { root, dataDir, start, clone, refusalOf } = setUp();
    vi.stubEnv('NODE_ENV', environment);
    clone('live', 'staging');
    start('live shop');
    const record = readFileSync(join(dataDir, 'project'), 'utf8');
    const refusal = await refusalOf('staging shop');
    expect(refusal).toContain(`the git clone in ${join(root, 'live')}`);
    expect(refusal).toMatch(/`port: process\.env\.LOCKS_PORT`, with LOCKS_PORT=7100 .* LOCKS_PORT=\d{5}/);
    expect(refusal.match(/port: \d+/g)).toEqual(['port: 7100']);
    start('staging shop', { port: 7100 });
    start('live shop');
    expect(readFileSync(join(dataDir, 'project'), 'utf8')).toBe(record);
  });

  test.each([
    ['development', ['a', 'b']],
    ['', ['a', 'b']],
    ['production', ['a']],
    ['production', ['b']],
  ])('with NODE_ENV=%s, and .git in %j, they are one project', async (environment, clones) => {
    const { start, clone, refusalOf } = setUp();
    vi.stubEnv('NODE_ENV', environment);
    clone(...clones);
    start('a shop');
    expect(await refusalOf('b shop')).toBe('none');
  });

  /** Takes the starts as `FOLDER NODE_ENV`, and resolves to the folders that were refused. */
  async function refusedOf(starts: readonly string[]): Promise<string[]> {
    const { clone, refusalOf } = setUp();
    const refused = [];
    for (const [folder = '', environment] of starts.map((start) => start.split(' '))) {
      clone(folder);
      vi.stubEnv('NODE_ENV', environment);
      if ((await refusalOf(`${folder} shop`)) !== 'none') refused.push(folder);
    }
    return refused;
  }

  test.each(['test', 'development'])(
    'one that has only run with NODE_ENV=%s leaves the directory to the first deployed one',
    async (environment) => {
      const starts = [`a ${environment}`, 'b production', `a ${environment}`, 'c staging', 'a production'];
      expect(await refusedOf([...starts, 'b production'])).toEqual(['c', 'a']);
    },
  );

  test.each([[['a']], [['a test', 'a']], [['a test', 'a production']], [['a production', 'a test']]])(
    'one that may be deployed, after the starts %j, keeps the directory',
    async (starts) => {
      expect(await refusedOf([...starts, 'b production'])).toEqual(['b']);
    },
  );

  test('the refusal names the file whose deletion passes the directory to the second', async () => {
    const { dataDir, start, clone, refusalOf } = setUp();
    vi.stubEnv('NODE_ENV', 'production');
    clone('old', 'live');
    start('old shop');
    const [, file = ''] = (await refusalOf('live shop')).split('If the first clone no longer uses this port, delete ');
    expect(file).toBe(join(dataDir, 'project'));
    rmSync(file);
    expect([await refusalOf('live shop'), await refusalOf('old shop')]).toEqual(['none', including('git clone')]);
  });

  test('a moved clone keeps the directory, and the second is refused there too', async () => {
    const { root, start, clone, refusalOf } = setUp();
    vi.stubEnv('NODE_ENV', 'production');
    clone('old', 'staging');
    start('old shop');
    renameSync(join(root, 'old'), join(root, 'live'));
    start('live shop');
    expect(await refusalOf('staging shop')).toContain(`the git clone in ${join(root, 'live')}`);
  });
});

test('the packages of one working tree are one project', () => {
  const { root, start } = setUp();
  mkdirSync(join(root, '.git'));
  start('api api');
  expect(() => start('jobs jobs')).not.toThrow();
});

describe('a monorepo without .git', () => {
  /** Starts `web` in the monorepo `first`, and then `worker` in `second`, which has the workspace `webName` too. */
  async function workerAfterWeb(second: string, webName: string, rootName?: string): Promise<string> {
    const { root, start, refusalOf } = setUp();
    let installed = join(root, 'first');
    replaceBuiltin(url, 'fileURLToPath', () => join(installed, 'node_modules/lockd/dist/esm/index.js'));
    start('first/apps/web web');
    installed = join(root, second);
    mkdirSync(join(installed, 'apps/web'), { recursive: true });
    writeFileSync(join(installed, 'apps/web/package.json'), JSON.stringify({ name: webName }));
    writeFileSync(join(installed, 'package.json'), JSON.stringify({ name: rootName }));
    return refusalOf(`${second}/apps/worker worker`);
  }

  test.each(['first', 'next-release'])('is one project if its root has no name (worker in %s)', async (folder) => {
    expect(await workerAfterWeb(folder, 'web')).toBe('none');
  });

  test.each([
    ['blog-web', undefined],
    ['web', 'blog'],
  ])('is another project if its workspace is %s, and its root %s', async (webName, rootName) => {
    expect(await workerAfterWeb('blog', webName, rootName)).toContain('records of "web"');
  });
});

describe('a package without a name', () => {
  function installed() {
    const { root, start, refusalOf } = setUp();
    const installIn = (folder: string) =>
      replaceBuiltin(url, 'fileURLToPath', () => join(root, folder, 'node_modules/lockd/dist/esm/index.js'));
    installIn('a');
    start('a');
    return { root, start, refusalOf, installIn };
  }

  test.each(['b', 'b blog'])('is another project than %j, unless that sets the port', async (second) => {
    const { root, start, refusalOf, installIn } = installed();
    installIn('b');
    expect(await refusalOf(second)).toContain(`records of a package without a name in ${join(root, 'a')}`);
    start(second, { port: 7100 });
  });

  test.each(['a', 'a shop', 'a/apps/web web'])('is the same project as %j', async (second) => {
    expect(await installed().refusalOf(second)).toBe('none');
  });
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

test('a damaged record names its file', () => {
  const { dataDir, start } = setUp();
  writeFileSync(join(dataDir, 'project'), '{');
  expect(() => start('a shop')).toThrow(`${join(dataDir, 'project')} is damaged: delete it`);
});
