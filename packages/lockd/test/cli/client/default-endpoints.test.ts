import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import os from 'node:os';
import { freePorts, neighbouringPorts, until } from '@lockd/testkit';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { noteRefusedDefaults } from '../../../src/cli/client/default-endpoints.ts';
import { DEFAULT_ENDPOINTS, Settings } from '../../../src/cli/common/settings.ts';
import { main } from '../../../src/cli/main.ts';
import { defaultDataDir, ensureIdentity } from '../../../src/embed/app-thread/directory.ts';
import type * as Lockd from '../../../src/index.ts';
import { LockNode } from '../../../src/node/lock-node.ts';
import { processWarnings, replaceBuiltin, temporaryDirectory } from '../../embed/helpers.ts';
import { PACKAGE } from '../../support/embedded.ts';
import { runMain } from '../../support/run-main.ts';

let ports: number[];

beforeEach(async () => {
  ports = await freePorts(3);
  const defaults = DEFAULT_ENDPOINTS as string[];
  const original = defaults.splice(0, 3, ...ports.map((port) => `ws://127.0.0.1:${port}`));
  onTestFinished(() => void defaults.splice(0, 3, ...original));
  const account = { ...os.userInfo(), homedir: temporaryDirectory() };
  replaceBuiltin(os, 'userInfo', () => account);
  for (const name of ['HOME', 'USERPROFILE']) vi.stubEnv(name, account.homedir);
  vi.stubEnv('XDG_STATE_HOME', temporaryDirectory());
});

function leaveInstance(port: number): void {
  const dataDir = defaultDataDir({ type: 'this-machine' }, port);
  mkdirSync(dataDir, { recursive: true });
  ensureIdentity(dataDir);
}

function errorLines(): string[] {
  const lines: string[] = [];
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => lines.push(String(text).trim()) > 0);
  return lines;
}

test.each(['status', 'member list', 'sessions'])('lockd %s names --peers once if the defaults refuse', async (line) => {
  const { code, stderr } = await runMain(...line.split(' '));
  expect(code).toBe(69);
  expect(stderr.match(/refuse the connection\. Set --peers/g)).toHaveLength(1);
  expect(stderr).not.toContain('this-machine');
});

test('the advice comes while the command still waits for a cluster that is starting', async () => {
  const lines = errorLines();
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const listing = main(['ls']);
  await until('the advice', () => lines.join().includes('--peers'));
  const configuration = {
    name: 'n1',
    dataDir: temporaryDirectory(),
    listenClient: { host: '127.0.0.1', port: ports[2] as number },
    listenPeer: { host: '127.0.0.1', port: 0 },
    initialCluster: new Map([['n1', '127.0.0.1:0']]),
  };
  const node = await LockNode.start(configuration, {});
  onTestFinished(() => node.stop());
  expect(await listing).toBe(0);
  expect((await runMain('ls')).stderr).not.toContain('--peers');
});

test('the suggested command reaches an application that has another environment', async () => {
  processWarnings();
  const { embed } = (await import(PACKAGE)) as typeof Lockd;
  const locks = await embed({ peers: 'this-machine', port: await neighbouringPorts(1), background: false });
  onTestFinished(() => locks.close());
  vi.stubEnv('XDG_STATE_HOME', '');
  const [, suggested = ''] = /^ {2}lockd (.*)$/m.exec((await runMain('status')).stderr) ?? [];
  expect(await runMain(...suggested.split(' '))).toMatchObject({ code: 0, stdout: expect.stringContaining('leader') });
});

test('the command does not connect to an instance unasked, and gives no advice with --endpoints', async () => {
  const port = await neighbouringPorts(1);
  leaveInstance(port);
  const onConnection = vi.fn<() => void>();
  const server = createServer(onConnection).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  expect((await runMain('status')).stderr).toContain(`lockd status --peers this-machine --port ${port}\n`);
  expect((await runMain('status', '--endpoints', DEFAULT_ENDPOINTS.join())).stderr).not.toContain('--peers');
  expect(onConnection).not.toHaveBeenCalled();
});

test.each([
  [['why', 'daily report'], "lockd why 'daily report' --peers this-machine"],
  [['run', 'a', '--', 'curl', '--header', 'b'], 'lockd run a --peers this-machine -- curl --header b'],
  [['ls', '--credentials', 'hidden', '--secret=hidden', 'a'], 'lockd ls a --peers this-machine'],
])('the suggestion for %j is %s', async (words, expected) => {
  leaveInstance(7100);
  const lines = errorLines();
  await noteRefusedDefaults(new Settings({}, {}, undefined, [], words));
  expect(lines.at(-1)).toBe(expected);
});
