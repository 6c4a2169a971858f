// Root runs each kind of node on the directory of an ordinary user, and is killed, so that no shutdown can clean up.
import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, LockdProcess, lockd, neighbouringPorts, until } from '@lockd/testkit';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../embed/helpers.ts';
import { startWorker, type Worker } from '../support/embed-worker.ts';
import { directoryOfUser, foreignIn, pathsIn, skipUnlessRoot, USER } from '../support/other-user.ts';

skipUnlessRoot();

function run(...args: string[]): LockdProcess {
  const started = new LockdProcess(args);
  onTestFinished(async () => void (await started.stop()));
  return started;
}

const untilExists = (dataDir: string, pattern: RegExp) =>
  until(`a file like ${pattern}`, () => pathsIn(dataDir).some((path) => pattern.test(path)));

async function kill({ child }: Pick<Worker, 'child'>): Promise<void> {
  await new Promise((resolve) => child.once('exit', resolve).kill('SIGKILL'));
}

test("all files of 'this-machine' get the directory's owner, but not those of the application", async () => {
  const dataDir = directoryOfUser();
  writeFileSync(join(dataDir, 'settings'), '');
  const [port] = await freePorts(1);
  for (let start = 0; start < 3; start++) {
    const worker = await startWorker({ peers: 'this-machine', dataDir, port, onCrash: 'release' });
    await worker.call('lose', 'job');
    for (const pattern of [/^history\//, /^checkouts\//]) await untilExists(dataDir, pattern);
    await expect.poll(() => foreignIn(dataDir)).toEqual(['settings']);
    await kill(worker);
  }
});

test("all files of an embedded member get the directory's owner, also after it has replaced its cluster", async () => {
  const [dataDir, port] = [directoryOfUser(), await neighbouringPorts(102)];
  const peers = `127.0.0.1:${port},127.0.0.1:${port + 1}`;
  const options = { peers, secret: 's'.repeat(32), sessionTtl: '5s', onCrash: 'release' } as const;
  const voter = await startWorker({ ...options, port, dataDir: directoryOfUser() });
  const { clusterId } = await voter.call<{ clusterId: string }>('init');
  const member = await startWorker({ ...options, port: port + 1, dataDir });
  expect(await member.call('settled')).toBe('ready');
  await member.call('lose', 'job');
  await untilExists(dataDir, /^history\//);
  await expect.poll(() => foreignIn(dataDir)).toEqual([]);
  await kill(voter);
  await until('the loss of the leader', async () =>
    /reaches no leader/.test((await member.call<{ reason?: string }>('status')).reason ?? ''),
  );
  await member.call('replace', clusterId);
  await untilExists(dataDir, /^member\.previous\//);
  await expect.poll(() => foreignIn(dataDir)).toEqual([]);
});

test("all files of lockd start get the directory's owner, also those of a second start that is refused", async () => {
  const dataDir = directoryOfUser();
  const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const flags = ['--name', 'n1', '--data-dir', dataDir, '--listen-client', client, '--listen-peer', peer];
  const start = () => run('start', ...flags, '--initial-cluster', `n1=${peer}`, '--client-token', 't'.repeat(32));
  const node = start();
  await node.until('a leader', async () => (await fetch(`http://${client}/readyz`).catch(() => undefined))?.ok);
  const second = start();
  await second.ended();
  expect(second.stderr).toContain('another process uses');
  await kill(node);
  expect(pathsIn(dataDir)).toContain('peer-secret');
  expect(foreignIn(dataDir)).toEqual([]);
});

test('lockd cluster gives the directories of its nodes to the owner of its own', async () => {
  const dataDir = directoryOfUser();
  const [client, peer] = (await freePorts(2)).map(String) as [string, string];
  const cluster = run(
    'cluster',
    '--nodes',
    '1',
    '--data-dir',
    dataDir,
    '--client-port',
    client,
    '--peer-port',
    peer,
    '-o',
    'json',
  );
  await cluster.event('ready');
  await cluster.stop();
  expect(foreignIn(dataDir)).toEqual([]);
});

test('lockd verify and lockd recover leave no file of root, even if the owner cannot reach the directory', async () => {
  const [source, target] = ['source', 'target'].map((name) => join(temporaryDirectory(), name)) as [string, string];
  mkdirSync(source);
  chownSync(source, USER.uid, USER.gid);
  const [port] = await freePorts(1);
  const worker = await startWorker({ peers: 'this-machine', dataDir: source, port });
  await worker.call('once', 'job');
  await worker.end('close');
  expect(await lockd('verify', '--data-dir', source)).toMatchObject({ code: 0 });
  expect(foreignIn(source)).toEqual([]);
  expect(await lockd('recover', source, '--data-dir', target, '--pause', '0')).toMatchObject({ code: 0 });
  expect([foreignIn(source), foreignIn(target)]).toEqual([[], []]);
});
