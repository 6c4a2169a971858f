// Runs the operator's recipes from the manual, with the packed archive, on machines with the manual's addresses.
// Each machine's system directories are in a temporary folder, between which `scp` copies. Commands that would change
// the real machine, such as `useradd`, are left out, so the user and group `lockd` get the IDs of `nobody`.

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { root } from '../../scripts/lib/root.ts';
import { HANG_MS, machines, until, WAIT_MS, whyNoMachines } from '../../tools/testkit/index.ts';
import { codeSpansOf, pages, snippetsOf } from '../documentation/pages.ts';
import { archive, installable } from './archive.ts';

const STANDALONE = 'docs/deploy/standalone.md';
const SECURITY = 'docs/operate/security.md';
const BACKUP = 'docs/operate/backup.md';
const RECOVERY = 'docs/operate/recovery.md';
const VMS = 'docs/deploy/vms.md';
const MONITORING = 'docs/operate/monitoring.md';
const SHELL_COMMANDS = 'docs/guides/shell-commands.md';
const BACKUPS = '/mnt/backups/lockd';
const SYSTEM_PATH = /(?:10\.0\.0\.(\d):)?(\/(?:etc|var\/lib|mnt|opt|usr\/local)\/)/g;
const FOLDERS = ['etc', 'var/lib', 'mnt/backups', 'usr/local/bin', 'opt/shop', 'tmp'];
const HOLDING = /^holding invoice:7 with fencing token \d{16}$/m;
const THREE = [1, 2, 3];
const NOBODY = 65_534;
const AS_LOCKD = `setpriv --reuid ${NOBODY} --regid ${NOBODY} --clear-groups`;

/** Returns the first code block of a page that contains these words. */
function block(page, words) {
  const found = snippetsOf(page, pages.get(page)).find(({ text }) => text.includes(words));
  return found?.text ?? expect.fail(`${page} has no block with ${words}`);
}

/** Returns the first inline code of a page that starts with these words. */
function span(page, words) {
  return codeSpansOf(pages.get(page)).find((code) => code.startsWith(words)) ?? expect.fail(`${page} lacks ${words}`);
}

beforeEach(({ skip }) => {
  const hasOpenssl = /^OpenSSL [3-9]/.test(spawnSync('openssl', ['version']).stdout);
  skip(!hasOpenssl && process.env.CI_REQUIRE_ALL !== '1', 'needs OpenSSL 3');
  const problem = whyNoMachines();
  skip(problem !== undefined, problem);
});

/** Four machines, whose terminals are in /opt/shop. */
async function fleetOf(context) {
  const disks = mkdtempSync(join(tmpdir(), 'lockd-standalone-'));
  context.onTestFinished(() => rmSync(disks, { recursive: true, force: true }));
  chmodSync(disks, 0o755);
  const run = await machines(context, 4);
  const pathOf = (machine, path) => join(disks, `${machine}`, path.startsWith('/') ? '' : 'opt/shop', path);
  const localized = (machine, text) =>
    text
      .replaceAll(/(?<=chown -R )\S+/g, (owner) => owner.replaceAll('lockd', NOBODY))
      .replaceAll(SYSTEM_PATH, (_, remote, path) => pathOf(remote ?? machine, path))
      .replaceAll(/^scp /gm, 'cp ');
  for (const machine of [...THREE, 4])
    for (const folder of FOLDERS) mkdirSync(pathOf(machine, `/${folder}`), { recursive: true });
  copyFileSync(archive, pathOf(1, basename(archive)));
  const open = (machine, script) =>
    run(machine, ['sh', '-ec', localized(machine, script)], {
      cwd: pathOf(machine, '.'),
      env: {
        PATH: `${pathOf(1, '/usr/local/bin')}:${process.env.PATH}:/usr/sbin:/sbin`,
        NODE_FOLDER: dirname(process.execPath),
        HOME: pathOf(machine, '/'),
        XDG_STATE_HOME: pathOf(machine, '/var/lib'),
        TMPDIR: pathOf(machine, '/tmp'),
        npm_config_prefix: pathOf(machine, '/usr/local'),
        npm_config_offline: 'true',
      },
    });
  const servers = new Map();
  const fleet = {
    /** The commands that each terminal runs first. */
    profile: '',
    pathOf,
    save: (machine, path, text) => writeFileSync(pathOf(machine, path), localized(machine, text)),
    async attempt(machine, script) {
      const shell = open(machine, fleet.profile + script);
      return { code: await shell.ended(HANG_MS), output: shell.stderr + shell.stdout };
    },
    async paste(machine, script) {
      const { code, output } = await fleet.attempt(machine, script);
      expect(code, `${script}\n${output}`).toBe(0);
      return output;
    },
    async expectFailure(machine, script, cause) {
      const { code, output } = await fleet.attempt(machine, script);
      expect(output).toMatch(cause);
      expect(code, `${script}\n${output}`).not.toBe(0);
    },
    start(machine, script) {
      servers.set(machine, open(machine, fleet.profile + script.replace(/^(?:lockd start|node|setpriv) /m, 'exec $&')));
    },
    stop: (machine) => servers.get(machine).stop(),
    async untilPrinted(script, words) {
      const output = async () => (await fleet.attempt(1, script)).output;
      await expect.poll(output, { timeout: 2 * WAIT_MS, interval: 500 }).toContain(words);
    },
    untilHealthy: (script = 'lockd status --check') => fleet.untilPrinted(script, span(VMS, 'One node may stop')),
    /** To save time, the other machines use the first one's command. */
    async install() {
      const script = block(STANDALONE, 'npm install -g');
      await fleet.paste(1, script);
      for (const machine of [2, 3, 4]) await fleet.paste(machine, script.replace(/^npm .*/, ''));
    },
    installInProject: (machine) => fleet.paste(machine, `npm init -y && npm install "${installable}"`),
  };
  return fleet;
}

const startCommandOf = (machine) => block(STANDALONE, `--name n${machine}`);

async function fleetWithSecret(context) {
  const fleet = await fleetOf(context);
  await fleet.install();
  await fleet.paste(1, block(STANDALONE, 'openssl rand'));
  fleet.profile = block(STANDALONE, 'set -a');
  return fleet;
}

async function clusterWithSecret(context) {
  const fleet = await fleetWithSecret(context);
  for (const machine of THREE) fleet.start(machine, startCommandOf(machine));
  await fleet.untilHealthy();
  return fleet;
}

async function fleetWithCertificates(context) {
  const fleet = await fleetOf(context);
  await fleet.install();
  const steps = ['The two CAs', 'A certificate for each node', 'clients-ca.pem /etc/lockd/'];
  await fleet.paste(1, steps.map((words) => block(SECURITY, words)).join(''));
  fleet.save(1, '/etc/lockd/lockd.env', block(SECURITY, 'LOCKD_TLS_CA='));
  return fleet;
}

function startCommandWithCertificates(machine) {
  const first = block(SECURITY, 'lockd start');
  return machine === 1 ? first : first.replace(/.*/, span(SECURITY, `name=n${machine}`));
}

/** Returns the command of a file in /etc/cron.d, with cron's empty environment. */
function cronCommandOf(file) {
  const [, path, command] = /^PATH=(.*)\n(?:\S+ ){6}(.*)/.exec(file) ?? expect.fail(`no PATH or no job in ${file}`);
  // cron ends the command at the first % that has no backslash.
  const unescaped = command.replace(/(?<!\\)%.*/, '').replaceAll('\\%', '%');
  return `env -i PATH="${path.replace(':', ':$NODE_FOLDER:')}" sh -c '${unescaped}'`;
}

/** Runs the guide's cron job on two machines. `adapt` makes the guide's changes for the setup. */
async function expectCronJobToRunOnce(fleet, adapt = (file) => file) {
  // A fixed date keeps the key the same if the test runs at midnight.
  const file = adapt(block(SHELL_COMMANDS, 'lockd run')).replace('date -u', 'date -u -d 2027-03-01');
  const outputs = [];
  for (const machine of [1, 2]) {
    fleet.save(machine, '/usr/local/bin/backup.sh', '#!/bin/sh\necho ran');
    chmodSync(fleet.pathOf(machine, '/usr/local/bin/backup.sh'), 0o755);
    outputs.push(await fleet.paste(machine, cronCommandOf(file)));
  }
  expect(outputs).toEqual(['ran\n', '']);
}

/** Resolves to the key of the drill's record. */
async function expectDrillToPass(fleet) {
  fleet.save(1, 'drill.sh', block(BACKUP, 'Usage: sh drill.sh'));
  const output = await fleet.paste(1, block(BACKUP, 'lockd run drill'));
  const [, key] = /The drill passed: drill-(\S+)\.backup.*\n$/.exec(output) ?? expect.fail(output);
  await fleet.untilHealthy();
  return key;
}

/** Makes the first daily backup. Resolves to the command of this user's cron job. */
async function setUpDailyBackups(fleet, user) {
  fleet.save(1, '/usr/local/bin/lockd-backup', block(BACKUP, 'Usage: lockd-backup'));
  await fleet.paste(1, block(BACKUP, 'chmod 755'));
  // The names have a resolution of one second.
  const second = Math.floor(Date.now() / 1000);
  await until('the next second', () => Date.now() / 1000 >= second + 1);
  return cronCommandOf(block(BACKUP, `* ${user} `));
}

const backupsOf = (fleet) => readdirSync(fleet.pathOf(1, BACKUPS)).sort();

describe('the recipes for operators', { timeout: 5 * HANG_MS }, () => {
  test('a cluster with a secret has the shown status, and grants a lock only to a client with the secret', async (context) => {
    const fleet = await fleetWithSecret(context);
    const status = block(STANDALONE, 'lockd status');
    for (const machine of THREE) expect(statSync(fleet.pathOf(machine, '/etc/lockd/lockd.env')).mode & 0o77).toBe(0);
    for (const machine of [1, 2]) fleet.start(machine, startCommandOf(machine));
    await fleet.untilPrinted(status, span(STANDALONE, 'joining'));
    fleet.start(3, startCommandOf(3));
    await fleet.untilHealthy(status);
    const wordsOf = (text) => text.match(/\b[a-z]{3,}\b|wss:\S+/gi);
    expect(wordsOf(await fleet.paste(2, status))).toEqual(
      expect.arrayContaining(wordsOf(block(STANDALONE, 'One node may stop'))),
    );

    await fleet.installInProject(1);
    fleet.save(1, 'client.mjs', block(STANDALONE, 'connect('));
    const client = span(STANDALONE, 'node client.mjs');
    expect(await fleet.paste(1, client)).toMatch(HOLDING);
    await fleet.expectFailure(1, `unset LOCKD_SECRET; ${client}`, /secret/);
    await fleet.expectFailure(1, `LOCKD_SECRET=$(openssl rand -hex 32) ${status}`, span(STANDALONE, 'another secret'));
    await fleet.expectFailure(1, `unset LOCKD_SECRET LOCKD_ENDPOINTS; ${status}`, '127.0.0.1');

    await fleet.stop(1);
    fleet.save(1, '/etc/lockd/lockd.json', block(STANDALONE, '"listen-client"'));
    const unit = readFileSync(join(root, 'deploy/lockd.service'), 'utf8');
    const [variables, command] = [/^EnvironmentFile=-(.*)/m, /^ExecStart=(.*)/m].map((line) => line.exec(unit)[1]);
    fleet.start(1, `unset LOCKD_SECRET; set -a; . ${variables}\n${command}`);
    await fleet.untilHealthy();
  });

  test('members are added, removed and replaced, and a recovery from one disk keeps a record', async (context) => {
    const fleet = await clusterWithSecret(context);
    const paste = (words) => fleet.paste(1, span(STANDALONE, words));
    const voters = async () => {
      const { members } = JSON.parse(await fleet.paste(1, 'lockd member list -o json'));
      return members.map(({ name, role }) => role === 'voter' && name).sort();
    };
    const loseDisk = async (machine) => {
      await fleet.stop(machine);
      rmSync(fleet.pathOf(machine, '/var/lib/lockd'), { recursive: true });
    };
    await paste('lockd member add n4');
    await fleet.paste(1, 'scp -p /etc/lockd/lockd.env 10.0.0.4:/etc/lockd/');
    const fourth = startCommandOf(3).replaceAll('3', '4');
    fleet.start(4, fourth.replace(/--initial-cluster \S+/, span(STANDALONE, '--join')));
    await paste('lockd member promote n4');
    expect(await voters()).toEqual(['n1', 'n2', 'n3', 'n4']);
    await paste('lockd transfer-leader');
    await paste('lockd member remove n4');
    await fleet.stop(4);

    await loseDisk(3);
    fleet.start(3, startCommandOf(3));
    await fleet.paste(1, span(RECOVERY, 'lockd member replace n3'));
    expect(await voters()).toEqual(['n1', 'n2', 'n3']);

    await fleet.paste(1, 'lockd run job --key known -- true');
    await fleet.untilHealthy();
    await Promise.all([fleet.stop(1), loseDisk(2), loseDisk(3)]);
    await fleet.paste(1, span(RECOVERY, 'lockd verify --data-dir /var'));
    // No lock is held, so the recovery can skip its pause.
    await fleet.paste(1, `${block(RECOVERY, 'lockd.old').trim()} --pause 0`);
    for (const machine of THREE) fleet.start(machine, startCommandOf(machine));
    await fleet.untilPrinted('lockd status', 'is the leader');
    await fleet.paste(1, block(RECOVERY, 'member promote'));
    expect(await voters()).toEqual(['n1', 'n2', 'n3']);
    await fleet.paste(1, 'lockd run job --key known -- false');
  });

  test('the drill passes with a secret, and fails if the backup is missing, damaged or lacks the record', async (context) => {
    const fleet = await clusterWithSecret(context);
    await fleet.paste(1, block(BACKUP, '--inspect locks.backup'));
    const key = await expectDrillToPass(fleet);
    const damaged = readFileSync(fleet.pathOf(1, `drill-${key}.backup`));
    damaged[damaged.length - 20] ^= 1;
    writeFileSync(fleet.pathOf(1, 'damaged.backup'), damaged);

    // The production cluster has the record, so the last case also shows that the drill does not read it there.
    const causes = { missing: /lockd: .*missing\.backup/, damaged: 'is damaged', locks: 'The drill FAILED' };
    for (const [name, cause] of Object.entries(causes))
      await fleet.expectFailure(1, `sh drill.sh ${name}.backup drill ${key}`, cause);
    expect(readdirSync(fleet.pathOf(1, '/tmp')).filter((name) => name.startsWith('tmp.'))).toEqual([]);
  });

  test('a daily backup overwrites no other, and deletes those above 30 days only if it has succeeded', async (context) => {
    const fleet = await clusterWithSecret(context);
    const key = await expectDrillToPass(fleet);
    const nightly = await setUpDailyBackups(fleet, 'lockd');
    const [good] = backupsOf(fleet);
    for (const [name, days] of Object.entries({ 'locks-old.backup': 32, 'locks-recent.backup': 29, other: 32 })) {
      const time = Date.now() / 1000 - days * 86_400;
      fleet.save(1, `${BACKUPS}/${name}`, '');
      utimesSync(fleet.pathOf(1, `${BACKUPS}/${name}`), time, time);
    }
    await Promise.all(THREE.map(fleet.stop));
    await fleet.expectFailure(1, nightly, 'no node returned a backup');
    expect(backupsOf(fleet)).toEqual([good, 'locks-old.backup', 'locks-recent.backup', 'other']);

    for (const machine of THREE) fleet.start(machine, `rm -r /var/lib/lockd\n${startCommandOf(machine)}`);
    await fleet.untilHealthy();
    await fleet.paste(1, nightly);
    expect(backupsOf(fleet)).toEqual([good, expect.stringMatching(/^locks-\d{4}-/), 'locks-recent.backup', 'other']);
    await fleet.paste(1, `sh drill.sh ${BACKUPS}/${good} drill ${key}`);
    await fleet.expectFailure(1, `rm -r ${BACKUPS}; ${nightly}`, BACKUPS);
  });

  test('a job in the crontab of two machines runs once', async (context) => {
    const fleet = await clusterWithSecret(context);
    await fleet.paste(2, `ln -s "$(command -v lockd)" /usr/local/bin/`);
    await expectCronJobToRunOnce(fleet);
  });

  test('the certificates secure a cluster, whose metrics, drill and daily backup work', async (context) => {
    const fleet = await fleetWithCertificates(context);
    for (const machine of THREE) fleet.start(machine, startCommandWithCertificates(machine));
    expect(statSync(fleet.pathOf(2, '/etc/lockd/n2.key')).mode & 0o77).toBe(0);
    expect(await fleet.paste(1, 'openssl x509 -in client.pem -noout -text')).not.toContain('CA:TRUE');
    await fleet.untilHealthy(block(SECURITY, 'lockd status'));
    copyFileSync(fleet.pathOf(1, 'nodes-ca.pem'), fleet.pathOf(4, 'nodes-ca.pem'));
    expect(await fleet.paste(4, span(MONITORING, 'curl '))).toMatch(/^lockd_peer_certificate_expiry\w+ \d+$/m);

    fleet.profile = block(STANDALONE, 'set -a');
    await fleet.installInProject(1);
    fleet.save(1, 'client.mjs', block(SECURITY, 'connect({})'));
    expect(await fleet.paste(1, 'node client.mjs')).toMatch(HOLDING);
    fleet.save(1, 'getters.mjs', `${block(SECURITY, 'get ca()')}await locks.close()`);
    await fleet.paste(1, 'node getters.mjs');
    await fleet.expectFailure(1, 'unset LOCKD_TLS_CERT LOCKD_TLS_KEY; node client.mjs', /certificate/);

    await expectDrillToPass(fleet);
    await fleet.paste(1, await setUpDailyBackups(fleet, 'lockd'));
    expect(backupsOf(fleet)).toHaveLength(2);
  });

  test('running nodes serve their renewed certificates, and the user lockd still makes backups', async (context) => {
    context.skip(process.getuid() !== 0, 'only root can run a program as another user');
    const fleet = await fleetWithCertificates(context);
    const permissions = block(STANDALONE, 'useradd').replaceAll(/^(?!chown|chmod).*\n/gm, '');
    for (const machine of THREE) {
      await fleet.paste(machine, `mkdir /var/lib/lockd\n${permissions}`);
      fleet.start(machine, startCommandWithCertificates(machine).replace('lockd start', `${AS_LOCKD} $&`));
    }
    await fleet.untilHealthy(block(SECURITY, 'lockd status'));
    fleet.profile = block(STANDALONE, 'set -a');
    const nightly = await setUpDailyBackups(fleet, 'lockd');
    await fleet.paste(1, span(BACKUP, 'chown -R lockd /mnt'));

    const serialIn = (path) => fleet.paste(1, `openssl x509 -noout -serial -in ${path}`);
    const serials = () => Promise.all(['n1', 'n2', 'n3', 'client'].map((name) => serialIn(`${name}.pem`)));
    const old = await serials();
    await fleet.paste(1, block(SECURITY, 'A certificate for each node') + block(SECURITY, 'n1.key client.pem'));
    const renewed = await serials();
    expect(renewed.filter((serial) => old.includes(serial))).toEqual([]);
    expect(await serialIn('/etc/lockd/client.pem')).toBe(renewed[3]);

    for (const machine of THREE)
      for (const port of [7101, 7201]) {
        const served = `openssl s_client -connect 10.0.0.${machine}:${port} < /dev/null | openssl x509 -noout -serial`;
        await fleet.untilPrinted(served, renewed[machine - 1]);
      }
    expect(await fleet.paste(1, block(SECURITY, 's_client'))).toBe(
      await fleet.paste(1, 'for n in 1 2 3; do openssl x509 -in n$n.pem -noout -subject -enddate; done'),
    );
    await fleet.paste(1, block(SECURITY, '-checkend'));
    await fleet.untilHealthy();
    await fleet.paste(1, `${AS_LOCKD} ${nightly}`);
    expect(backupsOf(fleet).map((name) => statSync(fleet.pathOf(1, `${BACKUPS}/${name}`)).uid)).toEqual([
      NOBODY,
      NOBODY,
    ]);

    await fleet.paste(1, 'chown root:root /etc/lockd/n1.key');
    await fleet.untilPrinted('lockd status', span(SECURITY, 'could not'));
    await fleet.paste(1, span(SECURITY, 'chown'));
    await fleet.untilHealthy();
  });

  test('the check, the drill, the daily backup and a cron job also work for an application on three VMs', async (context) => {
    const fleet = await fleetOf(context);
    const secret = await fleet.paste(1, span(VMS, 'openssl rand'));
    for (const machine of THREE) {
      await fleet.installInProject(machine);
      fleet.save(machine, '/etc/shop.env', block(VMS, 'LOCKD_SECRET=').replace('…', secret.trim()));
      fleet.save(machine, 'app.mjs', `${block(VMS, 'embed(')}await locks.withLock('a', { wait: Infinity }, () => {})`);
      fleet.start(machine, 'set -a; . /etc/shop.env\nnode app.mjs');
    }
    const check = block(VMS, 'status --check');
    await fleet.untilHealthy(check);
    fleet.profile = check.replace(/.*status --check/, () => span(BACKUP, 'export PATH'));
    await expectDrillToPass(fleet);
    await fleet.paste(1, await setUpDailyBackups(fleet, 'shop'));
    expect(backupsOf(fleet)).toHaveLength(2);
    await expectCronJobToRunOnce(fleet, (file) =>
      file
        .replace('/etc/lockd/lockd.env', span(SHELL_COMMANDS, '/etc/shop'))
        .replace('\n', `:${span(SHELL_COMMANDS, '/opt/')}\n`),
    );
  });
});
