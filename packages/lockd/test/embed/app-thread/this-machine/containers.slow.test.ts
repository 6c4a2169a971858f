// Containers without an engine: each has its own network, process IDs, mounts and host name.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { LOCKD_BIN, Subprocess, until } from '@lockd/testkit';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import type { InstanceStatus } from '../../../../src/embed/app-thread/shared-instance.ts';
import { startWorker, type Worker } from '../../../support/embed-worker.ts';
import { PACKAGE } from '../../../support/embedded.ts';
import { including, temporaryDirectory } from '../../helpers.ts';

const NAMESPACES = [
  ...(process.getuid?.() === 0 ? [] : ['--map-root-user']),
  ...['--net', '--pid', '--mount', '--uts', '--kill-child', '--mount-proc'],
];
const BIND = 'mount --bind';

let volume: string;
/** The path of the volume inside the containers. */
let dataDir: string;

/** Returns the arguments of `unshare` that run Node.js as PID 1 of a container. */
function inContainer(name: string, mount = BIND): string[] {
  const setUp = `set -e; PATH=$PATH:/sbin; ip link set lo up; hostname "$0"; ${mount} "$1" "$2"; shift 2; exec "$@"`;
  return [...NAMESPACES, 'sh', '-c', setUp, name, volume, dataDir, process.execPath];
}

const lacks = (mount: string): boolean =>
  process.env['CI_REQUIRE_ALL'] !== '1' && spawnSync('unshare', [...inContainer('test', mount), '-v']).status !== 0;

beforeEach(({ skip }) => {
  [volume, dataDir] = [temporaryDirectory(), temporaryDirectory()];
  skip(lacks(BIND), 'needs unshare, ip, and the right to create namespaces');
});

function container(name: string, mount = BIND, options: object = {}): Promise<Worker> {
  const launcher = { execPath: 'unshare', execArgv: inContainer(name, mount) };
  return startWorker({ peers: 'this-machine', dataDir, sessionTtl: '60s', ...options }, '', PACKAGE, {}, launcher);
}

function run(name: string, args: readonly string[]): Subprocess {
  const started = new Subprocess('unshare', [...inContainer(name), ...args]);
  onTestFinished(() => void started.child.kill('SIGKILL'));
  return started;
}

async function outputOf(started: Subprocess): Promise<string> {
  const [code] = await once(started.child, 'close');
  if (code !== 0) throw new Error(`exit code ${code}: ${started.stderr}`);
  return started.stdout.trim();
}

function script(name: string, body: string, options: object = {}): Promise<string> {
  const given = JSON.stringify({ peers: 'this-machine', dataDir, ...options });
  const program = `const locks = await (await import('${PACKAGE}')).embed(${given}); ${body}`;
  return outputOf(run(name, ['--input-type=module', '-e', program]));
}

const cli = (command: string, ...args: string[]) =>
  run('cli', [LOCKD_BIN, command, '--peers', 'this-machine', '--data-dir', dataDir, ...args]);
const statusOf = (worker: Worker) => worker.call<InstanceStatus>('status');

function signal({ child: { pid } }: Worker, name: NodeJS.Signals): void {
  process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10), name);
}

test('containers and commands share locks, and a survivor keeps its own through a kill and a shutdown', async () => {
  // The marker of a container that was killed while it started.
  symlinkSync('1', join(volume, 'starting'));
  const [first, second] = [await container('first'), await container('second')];
  const tokens = [await first.call<number>('cycle', 'a'), await second.call<number>('acquire', 'kept')];
  expect(await first.call('isFree', 'kept')).toBe(false);
  expect(await outputOf(cli('status'))).toContain('leader');
  expect(await outputOf(cli('inspect', 'kept'))).toContain('second');
  const dashboard = cli('dashboard');
  await until('the dashboard to have read the status', () => dashboard.stdout.includes('enter this key'));

  first.child.kill('SIGKILL');
  await once(first.child, 'close');
  tokens.push(await second.call('cycle', 'a'));
  expect(await second.call('isHeld', 'kept')).toBe(true);
  const third = await container('third');
  tokens.push(await third.call('acquire', 'other'));
  await second.end('close');
  tokens.push(await third.call('cycle', 'kept'));
  expect(await third.call('isHeld', 'other')).toBe(true);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
});

test("onCrash: 'release' frees the locks of killed containers, but not of a stopped one", async () => {
  const start = (name: string) => container(name, BIND, { onCrash: 'release', sessionTtl: '10m' });
  const host = await start('host');
  const [guest, stopped, waiter] = await Promise.all([start('guest'), start('stopped'), start('waiter')]);
  await stopped.call('acquire', 'kept');
  signal(stopped, 'SIGSTOP');
  for (const holder of [guest, host]) {
    const token = await holder.call<number>('acquire', 'job');
    holder.child.kill('SIGKILL');
    expect(await waiter.call('cycle', 'job')).toBeGreaterThan(token);
  }
  expect(await waiter.call('isFree', 'kept')).toBe(false);
});

test('30 containers that start at once on a new volume all get the lock, one at a time', { tags: 'full' }, async () => {
  const counter = join(temporaryDirectory(), 'counter');
  writeFileSync(counter, '0');
  const body = `
    const { readFile, writeFile } = await import('node:fs/promises');
    await locks.withLock('counter', async () => {
      const count = Number(await readFile('${counter}', 'utf8'));
      await new Promise((resolve) => setTimeout(resolve, 20));
      await writeFile('${counter}', String(count + 1));
    });
    await locks.close();`;
  await Promise.all(Array.from({ length: 30 }, (_, n) => script(`script-${n}`, body, { sessionTtl: '60s' })));
  expect(readFileSync(counter, 'utf8')).toBe('30');
});

test('the session of a one-off container expires while none runs', async () => {
  await script('first', `await locks.acquire('job'); process.exit()`, { sessionTtl: '3s' });
  await pause(5000);
  expect(await script('second', `console.log(String(!!(await locks.tryLock('job')))); process.exit()`)).toBe('true');
});

test('after close(), the volume can be copied', async () => {
  await script('script', `await locks.withLock('job', () => {}); await locks.close()`);
  expect(readdirSync(volume)).not.toContainEqual(including('socket'));
  cpSync(volume, temporaryDirectory(), { recursive: true });
});

test('a host that has copied its directory stays the only host until its exit listeners have returned', async () => {
  const host = await container('host');
  await host.call('copyData', temporaryDirectory());
  const mayEnd = join(temporaryDirectory(), 'end');
  await host.call('exitSlowly', mayEnd);
  await until('the exit to begin', () => existsSync(`${mayEnd}.exiting`));
  const other = await container('other');
  const token = await other.call<number>('acquire', 'report');
  expect((await statusOf(other)).isHost).toBe(false);
  writeFileSync(mayEnd, '');
  await until('a takeover', async () => (await statusOf(other)).isHost);
  expect(await other.call('cycle', 'later')).toBeGreaterThan(token);
});

test('a host that has copied its directory and lost its socket stays the only host', async () => {
  const host = await container('host');
  await host.call('acquire', 'report');
  await host.call('copyData', temporaryDirectory());
  rmSync(join(volume, 'socket'));
  const other = await container('other');
  await host.call('acquire', 'later');
  expect([await other.call('isFree', 'later'), (await statusOf(other)).isHost]).toEqual([false, false]);
});

test('a host that was frozen meanwhile stops its node, warns, and keeps its lock at its successor', async () => {
  const host = await container('host');
  await host.call('acquire', 'report');
  await host.call('copyData', temporaryDirectory());
  signal(host, 'SIGSTOP');
  rmSync(join(volume, 'socket'));
  await (await container('other')).call('acquire', 'later');
  signal(host, 'SIGCONT');
  await until('the old host to resign', async () => !(await statusOf(host)).isHost);
  expect([await host.call('isFree', 'later'), await host.call('isHeld', 'report')]).toEqual([false, true]);
  expect(await host.end('exit')).toContain('names another process');
});

test('a read-only volume is named as the cause', async () => {
  await expect(container('reader', `${BIND} -o ro`)).rejects.toThrow(/volume is read-only|mount a named volume/);
});

test('a frozen host keeps the directory, and errors name its container', async () => {
  const host = await container('frozen-one');
  await host.call('cycle', 'a');
  signal(host, 'SIGSTOP');
  const [waiter, error] = await Promise.all([
    container('waiter'),
    script('script', `await locks.acquire('a', { wait: '5s' }).catch(console.log); process.exit()`),
    expect(outputOf(cli('status'))).rejects.toThrow(/exit code 69.*last ran on frozen-one/s),
  ]);
  expect(error).toContain('frozen-one');
  expect(await statusOf(waiter)).toMatchObject({ isHost: false, reason: including('frozen-one') });
  signal(host, 'SIGCONT');
  expect(await waiter.call('settled')).toBe('ready');
});

test('a host that cannot create the socket serves its own container, and the next one follows it', async () => {
  mkdirSync(join(volume, 'socket'));
  const host = await container('host');
  await host.call('cycle', 'a');
  expect(await host.call('log')).toContainEqual(including('cannot create a socket'));
  const waiter = await container('waiter');
  expect((await statusOf(waiter)).reason).toMatch(/host name: host.*socket.*Stop it/);
  await host.end('close');
  expect(await waiter.call('settled')).toBe('ready');
});

test('where file locks are not shared, the heartbeat keeps a second container from hosting', async ({ skip }) => {
  skip(lacks('bindfs'), 'needs bindfs');
  const first = await container('first', 'bindfs');
  const token = await first.call<number>('cycle', 'a');
  const second = await container('second', 'bindfs');
  expect(await statusOf(second)).toMatchObject({ isHost: false, state: 'pending', warnings: [including('type fuse')] });
  first.child.kill('SIGKILL');
  expect(await second.call('cycle', 'a')).toBeGreaterThan(token);

  await until('the node to stop', async () => {
    writeFileSync(join(volume, 'heartbeat'), 'another host');
    return (await second.call<string[]>('log')).some((line) => line.includes('was replaced or deleted'));
  });
  expect(await second.call('cycle', 'a')).toBeGreaterThan(token);
  expect(await second.end('close')).toContain('has stopped its node');
  expect(existsSync(join(volume, 'heartbeat'))).toBe(false);
});
