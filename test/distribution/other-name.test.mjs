// Packs a copy of the repository under a scoped name and as a prerelease, and uses the archives.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { repositoryFiles } from '../../scripts/lib/repository.ts';
import { readJson, root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { withVersion } from '../../scripts/lib/version.ts';
import { publicPackages, publishedNameOf } from '../../scripts/package/contents.ts';
import { reservePorts } from '../../tools/testkit/index.ts';
import { binary, write } from './installs/programs.ts';

const NAME = '@example/locks';
const VERSION = '1.0.0-rc.1';
const EMPTY_PROJECT = { 'package.json': '{ "private": true }' };

let work;
let tools;
const archiveOf = (prefix) => join(work, 'repository/dist', `${prefix}-${VERSION}.tgz`);

beforeAll(async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-other-name-'));
  tools = write(work, 'tools', EMPTY_PROJECT);
  await Promise.all([packCopy(), execute('npm', ['install', '--no-audit', 'webpack@5', 'webpack-cli@8'], tools)]);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

async function packCopy() {
  const copy = join(work, 'repository');
  for (const path of repositoryFiles()) {
    cpSync(join(root, path), join(copy, path));
    const text = readFileSync(join(root, path), 'utf8');
    const changed = withVersion(path, text, VERSION);
    if (changed !== text) writeFileSync(join(copy, path), changed);
  }
  writeFileSync(
    join(copy, 'package.json'),
    JSON.stringify({ ...readJson('package.json'), name: NAME, version: VERSION }),
  );
  await execute('npm', ['run', 'pack'], copy);
}

test.each([
  ['lockd', '@lockd/client', '@lockd/raft'],
  ['@lockd/server', '@lockd/client', '@lockd/raft'],
  ['@example/locks', '@example/locks-client', '@example/locks-raft'],
  ['locks', 'locks-client', 'locks-raft'],
])('beside %s, the other packages are %s and %s', (...names) => {
  expect(publicPackages.map((description) => publishedNameOf(description, names[0]))).toEqual(names);
});

test.each(['', '-client', '-raft'])('the archive and the SBOM of lockd%s have the published name', (suffix) => {
  const archive = archiveOf(`lockd${suffix}`);
  const expected = { name: `${NAME}${suffix}`, version: VERSION };
  expect(JSON.parse(execFileSync('tar', ['-xzOf', archive, 'package/package.json']))).toMatchObject(expected);
  expect(JSON.parse(readFileSync(archive.replace(/tgz$/, 'cdx.json'))).metadata.component).toMatchObject(expected);
});

test.each([NAME, 'lockd'])('installed as %s, the command and embed work, also with webpack', async (name) => {
  const project = write(work, name.replaceAll(/\W/g, ''), {
    ...EMPTY_PROJECT,
    'app.mjs': `import { embed } from '${name}';
      const locks = await embed({ peers: 'this-machine', port: ${await reservePorts(1)}, dataDir: process.cwd() + '/data' });
      await locks.withLock('a', { wait: '2m' }, () => console.log('granted'));
      await locks.close();`,
  });
  const run = (file) => execute(process.execPath, [file], project);
  await execute('npm', ['install', '--no-audit', `${name}@file:${archiveOf('lockd')}`], project);
  expect(await execute(binary(project, 'lockd'), ['--version'], project)).toContain(VERSION);
  expect(await run('app.mjs')).toMatch(/^granted$/m);

  const flags = ['--target=node', '--mode=production', '--no-optimization-minimize'];
  await execute(binary(tools, 'webpack'), ['./app.mjs', ...flags], project);
  expect(await run('dist/main.js')).toMatch(/^granted$/m);

  // The bundle is deployed without the package, but beside another project's `lockd`.
  rmSync(join(project, 'node_modules'), { recursive: true });
  write(project, 'node_modules/lockd', { 'package.json': '{ "main": "index.js" }', 'index.js': '' });
  await expect(run('dist/main.js')).rejects.toThrow(`deploy all of node_modules/${NAME}.`);
});
