// Real applications whose thread pools delay the log writes of their nodes.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Release, reservePorts, Subprocess, until } from '../../tools/testkit/index.ts';
import { archive } from './archive.ts';

const APP = fileURLToPath(new URL('busy-process-app.mjs', import.meta.url));
/** Only guards against a hang. */
const HANG_MS = 240_000;
/** The simulator covers these cases in every run. */
const FULL = { tags: 'full' };
const SECRET = '6f1c9a0be3d74258'.repeat(4);

let work;

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'lockd-busy-'));
  execFileSync('tar', ['-xzf', archive, '-C', work]);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

const newFolder = () => mkdtempSync(join(work, 'data-'));

/** Starts an application, and returns a function that runs one of its commands. */
async function start({ onTestFinished }, settings, entry = pathToFileURL(join(work, 'package/dist/esm/index.js'))) {
  const app = new Subprocess(process.execPath, [APP, JSON.stringify({ ...settings, entry })], {
    cwd: work,
    env: { ...process.env, UV_THREADPOOL_SIZE: '4' },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  onTestFinished(() => app.stop());
  await app.event('ready', HANG_MS);
  const exited = app.exited.then(() => [{ error: `the process has exited: ${app.stderr}` }]);
  return async (...command) => {
    app.child.send(command);
    const [{ value, error }] = await Promise.race([once(app.child, 'message'), exited]);
    if (error !== undefined) throw new Error(error);
    return value;
  };
}

const inAll = (apps, ...command) => Promise.all(apps.map((app) => app(...command)));

async function working(apps, voters) {
  await until('all voters', async () => (await inAll(apps, 'voters')).every((count) => count === voters), HANG_MS, 200);
  await inAll(apps, 'work');
  await afterGrants(apps);
  return apps;
}

const peersFrom = (port, length) => Array.from({ length }, (_, at) => `127.0.0.1:${port + at}`);

async function threeVoters(context, more, lastEntry) {
  const port = more?.port ?? (await reservePorts(103));
  const peers = peersFrom(port, 3);
  const shared = { peers, secret: SECRET, minVoters: 3, ...more };
  const apps = [];
  for (const at of peers.keys()) {
    const options = { ...shared, port: port + at, dataDir: newFolder() };
    apps.push(await start(context, { options }, at === 2 ? lastEntry : undefined));
  }
  await apps[0]('init');
  return working(apps, 3);
}

async function leaderFirst(apps) {
  const leader = await until('a leader', async () => apps[(await inAll(apps, 'leads')).indexOf(true)], HANG_MS, 200);
  return [leader, ...apps.filter((app) => app !== leader)];
}

/** Waits until each application has got another lock, and returns what they have seen. */
async function afterGrants(apps) {
  const before = await inAll(apps, 'seen');
  const look = async () => {
    const seen = await inAll(apps, 'seen');
    return seen.every(({ grants }, at) => grants > before[at].grants) && seen;
  };
  return until('a grant in each application', look, HANG_MS, 200);
}

async function expectNoLoss(apps) {
  const seen = await afterGrants(apps);
  expect(seen.map(({ isHeld }) => isHeld)).toEqual(apps.map(() => true));
  return seen;
}

describe.concurrent('busy thread pools', () => {
  test('three voters that are 700 ms behind for 40 s keep granting, and lose no lock', FULL, async (context) => {
    const apps = await threeVoters(context);
    await inAll(apps, 'lag', 700, 40_000);
    // A call fails after 30 s without a grant.
    for (const { errors } of await expectNoLoss(apps)) expect(errors).toEqual([]);
  });

  test('three pools that are full for 30 s cost no lock, and each application warns', async (context) => {
    const apps = await threeVoters(context);
    await inAll(apps, 'fill', 30_000);
    for (const { warnings } of await expectNoLoss(apps)) expect(warnings).toContain('LOCKD_SLOW_WRITES');
  });

  test.for([200, 600, 1000, 5000].flatMap((apartMs) => ['first', 'last'].map((leader) => [apartMs, leader])))(
    'three pools that fill %i ms apart cost no lock, with the leader %s',
    FULL,
    async ([apartMs, leader], context) => {
      const apps = await leaderFirst(await threeVoters(context));
      const order = leader === 'first' ? apps : apps.toReversed();
      await Promise.all(order.map((app, at) => app('fill', 30_000, at * apartMs)));
      await expectNoLoss(apps);
    },
  );

  test("the leader's full pool costs no lock while a voter is down", FULL, async (context) => {
    const [leader, follower, down] = await leaderFirst(await threeVoters(context));
    await down('kill');
    await leader('fill', 30_000);
    await expectNoLoss([leader, follower]);
  });

  test("a blue-green deploy beside the leader's full pool keeps the locks and the records", FULL, async (context) => {
    const port = await reservePorts(106);
    const [leader, ...followers] = await leaderFirst(await threeVoters(context, { port, minVoters: undefined }));
    expect(await leader('runsOnce')).toBe(true);
    await leader('block');
    const shared = { secret: SECRET, peers: peersFrom(port, 6) };
    const fresh = await Promise.all(
      [3, 4, 5].map((at) => start(context, { options: { ...shared, port: port + at, dataDir: newFolder() } })),
    );
    // The deploy has no readiness probe. Its 20 s exclude the TLS handshakes, which can take as long on a busy machine.
    await until('the links', async () => (await inAll(fresh, 'links')).every((count) => count >= 3), HANG_MS, 500);
    await Promise.all([inAll(fresh, 'work'), sleep(20_000)]);
    expect(await inAll(fresh, 'state')).toEqual(['ready', 'ready', 'ready']);
    // The leader cannot close its files, so its `close()` lasts until it is killed.
    leader('close').catch(() => {});
    await inAll(followers, 'close');
    await inAll([leader, ...followers], 'kill');
    for (const { errors } of await expectNoLoss(fresh)) expect(errors).toEqual([]);
    expect(await fresh[0]('runsOnce')).toBe(false);
  });

  test(
    'beside an instance of the last release, the others keep their locks, and all recover',
    FULL,
    async (context) => {
      const release = new Release();
      context.onTestFinished(() => release.remove());
      const apps = await threeVoters(context, {}, release.urlOf('lockd/dist/esm/index.js'));
      // If the old instance leads, this makes it step down.
      await apps[2]('fill', 4000);
      await afterGrants(apps);
      await inAll(apps, 'fill', 30_000);
      await afterGrants(apps);
      await expectNoLoss(apps.slice(0, 2));
    },
  );

  test('five voters lose no lock while their pools are behind, and then full', FULL, async (context) => {
    const port = await reservePorts(10);
    const host = '127.0.0.1';
    const initialCluster = [0, 1, 2, 3, 4].map((at) => [`n${at}`, `${host}:${port + at}`]);
    const starts = initialCluster.map(([name], at) => {
      const listeners = { listenPeer: { host, port: port + at }, listenClient: { host, port: port + 5 + at } };
      return start(context, { node: { name, initialCluster, dataDir: newFolder(), ...listeners } });
    });
    const apps = await working(await Promise.all(starts), 5);
    await inAll(apps, 'lag', 700, 15_000);
    await inAll(apps, 'fill', 30_000);
    await expectNoLoss(apps);
  });

  for (const { seconds, ...testOptions } of [{ seconds: 25 }, { seconds: 65, ...FULL }])
    test(
      `a job that fills the host's pool for ${seconds} s runs once, and costs no lock`,
      testOptions,
      async (context) => {
        const options = { peers: 'this-machine', port: await reservePorts(1), dataDir: newFolder() };
        const apps = await working([await start(context, { options }), await start(context, { options })], 1);
        const [host] = apps;
        await host('fillInJob', 1000 * seconds);
        await until('the job to finish', async () => (await host('seen')).finishedRuns > 0, HANG_MS, 500);
        await until('its record', async () => (await host('schedules'))[0].state === 'ok', HANG_MS, 500);
        const [{ runs }, { errors }] = await expectNoLoss(apps);
        expect(runs).toBe(1);
        for (const message of errors) expect(message).toContain('thread pool');
      },
    );
});
