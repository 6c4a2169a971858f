import { execFile, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { connect, type HeldLock, type LockClient } from '@lockd/client';
import { neighbouringPorts, until } from '@lockd/testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readIdentity } from '../../src/embed/app-thread/directory.ts';
import { builtPackage, PACKAGE } from '../support/embedded.ts';

type Line = readonly [event: string, pid: number, name: string, token: number, atMs: number];

const hasPm2 = spawnSync('sh', ['-c', 'command -v pm2']).status === 0;
if (!hasPm2) process.stderr.write('skipped: the test with PM2 needs pm2 on the PATH\n');

const WAIT_MS = 60_000;
const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const cleanups: (() => unknown)[] = [];
let directory: string;
let port: number;
let environment: NodeJS.ProcessEnv;
let killed: Set<number>;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-managers-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
  port = await neighbouringPorts(1);
  killed = new Set();
  environment = {
    PATH: process.env['PATH'],
    NODE_NO_WARNINGS: '1',
    LOCKD_MODULE: PACKAGE,
    HISTORY: join(directory, 'history'),
    EMBED_OPTIONS: JSON.stringify({ peers: 'this-machine', port, dataDir: join(directory, 'data') }),
  };
  writeFileSync(join(directory, 'history'), '');
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

function history(): Line[] {
  const lines = readFileSync(join(directory, 'history'), 'utf8').split('\n');
  return lines.slice(0, -1).map((line) => JSON.parse(line) as Line);
}

/** Waits until `count` processes have been granted both shared locks, from now on. */
async function untilWorking(count: number): Promise<void> {
  const from = history().length;
  const isWorking = async (): Promise<boolean> => {
    await pause(200);
    const lines = history().slice(from);
    const pidsOn = (lock: string) => new Set(lines.flatMap(([, pid, name]) => (name === lock ? [pid] : [])));
    return ['shared 1', 'shared 2'].every((lock) => pidsOn(lock).size >= count);
  };
  await until(`${count} working processes`, isWorking, WAIT_MS);
}

/**
 * Returns a client outside the application, which never hosts the node, and a lock that it holds throughout the test.
 */
async function survivor(): Promise<{ readonly client: LockClient; readonly lock: HeldLock }> {
  const credentials = readIdentity(join(directory, 'data'))?.token;
  const client = await connect({ endpoints: [`127.0.0.1:${port}`], credentials });
  cleanups.push(() => client.close());
  return { client, lock: await client.acquire('throughout') };
}

/** Runs `action`, waits for `count` working processes, and prints the longest time without any grant. */
async function step(label: string, count: number, action: () => Promise<unknown>): Promise<void> {
  const from = history().length - 1;
  await action();
  await untilWorking(count);
  const times = history()
    .slice(from)
    .map(([, , , , atMs]) => atMs);
  const gapMs = times.reduce((longest, atMs, index) => Math.max(longest, atMs - (times[index - 1] ?? atMs)), 0);
  process.stdout.write(`${label}: longest gap in grants ${gapMs} ms\n`);
}

/** Runs `action` with the PID of the process that hosts the node, and waits until another process hosts it. */
async function replaceHost(client: LockClient, action: (pid: number) => void): Promise<void> {
  const { pid } = await client.status();
  expect(history().some(([, worker]) => worker === pid)).toBe(true);
  action(pid);
  await until('another host', async () => (await client.status()).pid !== pid, WAIT_MS);
}

function signalHost(client: LockClient, signal: 'SIGKILL' | 'SIGINT'): Promise<void> {
  return replaceHost(client, (pid) => {
    if (signal === 'SIGKILL') killed.add(pid);
    process.kill(pid, signal);
  });
}

async function expectSafe(client: LockClient, lock: HeldLock): Promise<void> {
  expect(lock.held).toBe(true);
  expect((await client.inspect('throughout')).holders).toMatchObject([{ token: lock.token }]);
  const last = new Map<string, Line>();
  const violations = history().flatMap((line) => {
    const [event, , name, token] = line;
    const previous = last.get(name);
    last.set(name, line);
    const [previousEvent = 'exit', previousPid = 0, , previousToken = 0] = previous ?? [];
    const isFree = previousEvent === 'exit' || killed.has(previousPid);
    const isValid = event === 'enter' ? isFree && token > previousToken : event === 'exit' && token === previousToken;
    return isValid ? [] : [{ previous, line }];
  });
  expect(violations).toEqual([]);
}

/** Starts three workers with the ecosystem file of `deploy/`. Resolves to a function that runs `pm2`. */
async function startPm2(): Promise<(...args: string[]) => Promise<unknown>> {
  const home = join(directory, 'pm2');
  mkdirSync(home);
  // Without this file and the variable below, PM2 contacts its vendor to check its version.
  writeFileSync(join(home, 'touch'), '');
  const env = { ...environment, PM2_HOME: home, PM2_DISABLE_VERSION_CHECK: '1' };
  const pm2 = (...args: string[]) => promisify(execFile)('pm2', args, { env, cwd: directory });
  const { apps } = createRequire(import.meta.url)('../../../../deploy/ecosystem.config.cjs') as { apps: [object] };
  const app = { ...apps[0], script: here('loaded-worker.mjs'), instances: 3 };
  writeFileSync(join(directory, 'ecosystem.json'), JSON.stringify({ apps: [app] }));
  cleanups.push(() => pm2('kill'));
  await pm2('start', 'ecosystem.json');
  return pm2;
}

test.skipIf(!hasPm2)(
  'locks stay exclusive while PM2 reloads and scales the application, and when the process that runs the node is killed',
  { timeout: 300_000 },
  async () => {
    const pm2 = await startPm2();
    await untilWorking(3);
    const { client, lock } = await survivor();
    const hosts = [(await client.status()).pid];

    await step('pm2 reload', 3, () => pm2('reload', 'shop'));
    hosts.push((await client.status()).pid);
    await step('pm2 scale to 5', 5, () => pm2('scale', 'shop', '5'));
    await step('pm2 scale to 2', 2, () => pm2('scale', 'shop', '2'));
    hosts.push((await client.status()).pid);
    await step('kill -9 of the host', 2, () => signalHost(client, 'SIGKILL'));
    expect(new Set(hosts).size).toBe(3);
    await expectSafe(client, lock);
  },
);

test.skipIf(!hasPm2)(
  'a machine stays a voter through pm2 reload, and hands its vote over on pm2 stop',
  { timeout: 300_000 },
  async () => {
    port = await neighbouringPorts(102);
    const common = { peers: `127.0.0.1:${port},127.0.0.1:${port + 1}`, secret: 's'.repeat(32) };
    environment['EMBED_OPTIONS'] = JSON.stringify({ ...common, port, dataDir: join(directory, 'data') });
    const { embed } = await builtPackage();
    const founder = await embed({ ...common, port, dataDir: join(directory, 'data') });
    await founder.cluster.init({ force: true });
    await founder.close({ handover: 0 });
    const other = await embed({ ...common, port: port + 1, dataDir: join(directory, 'other') });
    cleanups.push(() => other.close({ handover: 0 }));
    const pm2 = await startPm2();
    await untilWorking(3);
    expect(await other.cluster.settled()).toBe('ready');
    const lock = await other.acquire('throughout');
    const { members } = await other.status();
    expect(members.find(({ role }) => role === 'voter')?.client).toBe(`wss://127.0.0.1:${port}`);

    await step('pm2 reload of a voter', 3, () => pm2('reload', 'shop'));
    expect((await other.status()).members).toEqual(members);
    await pm2('stop', 'shop');
    expect((await other.status()).members).toMatchObject([{ role: 'voter', client: `wss://127.0.0.1:${port + 1}` }]);
    await expectSafe(other, lock);
  },
);

test('node:cluster workers keep their locks when the worker that runs the node exits or crashes', {
  timeout: 300_000,
}, async () => {
  const primary = spawn(process.execPath, [here('cluster-primary.mjs')], { env: environment, detached: true });
  cleanups.push(() => process.kill(-(primary.pid as number), 'SIGKILL'));
  await untilWorking(3);
  const { client, lock } = await survivor();
  await step('node:cluster, SIGINT to the host', 3, () => signalHost(client, 'SIGINT'));
  await step('node:cluster, kill -9 of the host', 3, () => signalHost(client, 'SIGKILL'));
  await expectSafe(client, lock);
});

// Node.js also reports the imports of worker threads to the watcher.
test('a held lock survives when node --watch restarts the process that runs the embedded node', {
  timeout: 300_000,
}, async () => {
  const program = join(directory, 'program.mjs');
  const save = (): void =>
    writeFileSync(program, `import ${JSON.stringify(pathToFileURL(here('loaded-worker.mjs')))};`);
  save();
  const watcher = spawn(process.execPath, ['--watch', program], { env: environment, detached: true, stdio: 'ignore' });
  cleanups.push(() => process.kill(-(watcher.pid as number), 'SIGKILL'));
  await untilWorking(1);
  const { client, lock } = await survivor();
  for (const count of [1, 2]) await step(`node --watch, change ${count}`, 1, () => replaceHost(client, save));
  await expectSafe(client, lock);
});
