// Checks the packed archives: their entry points and files, and that they run.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { describe, expect, test } from 'vitest';
import { readJson, root } from '../../scripts/lib/root.ts';
import { execute } from '../../scripts/lib/run.ts';
import { publicPackages } from '../../scripts/package/contents.ts';
import { replacements } from '../../scripts/package/replacements.ts';
import { archiveNames, archives, archive as lockdArchive } from './archive.ts';
import { binary, write } from './installs/programs.ts';
import { runInstalled } from './installs/unpacked.ts';

test('packing produces one npm archive for each public package', () => {
  expect(archiveNames).toHaveLength(publicPackages.length);
});

test('SHA256SUMS covers every archive and SBOM, and the source maps', () => {
  const checked = execFileSync('shasum', ['--check', 'SHA256SUMS'], { cwd: archives, encoding: 'utf8' });
  const others = readdirSync(archives).filter((name) => name !== 'SHA256SUMS');
  expect(others).toHaveLength(2 * publicPackages.length + 1);
  expect(new Set(checked.trim().split('\n'))).toEqual(new Set(others.map((name) => `${name}: OK`)));
});

test('the SBOM lists the dependencies of the packages, and theirs, in the versions of the lockfile', () => {
  const { components } = JSON.parse(readFileSync(lockdArchive.replace(/tgz$/, 'cdx.json'), 'utf8'));
  const direct = publicPackages.flatMap(({ sources }) => Object.keys(readJson(sources, 'package.json').dependencies));
  const expected = [...direct.filter((name) => !name.startsWith('@lockd/')), 'classic-level'];
  expect(components.map(({ name }) => name)).toEqual(expect.arrayContaining(expected));
  const lockfile = readFileSync(join(root, 'pnpm-lock.yaml'), 'utf8').replaceAll("'", '');
  expect(components.filter(({ name, version }) => !lockfile.includes(`\n  ${name}@${version}:\n`))).toEqual([]);
});

test('the workflow uploads every file that SHA256SUMS lists', () => {
  const endings = readFileSync(join(root, '.github/workflows/publish.yml'), 'utf8').match(
    /(?<=^ +dist\/\*?)[^*\s]+$/gm,
  );
  expect(readdirSync(archives).filter((name) => !endings.some((ending) => name.endsWith(ending)))).toEqual([]);
});

test.for([
  ['classic-level', "require('./loader');", /classic-level does not import \S+binding/],
  ['ws', "for (const name of ['bufferutil']) require(name);", /ws does not import absent:bufferutil/],
  ['ws', "require('node:http');", /ws does not import lazy-builtin:http:/],
  ['msgpackr-extract', '', /msgpackr-extract\/index.js was not replaced/],
])('the build fails if a replacement misses %s with the code "%s"', async ([name, code, error], { onTestFinished }) => {
  const project = mkdtempSync(join(tmpdir(), 'lockd-replacements-'));
  onTestFinished(() => rmSync(project, { recursive: true }));
  const folder = write(project, `node_modules/${name}`, { 'index.js': code, 'loader.js': '' });
  const options = { absWorkingDir: root, bundle: true, metafile: true, write: false, logLevel: 'silent' };
  const { errors } = await build({ ...options, entryPoints: [folder], plugins: replacements }).catch(
    (failure) => failure,
  );
  expect(errors.map(({ text }) => text).join('\n')).toMatch(error);
});

test("the worker's file is a literal with the ID of the build, which an application's bundler can follow", () => {
  const code = execFileSync('tar', ['-xzOf', lockdArchive, 'package/dist/esm'], {
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  const starts = code.replaceAll(/\\?\s/g, '').match(/newWorker\([^)]*\)/g);
  expect(starts).toEqual([expect.stringMatching(/\(newURL\("\.\/server-worker-\w+\.js",import\.meta\.url\)$/)]);
});

test('the frameworks are optional peers of any version, and only lockd/nestjs imports one', () => {
  const read = (...args) =>
    execFileSync('tar', ['-xzOf', lockdArchive, ...args], { encoding: 'utf8', maxBuffer: Infinity });
  const { peerDependencies, peerDependenciesMeta } = JSON.parse(read('package/package.json'));
  for (const [name, range] of Object.entries(peerDependencies))
    expect([range, peerDependenciesMeta[name]]).toEqual(['*', { optional: true }]);
  const code = read('--exclude=nestjs.*', 'package/dist/esm', 'package/dist/cjs');
  expect(code.match(/(?:from|import|require)[\s(]*"(?:@nestjs|fastify)[^"]*"/g)).toBeNull();
});

describe.each(archiveNames)('%s', (file) => {
  const archive = join(archives, file);
  const content = execFileSync('tar', ['-tzf', archive], { encoding: 'utf8' }).split('\n');

  test('each npm archive contains the licenses, the README and the entry points', () => {
    const needed = ['LICENSE', 'README.md', 'dist/THIRD-PARTY-LICENSES', 'dist/esm/index.js', 'dist/cjs/index.cjs'];
    const missing = needed.filter((path) => !content.includes(`package/${path}`));
    expect(missing).toEqual([]);
  });

  test('each npm archive contains no tests, tools or compiler files', () => {
    // Allow the tsconfig files of the framework examples, which are complete projects.
    const surplus = content.filter(
      (path) =>
        /\.(?:tsbuildinfo|map)$|^package\/(?:test|tools)\//.test(path) ||
        (/\/tsconfig[^/]*\.json$/.test(path) && !path.startsWith('package/examples/frameworks/')),
    );
    expect(surplus).toEqual([]);
  });

  test('each npm archive passes publint', async () => {
    await execute(binary(root, 'publint'), ['--strict', archive]);
  });
});

test('an application that imports the unpacked npm archives can start a node and acquire a lock', async () => {
  expect(await runInstalled(archives)).toBe(0);
});
