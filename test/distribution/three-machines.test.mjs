// Follows the manual on machines with addresses of their own, with the packed archive.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { machines, Release, until, whyNoMachines } from '../../tools/testkit/index.ts';
import { archive } from './archive.ts';

/** Only guards against a hang. */
const HANG_MS = 400_000;
const SECRET = '6f1c9a0be3d74258'.repeat(4);
const RECORDS = process.env.FULL_TESTS === '1' ? 100_000 : 1000;

let project;

beforeAll(() => {
  project = realpathSync(mkdtempSync(join(tmpdir(), 'lockd-machines-')));
  const modules = join(project, 'node_modules');
  mkdirSync(join(modules, '.bin'), { recursive: true });
  execFileSync('tar', ['-xzf', archive, '-C', modules]);
  renameSync(join(modules, 'package'), join(modules, 'lockd'));
  const { bin } = JSON.parse(readFileSync(join(modules, 'lockd/package.json'), 'utf8'));
  symlinkSync(join(modules, 'lockd', bin.lockd), join(modules, '.bin/lockd'));
  copyFileSync(new URL('three-machines-app.mjs', import.meta.url), join(project, 'app.mjs'));
});
afterAll(() => rmSync(project, { recursive: true, force: true }));
beforeEach(({ skip }) => {
  const problem = whyNoMachines();
  skip(problem !== undefined, problem);
});

/** Returns the first code block of a page after these words. */
function blockAfter(page, words) {
  const text = readFileSync(join(root, page), 'utf8');
  expect(text).toContain(words);
  return /^ *```\w+\n(.*?)^ *```$/ms.exec(text.slice(text.indexOf(words)))[1];
}

const addressesOf = (numbers) => numbers.map((number) => `10.0.0.${number}`);

/** Four machines, of which `listed` run the application. */
async function fleetOf(context) {
  const run = await machines(context, 4);
  const disks = mkdtempSync(join(project, 'disks-'));
  const apps = new Map();
  const homeOf = (machine) => join(disks, `home-${machine}`);
  for (const machine of [0, 1, 2, 3, 4]) mkdirSync(homeOf(machine));
  const fleet = {
    listed: [1, 2, 3],
    backup: join(disks, 'locks.backup'),
    homeOf,
    diskOf: (machine) => join(disks, `${machine}`),
    run: (machine, command, stdio) =>
      run(machine, command, {
        cwd: project,
        env: {
          HOME: homeOf(machine),
          LOCKD_SECRET: SECRET,
          LOCKD_PEERS: addressesOf(fleet.listed).join(),
          XDG_STATE_HOME: fleet.diskOf(machine),
        },
        stdio,
      }),
    async shell(machine, script) {
      const shell = fleet.run(machine, ['sh', '-ec', script.replaceAll('locks.backup', fleet.backup)]);
      return { code: await shell.ended(HANG_MS), output: shell.stdout + shell.stderr };
    },
    async start(machine, options) {
      const given = JSON.stringify(machine === 0 ? options : { peers: addressesOf(fleet.listed), ...options });
      const app = fleet.run(machine, [process.execPath, 'app.mjs', given], ['ignore', 'pipe', 'pipe', 'ipc']);
      await app.event('ready', HANG_MS);
      const exited = app.exited.then(() => [{ error: `the process has exited: ${app.stderr}` }]);
      app.call = async (...command) => {
        app.child.send(command);
        const [{ value, error }] = await Promise.race([once(app.child, 'message'), exited]);
        if (error !== undefined) throw new Error(error);
        return value;
      };
      apps.set(machine, app);
      return app;
    },
    startAll: (options, numbers = fleet.listed) => Promise.all(numbers.map((machine) => fleet.start(machine, options))),
    stop: (machine) => apps.get(machine).stop(0),
    statusOf: (machine) => apps.get(machine).call('status'),
    /** Returns the folder to which the disks were moved. */
    async loseDisks() {
      await Promise.all(fleet.listed.map(fleet.stop));
      const old = mkdtempSync(join(disks, 'old-'));
      for (const machine of fleet.listed) renameSync(fleet.diskOf(machine), join(old, `${machine}`));
      return old;
    },
    /** Stops these machines, and exchanges their disks with those in `old`. */
    async swapDisks(old, numbers = fleet.listed) {
      await Promise.all(numbers.map(fleet.stop));
      for (const machine of numbers) {
        const [mounted, other, spare] = [fleet.diskOf(machine), join(old, `${machine}`), join(old, 'spare')];
        renameSync(mounted, spare);
        renameSync(other, mounted);
        renameSync(spare, other);
      }
    },
    async untilSafe() {
      const voters = async () => {
        const { state, node } = await fleet.statusOf(fleet.listed[0]);
        const members = state === 'ready' ? node.members : [];
        return members.filter(({ role }) => role === 'voter').map(({ client }) => new URL(client).hostname);
      };
      const areReady = async () =>
        (await Promise.all(fleet.listed.map(fleet.statusOf))).every(({ state }) => state === 'ready');
      const wanted = addressesOf(fleet.listed).join();
      await until(
        'three voters',
        async () => (await areReady()) && (await voters()).sort().join() === wanted,
        HANG_MS,
        200,
      );
    },
  };
  return fleet;
}

/** Runs one of the manual's commands for a restore. No lock is held, so it skips the pause. */
async function restore(fleet, words, source = 'locks.backup') {
  const command = blockAfter('docs/operate/recovery.md', words).trim().replace('locks.backup', source);
  const { code, output } = await fleet.shell(fleet.listed[0], `${command} --pause 0`);
  expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/Kept: \d+ records.*was created/s) });
}

/** Resolves to the command that the instances print after a loss of all disks. No lock is held, so it skips the pause. */
async function commandForEmptyCluster(fleet) {
  const advice = async () =>
    /for an empty cluster run `(lockd init .*) --pause/.exec((await fleet.statusOf(1)).reason)?.[1];
  return `node_modules/.bin/${await until('the advice', advice, HANG_MS, 200)} --pause 0`;
}

async function createEmptyCluster(fleet) {
  expect(await fleet.shell(1, await commandForEmptyCluster(fleet))).toMatchObject({ code: 0 });
}

async function withRecords(fleet, app) {
  await fleet.untilSafe();
  const outside = await fleet.start(0, {
    endpoints: addressesOf([1, 2, 3, 4]).map((host) => `wss://${host}:7101`),
    sessionTtl: '5s',
  });
  expect(await app.call('jobs', RECORDS)).toBe(RECORDS);
  await app.call('leaveState');
  expect((await fleet.shell(1, 'node_modules/.bin/lockd backup locks.backup')).code).toBe(0);
  return outside;
}

async function expectRestored(fleet, outside, lastToken) {
  await fleet.untilSafe();
  expect(await outside.call('token')).toBeGreaterThan(lastToken);
  expect(await outside.call('state')).toMatchObject({
    isKeyedReserved: true,
    schedules: [{ name: 'report', pausedBy: 'pauseSchedule()' }],
  });
  expect(await outside.call('jobs', RECORDS + 1)).toBe(1);
}

describe.concurrent('three machines', { timeout: 3 * HANG_MS }, () => {
  test('the program of the page on VMs gets a lock on each, without a command', async (context) => {
    const fleet = await fleetOf(context);
    const program = blockAfter('docs/deploy/vms.md', '# VMs and servers');
    writeFileSync(
      join(project, 'vms.mjs'),
      `${program}await locks.withLock('seat', { wait: Infinity }, ({ token }) => console.log('booking with fencing token', token))`,
    );
    const start = (machine) => fleet.run(machine, [process.execPath, 'vms.mjs']);
    const apps = [start(3), start(1)];
    await until('the first warning', () => apps[0].stderr.includes('LOCKD_NO_QUORUM'), HANG_MS);
    expect(apps[0].stderr).toMatch(/10\.0\.0\.2:7101 \(.*\) cannot be reached/);
    expect(apps.map(({ stdout }) => stdout)).toEqual(['', '']);

    apps.push(start(2));
    await until(
      'three locks',
      () => apps.every(({ stdout }) => stdout.includes('booking with fencing token')),
      HANG_MS,
    );
    await until('the warnings', () => apps.every(({ stderr }) => stderr.includes('LOCKD_NEW_CLUSTER')), HANG_MS);
    expect(new Set(apps.map(({ stderr }) => /cluster (\S+) was created/.exec(stderr)[1])).size).toBe(1);
    expect(apps.map(({ stderr }) => stderr).join()).not.toMatch(/lockd init|LOCKD_NOT_READY/);
  });

  test('lockd init and the application name a closed peer port, and opening it is enough', async (context) => {
    const fleet = await fleetOf(context);
    const firewall = async (action) => {
      for (const machine of fleet.listed)
        expect((await fleet.shell(machine, `ip rule ${action} ipproto tcp dport 7201 prohibit`)).code).toBe(0);
    };
    await firewall('add');
    const apps = await fleet.startAll({ minVoters: 3 });
    const { code, output } = await fleet.shell(1, 'node_modules/.bin/lockd init');
    const named = output.match(/^10\.0\.0\.\d:7101 has not joined: .* peer port/gm);
    expect({ code, output, count: named?.length }).toMatchObject({ code: 0, count: 2 });
    const warned = () => apps.filter(({ stderr }) => /LOCKD_NOT_READY.* is not ready: .*:7201 .*Open/.test(stderr));
    await until('two warnings', () => warned().length === 2, HANG_MS);
    await firewall('delete');
    await fleet.untilSafe();
  });

  test('without autoInit, a backup is restored, and a file that is none changes nothing', async (context) => {
    const fleet = await fleetOf(context);
    const [first] = await fleet.startAll({ minVoters: 3 });
    expect((await fleet.shell(1, blockAfter('docs/deploy/vms.md', '### Without a fixed list'))).code).toBe(0);
    const outside = await withRecords(fleet, first);
    const lastToken = await outside.call('token');

    await fleet.loseDisks();
    const [again] = await fleet.startAll({ minVoters: 3 });
    const damaged = readFileSync(fleet.backup);
    damaged[damaged.length - 20] ^= 1;
    writeFileSync(`${fleet.backup}.damaged`, damaged);
    for (const [file, words] of [
      ['locks.backup.damaged', 'is damaged'],
      ['app.mjs', 'is not a lockd backup'],
    ])
      expect(await fleet.shell(1, `node_modules/.bin/lockd init --from ${file}`)).toEqual({
        code: 73,
        output: expect.stringContaining(words),
      });
    expect((await again.call('status')).clusterId).toBeNull();
    await restore(fleet, '**Without `autoInit`,**');
    await expectRestored(fleet, outside, lastToken);
  });

  test.for(['a backup', 'an old directory'])(
    'with autoInit, %s replaces an empty cluster, although the list has changed',
    { tags: 'full' },
    async (source, context) => {
      const fleet = await fleetOf(context);
      const autoInit = { autoInit: true };
      const outside = await withRecords(fleet, (await fleet.startAll(autoInit))[0]);

      fleet.listed = [1, 2, 4];
      await (await fleet.start(4, autoInit)).call('token');
      await fleet.stop(3);
      for (const machine of [1, 2]) {
        await fleet.untilSafe();
        await fleet.stop(machine);
        await fleet.start(machine, autoInit);
      }
      await fleet.untilSafe();
      await outside.call('token');

      const old = await fleet.loseDisks();
      await fleet.startAll(autoInit);
      await createEmptyCluster(fleet);
      await fleet.untilSafe();
      const lastToken = await outside.call('token');

      await fleet.loseDisks();
      await fleet.start(1, autoInit);
      await restore(
        fleet,
        '**With `autoInit`,**',
        source === 'a backup' ? undefined : `${old}/1/lockd/cluster-7101/member`,
      );
      await fleet.startAll(autoInit, [2, 4]);
      await expectRestored(fleet, outside, lastToken);
    },
  );
});

/** Omits the warnings about the container and the disk on which the test runs. */
function warningsOf({ stderr }) {
  return stderr.match(/\[LOCKD_(?!NO_VOLUME|SLOW_WRITES).*/g) ?? [];
}

/** Resolves to the match in a process's warnings. */
function untilWarned(app, pattern) {
  return until(`the warning ${pattern}`, () => app.stderr.match(pattern) ?? false, HANG_MS);
}

describe('the data directories of autoInit', { tags: 'full', timeout: 3 * HANG_MS }, () => {
  const autoInit = { autoInit: true };

  test('a first start has two warnings, and after a loss the instances wait for their directories', async (context) => {
    const fleet = await fleetOf(context);
    const apps = await fleet.startAll(autoInit);
    await fleet.untilSafe();
    await apps[0].call('jobs', 10);
    for (const app of apps) {
      await untilWarned(app, 'LOCKD_NEW_CLUSTER');
      expect(warningsOf(app)).toEqual([
        expect.stringMatching(/^\[LOCKD_CREATING_CLUSTER\].* no cluster exists yet.* in \d+ s$/),
        expect.stringMatching(/^\[LOCKD_NEW_CLUSTER\].* expected only on the first deploy/),
      ]);
    }

    const volumes = await fleet.loseDisks();
    for (const [at, app] of (await fleet.startAll(autoInit)).entries())
      await untilWarned(app, `LOCKD_SEVERAL_DATA_DIRS.*${fleet.diskOf(at + 1)}/lockd/cluster-7101`);
    await commandForEmptyCluster(fleet);
    await fleet.swapDisks(volumes);
    const again = await fleet.startAll(autoInit);
    expect(await again[0].call('jobs', 11)).toBe(1);
    await fleet.untilSafe();
    expect(again.flatMap(warningsOf).join()).not.toMatch(/_CLUSTER|_DATA_DIRS/);
  });

  test('a rolling deploy into a release folder, and its rollback, name both directories, and a move names none', async (context) => {
    const fleet = await fleetOf(context);
    const folderOf = (machine, release) => join(fleet.diskOf(machine), release);
    const start = (machine, release) => fleet.start(machine, { ...autoInit, dataDir: folderOf(machine, release) });
    const [first] = await Promise.all(fleet.listed.map((machine) => start(machine, 'v1')));
    await first.call('jobs', 10);
    const lastToken = await first.call('token');
    await fleet.untilSafe();
    for (const releases of [
      ['v1', 'v2'],
      ['v2', 'v1'],
    ])
      for (const machine of fleet.listed) {
        const [from, to] = releases.map((release) => folderOf(machine, release));
        await fleet.stop(machine);
        const app = await start(machine, releases[1]);
        await untilWarned(app, `starts in ${to}.* last ran in ${from}`);
        await untilWarned(app, `keep the present directory, ${to}, and do not go back to ${from}`);
        const { name } = await until(
          'a member',
          async () =>
            (await app.call('status')).state === 'ready' &&
            JSON.parse(readFileSync(join(to, 'member/member.json'), 'utf8')),
          HANG_MS,
          200,
        );
        const isVoter = (member) => member.name === name && member.role === 'voter';
        await until('its vote', async () => (await app.call('status')).node?.members.some(isVoter), HANG_MS, 200);
        await fleet.untilSafe();
      }

    await fleet.stop(1);
    renameSync(folderOf(1, 'v1'), folderOf(1, 'fixed'));
    const moved = await start(1, 'fixed');
    expect(await moved.call('jobs', 11)).toBe(1);
    expect(await moved.call('token')).toBeGreaterThan(lastToken);
    expect(moved.stderr).not.toMatch(/_CLUSTER|_DATA_DIRS/);
  });

  test('instances that share a machine get no false warning, also with temporary directories or a read-only home', async (context) => {
    const fleet = await fleetOf(context);
    const ports = [7111, 7112, 7113];
    const peers = ports.map((port) => `localhost:${port}`);
    const startWith = (dataDirOf) =>
      Promise.all(ports.map((port) => fleet.start(1, { ...autoInit, peers, port, dataDir: dataDirOf?.(port) })));
    const expectOnly = async (apps, ...patterns) => {
      for (const app of apps) for (const pattern of patterns) await untilWarned(app, pattern);
      expect(apps.map(warningsOf)).toEqual(apps.map(() => patterns.map((pattern) => expect.stringMatching(pattern))));
      await Promise.all(apps.map((app) => app.stop(0)));
    };
    const calm = 'CREATING_CLUSTER.*no cluster exists yet';
    for (const patterns of [[calm, 'only on the first deploy'], []]) {
      const apps = await startWith();
      for (const app of apps) await app.call('token');
      await until(
        'three notes',
        () =>
          readdirSync(join(fleet.homeOf(1), '.local/state/lockd/last-cluster')).filter((name) => name.endsWith('.json'))
            .length === 3,
      );
      await expectOnly(apps, ...patterns);
    }

    const temporary = mkdtempSync(join(tmpdir(), 'lockd-suite-'));
    context.onTestFinished(() => rmSync(temporary, { recursive: true, force: true }));
    await expectOnly(await startWith((port) => join(temporary, `${port}`)), calm);
    // Even a read-only note would keep the instances from creating a cluster.
    rmSync(join(fleet.homeOf(1), '.local/state/lockd/last-cluster'), { recursive: true });
    expect(await fleet.shell(0, `mount --bind -o ro "${fleet.homeOf(1)}" "${fleet.homeOf(1)}"`)).toMatchObject({
      code: 0,
    });
    await expectOnly(await startWith((port) => join(fleet.diskOf(1), `${port}`)), calm);
  });

  test('a founding beside the last release, a rollback and an upgrade keep the records, without a false warning', async (context) => {
    const fleet = await fleetOf(context);
    const release = new Release();
    context.onTestFinished(() => release.remove());
    const old = { ...autoInit, library: release.urlOf('lockd/dist/esm/index.js') };
    let lastToken = 0;
    for (const [records, versions] of [
      [autoInit, autoInit, old],
      [old, old, old],
      [autoInit, autoInit, autoInit],
    ].entries()) {
      const apps = await Promise.all(versions.map((options, at) => fleet.start(at + 1, options)));
      lastToken = await expectKept(fleet, apps[0], records, lastToken);
      expect(apps.flatMap(warningsOf).join()).not.toMatch(/_DATA_DIRS|It lacks/);
      await Promise.all(fleet.listed.map(fleet.stop));
    }
  });

  /** Leaves a cluster with 10 records on the `other` disks, and runs a later one with 20. */
  async function twoClusters(context) {
    const fleet = await fleetOf(context);
    const found = async (records, create) => {
      const [app] = await fleet.startAll(autoInit);
      await create?.(fleet);
      await fleet.untilSafe();
      expect(await app.call('jobs', records)).toBe(records);
      return { id: (await app.call('status')).clusterId, token: await app.call('token') };
    };
    const earlier = await found(10);
    const other = await fleet.loseDisks();
    return { fleet, other, earlier, later: await found(20, createEmptyCluster) };
  }

  /** Resolves to the command that an instance prints for keeping this cluster. No lock is held, so it skips the pause. */
  async function commandToKeep({ id }, app) {
    await untilWarned(app, 'at 10.0.0.3:7101, and the earlier \\S+ at 10.0.0.1:7101 and 10.0.0.2:7101');
    const [command] = await untilWarned(app, `lockd init --peers \\S+ --replaces ${id}`);
    return `node_modules/.bin/${command} --force --pause 0`;
  }

  async function expectKept(fleet, app, records, lastToken) {
    await fleet.untilSafe();
    expect(await app.call('jobs', records + 1)).toBe(1);
    const token = await app.call('token');
    expect(token).toBeGreaterThan(lastToken);
    return token;
  }

  test('old directories do not resume after a later cluster, and the printed command keeps their records', async (context) => {
    const { fleet, other, earlier, later } = await twoClusters(context);
    await fleet.swapDisks(other);
    const [app] = await fleet.startAll(autoInit);
    const [, command] = await untilWarned(
      app,
      `must not resume.*${later.id}.*(lockd init \\S+ \\S+ --replaces ${earlier.id})`,
    );
    expect(await fleet.shell(1, `node_modules/.bin/${command} --force --pause 0`)).toMatchObject({ code: 0 });
    await expectKept(fleet, app, 10, later.token);
  });

  test('after one stale directory, the printed steps keep the earlier cluster', async (context) => {
    const { fleet, other, earlier, later } = await twoClusters(context);
    await fleet.swapDisks(other);
    // Only a quorum without notes lets the earlier cluster resume.
    for (const machine of [1, 2])
      rmSync(join(fleet.homeOf(machine), '.local/state/lockd/last-cluster'), { recursive: true });
    const [app, , noting] = await fleet.startAll(autoInit);
    await untilWarned(noting, `the earlier cluster ${earlier.id} has resumed`);
    await fleet.untilSafe();
    expect(await app.call('jobs', 30)).toBe(20);

    await fleet.swapDisks(other, [3]);
    const stale = await fleet.start(3, autoInit);
    await untilWarned(stale, `with cluster ${later.id}, but last ran there with cluster ${earlier.id}`);
    const command = await commandToKeep(earlier, app);
    await fleet.stop(3);
    renameSync(fleet.diskOf(3), join(other, 'stale'));
    await fleet.start(3, autoInit);
    expect(await fleet.shell(1, command)).toMatchObject({ code: 0 });
    await expectKept(fleet, app, 30, later.token);
  });

  test('after two returning directories, the printed command keeps the later cluster, and an unused log can be restored', async (context) => {
    const { fleet, other, later } = await twoClusters(context);
    await fleet.swapDisks(other, [1, 2]);
    // An instance that still reaches the leader reports the later cluster, and not that of its directory.
    const hasNoLeader = async () => /reaches no leader/.test((await fleet.statusOf(3)).reason);
    await until('the loss of the leader', hasNoLeader, HANG_MS, 200);
    const [app] = await fleet.startAll(autoInit, [1, 2]);
    const { code, output } = await fleet.shell(1, await commandToKeep(later, app));
    expect({ code, output }).toMatchObject({ code: 0 });
    const lastToken = await expectKept(fleet, app, 20, later.token);

    const [, unused] = /^Not used: the log of 10\.0\.0\.1:7101.* moved to (\S+)\.$/m.exec(output);
    const old = await fleet.loseDisks();
    const again = await fleet.start(1, autoInit);
    await restore(fleet, '**With `autoInit`,**', unused.replace(fleet.diskOf(1), join(old, '1')));
    await fleet.startAll(autoInit, [2, 3]);
    await expectKept(fleet, again, 10, lastToken);
  });
});
