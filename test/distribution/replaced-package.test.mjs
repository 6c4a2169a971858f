// Replaces and deletes the installed package under running processes, as a deploy does.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, truncateSync, watch } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundle } from '../../scripts/package/bundle.ts';
import { publicPackages } from '../../scripts/package/contents.ts';
import { Release, reservePorts, Subprocess, until, WAIT_MS } from '../../tools/testkit/index.ts';
import { archive } from './archive.ts';

const THIS = 'this build';
const TWIN = 'another build of this version';
const LAST = 'the last release';
const FORMATS = ['ESM', 'CommonJS'];
const RESTART = /were replaced or deleted while it was running: restart this process/;

let work;

beforeAll(async () => {
  work = mkdtempSync(join(tmpdir(), 'lockd-replaced-'));
  mkdirSync(join(work, 'unpacked'));
  execFileSync('tar', ['-xzf', archive, '-C', join(work, 'unpacked'), '--strip-components=1']);
  for (const build of [THIS, TWIN]) copyPackage(join(work, 'unpacked'), join(work, build));
  await bundle(publicPackages[0], join(work, TWIN), 'twin');
  const release = new Release();
  copyPackage(join(release.bin, '../..'), join(work, LAST));
  release.remove();
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

function copyPackage(from, to) {
  for (const part of ['package.json', 'dist/esm', 'dist/cjs', 'dist/prebuilds'])
    cpSync(join(from, part), join(to, part), { recursive: true, dereference: true });
}

/** A project with lockd installed. With `isLinked`, each build has its own folder behind a link, as with pnpm. */
async function projectWith(first, { onTestFinished }, { peers = 'this-machine', isLinked = false } = {}) {
  const folder = mkdtempSync(join(work, 'project-'));
  const installed = join(folder, 'node_modules/lockd');
  const port = await reservePorts(101);
  const dataDir = mkdtempSync(join(work, 'data-'));
  const cluster = peers === 'a list' && { peers: `127.0.0.1:${port}`, secret: '6f1c9a0be3d74258'.repeat(4) };
  const options = { peers, port, dataDir, sessionTtl: '2m', ...cluster };

  function install(build) {
    rmSync(join(folder, 'node_modules'), { recursive: true, force: true });
    const place = isLinked ? join(folder, 'node_modules/.pnpm', build, 'node_modules/lockd') : installed;
    copyPackage(join(work, build), place);
    if (isLinked) symlinkSync(place, installed, 'junction');
    cpSync(new URL('replaced-package-app.cjs', import.meta.url), join(folder, 'app.cjs'));
  }

  async function load(format) {
    // Without this flag, `require` loads the ES modules too.
    const flags = format === 'CommonJS' ? ['--no-experimental-require-module'] : [];
    const app = new Subprocess(process.execPath, [...flags, 'app.cjs', format, JSON.stringify(options)], {
      cwd: folder,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    onTestFinished(() => app.stop());
    const exited = app.exited.then(() => [
      { error: `the process has exited (${app.child.signalCode}): ${app.stderr}` },
    ]);
    async function call(...request) {
      app.child.send(request);
      const [{ value, error }] = await Promise.race([once(app.child, 'message'), exited]);
      if (error !== undefined) throw new Error(error);
      return value;
    }
    expect(await call('load')).toBe(format);
    return Object.assign(app, { call, format });
  }

  async function start(format = 'ESM') {
    const app = await load(format);
    await app.call('embed');
    return app;
  }

  /** Starts a host, and a guest of each format that holds the lock of that name. */
  async function startAll(formats = FORMATS) {
    const host = await start();
    if (cluster) await host.call('init');
    const guests = await Promise.all(formats.map(start));
    for (const guest of guests) await guest.call('hold', guest.format);
    return { host, guests };
  }

  install(first);
  return { folder, installed, dataDir, install, load, start, startAll };
}

/** The global `expect.poll` fails once a concurrent test has ended. */
const untilReason = (app, pattern) =>
  until(`the reason ${pattern}`, async () => pattern.test((await app.call('status')).reason), WAIT_MS, 200);

async function expectLocksKept(guests, other) {
  for (const guest of guests) {
    expect(await guest.call('lock', 'next')).toBe(true);
    expect(await guest.call('holds')).toBe(true);
    expect(await other.call('isFree', guest.format)).toBe(false);
  }
}

describe.concurrent.for(['this-machine', 'a list'])('with %s as peers', (peers) => {
  test.for([
    [LAST, THIS, 'npm'],
    [THIS, LAST, 'npm'],
    [THIS, TWIN, 'npm'],
    [THIS, TWIN, 'pnpm'],
  ])('processes keep their locks if %s is replaced by %s, in the layout of %s', async ([from, to, layout], context) => {
    const project = await projectWith(from, context, { peers, isLinked: layout === 'pnpm' });
    const { host, guests } = await project.startAll();
    project.install(to);
    await host.stop();
    // Right after a release, its files are those of this build.
    const [before, after] = [from, to].map((build) => readdirSync(join(work, build, 'dist/esm')).join());
    if (before !== after) await Promise.all(guests.map((guest) => untilReason(guest, RESTART)));
    const restarted = await project.start();
    await expectLocksKept(guests, restarted);
    expect((await restarted.call('status')).isHost || before === after).toBe(true);
  });

  test('processes whose release directory is deleted warn once, and stay out of the election', async (context) => {
    const project = await projectWith(THIS, context, { peers });
    const { host, guests } = await project.startAll();
    const changed = [];
    const watcher = watch(project.dataDir, (_event, name) => changed.push(name));
    context.onTestFinished(() => watcher.close());
    rmSync(project.folder, { recursive: true });
    expect(await host.call('lock', 'next')).toBe(true);
    await host.stop();
    for (const guest of guests) {
      await guest.until('the warning', () => guest.stderr.includes('LOCKD_RESTART_NEEDED'));
      await expect(guest.call('lock', 'next', '2s')).rejects.toThrow(RESTART);
    }
    expect(changed).not.toContain('starting');
    project.install(THIS);
    for (const guest of guests) await untilReason(guest, /its working directory was deleted .*: restart this process/);
    await expectLocksKept(guests, await project.start());
    for (const guest of guests) expect(guest.stderr.match(/LOCKD_RESTART_NEEDED/g)).toHaveLength(1);
  });

  test.for(FORMATS)(
    'a process (%s) takes over when the same build is completely installed again',
    async (format, context) => {
      const project = await projectWith(THIS, context, { peers });
      const { host, guests } = await project.startAll([format]);
      const [guest] = guests;
      DAMAGE['no addon'](project.installed);
      await host.stop();
      await untilReason(guest, RESTART);
      // Every file exists, but the code is not written yet.
      eachFile(project.installed, /\.js$/, truncateSync);
      cpSync(join(work, THIS, 'dist/prebuilds'), join(project.installed, 'dist/prebuilds'), { recursive: true });
      await untilReason(guest, /thread/i);
      project.install(THIS);
      await context.expect.poll(() => guest.call('status')).toMatchObject({ isHost: true, reason: null });
      await expectLocksKept(guests, await project.start());
    },
  );
});

function eachFile(folder, pattern, change) {
  for (const name of readdirSync(folder, { recursive: true })) if (pattern.test(name)) change(join(folder, name));
}

/** The states of a package that is being unpacked. */
const DAMAGE = {
  'no package': (folder) => rmSync(folder, { recursive: true }),
  'no shared chunks': (folder) => eachFile(folder, /chunk-/, rmSync),
  'no worker': (folder) => eachFile(folder, /server-worker/, rmSync),
  'no addon': (folder) => eachFile(folder, /\.node$/, rmSync),
};

describe.concurrent.for(FORMATS)('in a process (%s) that has only loaded lockd', (format) => {
  test.for([
    ["embed with 'this-machine'", 'this-machine', 'embed'],
    ['embed with a list', 'a list', 'embed'],
    ['createNode', undefined, 'createNode', 'own'],
    ["createNode in the caller's thread", undefined, 'createNode', 'caller'],
  ])('%s fails while files are missing, and succeeds later', async ([, peers, call, thread], context) => {
    const project = await projectWith(THIS, context, { peers });
    const app = await project.load(format);
    for (const [state, damage] of Object.entries(DAMAGE)) {
      damage(project.installed);
      await expect(app.call(call, thread), `with ${state}`).rejects.toThrow(RESTART);
      project.install(THIS);
    }
    if (process.platform === 'linux') eachFile(project.installed, /\.node$/, (file) => truncateSync(file, 100_000));
    else eachFile(project.installed, /\.node$/, truncateSync);
    await expect(app.call(call, thread)).rejects.toThrow(/^NodeStartError: .* is incomplete/);
    project.install(THIS);
    await app.call(call, thread);
  });
});
