import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { LOCKD_BIN } from '@lockd/testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePorts } from '../../src/cluster/cluster.ts';
import { Random } from '../../src/random.ts';
import { block, readPage } from '../support/pages.ts';

// Runs the commands of the operating manual, in order, against one cluster. Only addresses and directories differ.
const OPERATE = readPage('docs/deploy/standalone.md');
const DRILL = block(readPage('docs/operate/backup.md'), 'sh', 'drill.backup');
const TOKEN = 'token-of-the-pages';

const execute = promisify(execFile);
const nodes = new Map<string, ChildProcess>();
const addresses = new Map<string, string>();
let directory: string;
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-pages-'));
  writeFileSync(join(directory, 'lockd'), `#!/bin/sh\nexec "${process.execPath}" "${LOCKD_BIN}" "$@"\n`, {
    mode: 0o755,
  });
  const hosts = [1, 2, 3, 4].map((host) => `10.0.0.${host}`);
  const written = [...hosts.flatMap((host) => [`${host}:7101`, `${host}:7201`]), '127.0.0.1:7199', '127.0.0.1:7299'];
  const ports = await freePorts(written.length, Random.split(process.pid, directory));
  written.forEach((address, at) => void addresses.set(address, `127.0.0.1:${ports[at]}`));
  const endpoints = hosts.slice(0, 3).map((host) => addresses.get(`${host}:7101`));
  env = {
    PATH: `${directory}:${process.env['PATH']}`,
    LOCKD_ENDPOINTS: endpoints.join(','),
    LOCKD_CREDENTIALS: TOKEN,
  };
});

afterAll(async () => {
  await Promise.all([...nodes.keys()].map(stop));
  rmSync(directory, { recursive: true });
});

const here = (command: string): string =>
  command.replaceAll(/[\d.]+:7[12]\d\d\b/g, (address) => addresses.get(address) ?? address);

/** Runs a command, after checking that docs/deploy/standalone.md contains it. */
async function run(command: string): Promise<string> {
  if (!OPERATE.includes(`\`${command}\``)) throw new Error(`docs/deploy/standalone.md does not say ${command}`);
  return (await execute('sh', ['-c', here(command)], { cwd: directory, env })).stdout;
}

/** Starts node number `host` with the manual's command for n1, adapted to that node. `more` can edit the command. */
function start(host: number, more: (command: string) => string = (command) => command): void {
  const command = more(block(OPERATE, 'sh', 'LOCKD_CLIENT_TOKEN=…'))
    .replace('=…', `=${TOKEN}`)
    .replace('--name n1', `--name n${host}`)
    .replace('/var/lib/lockd', join(directory, `n${host}`))
    .replace('--listen-client 10.0.0.1', `--listen-client 10.0.0.${host}`)
    .replace('--listen-peer 10.0.0.1', `--listen-peer 10.0.0.${host}`);
  // A separate process group, so that the shell and the node can be stopped together.
  const node = spawn('sh', ['-c', here(command)], { env, detached: true, stdio: ['ignore', 'pipe', 'ignore'] });
  node.stdout?.resume();
  nodes.set(`n${host}`, node);
}

async function stop(name: string): Promise<void> {
  const node = nodes.get(name);
  nodes.delete(name);
  if (node?.pid === undefined || node.exitCode !== null || node.signalCode !== null) return;
  const closed = once(node, 'close');
  process.kill(-node.pid, 'SIGTERM');
  await closed;
}

async function roles(): Promise<Record<string, string>> {
  const { stdout } = await execute('lockd', ['member', 'list', '-o', 'json'], { cwd: directory, env });
  const { members } = JSON.parse(stdout) as { members: { name: string; role: string }[] };
  return Object.fromEntries(members.map(({ name, role }) => [name, role]));
}

test('the manual’s commands for a three-node setup, a backup drill and membership changes work as written', async () => {
  for (const host of [1, 2, 3]) start(host);
  await execute('lockd', ['run', 'ready', '-w', '30', '--', 'true'], { cwd: directory, env });

  // The manual's script needs bash for `kill %1`. The trap stops its background jobs if a command fails.
  const script = `trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n${here(DRILL)}`;
  const drill = await execute('bash', ['--norc', '-ec', script], { cwd: directory, env });
  expect(drill.stdout).toMatch(/^token \d{16}$/m);

  await run('lockd member add n4 --peer 10.0.0.4:7201');
  const [members] = /--join \S+(?=`)/.exec(OPERATE) ?? [];
  start(4, (command) => command.replace(/--initial-cluster \S+/, members as string));
  await run('lockd member promote n4 --wait');
  expect(await roles()).toEqual({ n1: 'voter', n2: 'voter', n3: 'voter', n4: 'voter' });
  await run('lockd transfer-leader n2');
  await run('lockd member remove n4');
  await stop('n4');

  await stop('n3');
  rmSync(`${directory}/n3`, { recursive: true });
  start(3);
  await run('lockd member replace n3');
  expect(await roles()).toEqual({ n1: 'voter', n2: 'voter', n3: 'voter' });
}, 120_000);
