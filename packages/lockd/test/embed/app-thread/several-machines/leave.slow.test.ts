import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { neighbouringPorts, Release, until } from '@lockd/testkit';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { EmbeddedClient, EmbedOptions, InstanceStatus } from '../../../../src/index.ts';
import { startWorker, type Worker } from '../../../support/embed-worker.ts';
import { builtPackage } from '../../../support/embedded.ts';

const LONG = { handover: '1m' } as const;
const WARNING = 'LockdWarning: this process exits before locks.cluster.leave()';
let directory: string;
let port: number;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-leave-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  port = await neighbouringPorts(103);
  vi.spyOn(process, 'emitWarning').mockReturnValue();
});

/** The options of machine 0, 1 or 2. */
function machine(number: number): EmbedOptions & { readonly dataDir: string } {
  const peers = [0, 1, 2].map((offset) => `127.0.0.1:${port + offset}`);
  const dataDir = join(directory, String(number));
  return { peers, secret: 's'.repeat(32), port: port + number, dataDir, sessionTtl: '1m', requestTimeout: '1m' };
}

async function embed(number: number, more: Partial<EmbedOptions> = {}): Promise<EmbeddedClient> {
  const client = await (await builtPackage()).embed({ ...machine(number), ...more });
  onTestFinished(() => client.close({ handover: 0 }));
  return client;
}

async function joined(number: number): Promise<EmbeddedClient> {
  const client = await embed(number);
  await until('the instance to join', async () => (await client.cluster.status()).state === 'ready');
  return client;
}

/** Returns the role and machine number of each member, such as `voter 0`. */
async function roles(client: EmbeddedClient): Promise<string[]> {
  const { members } = await client.status();
  return members.map(({ role, client: url }) => `${role} ${Number(url?.split(':').at(-1)) - port}`).sort();
}

/**
 * Makes machine 0 the only voter, and machine 1 a learner. Machine 0 gets `count` worker processes, of which the first
 * hosts its instance. Returns the client of machine 1, and then the workers.
 */
async function workersOfVoter(count: number, lockd?: string): Promise<[EmbeddedClient, ...Worker[]]> {
  const host = await startWorker(machine(0), '', lockd);
  await host.call('init');
  const [guests, other] = await Promise.all([
    Promise.all(Array.from({ length: count - 1 }, () => startWorker(machine(0)))),
    joined(1),
  ]);
  return [other, host, ...guests];
}

const isHost = async (worker: Worker): Promise<boolean> => (await worker.call<InstanceStatus>('status')).isHost;

describe('leave()', { timeout: 240_000 }, () => {
  test('leave() hands the voter role to another instance, and all clients of the process keep working across later leader changes', async () => {
    const [first, sibling] = await Promise.all([embed(0), embed(0)]);
    await first.cluster.init({ force: true });
    const second = await joined(1);
    const lock = await first.acquire('kept');
    await Promise.all([first.cluster.leave(LONG), first.cluster.leave(LONG)]);
    expect(await roles(sibling)).toEqual(['voter 1']);

    const third = await joined(2);
    await second.close(LONG);
    await first.cluster.leave(LONG);
    expect(await roles(first)).toEqual(['voter 2']);
    await sibling.withLock('other', () => {});
    expect(lock.held).toBe(true);

    await first.close({ ...LONG, force: true });
    expect((await third.inspect('kept')).holders).toEqual([]);
    // A new client, as after a hot reload, makes the machine rejoin the cluster.
    await embed(0);
    await until('the return', async () => (await roles(third)).join() === 'learner 0,voter 2');
  });
});

describe('a machine with several processes', { timeout: 240_000 }, () => {
  test('a machine stays a cluster member when the process that runs its node closes, and leaves when its last process closes', async () => {
    const [other, host, guest] = (await workersOfVoter(2)) as [EmbeddedClient, Worker, Worker];
    const { members } = await other.status();
    await host.call('leave');
    await host.call('close', '1m');
    expect((await other.status()).members).toEqual(members);
    await guest.call('close', '1m');
    expect(await roles(other)).toEqual(['voter 1']);
  });

  test('a machine leaves the cluster when all its processes close at once', async () => {
    const [other, ...workers] = await workersOfVoter(3);
    expect((await Promise.all(workers.map((worker) => worker.end('close', '1m')))).join()).not.toContain(WARNING);
    expect(await roles(other)).toEqual(['voter 1']);
  });

  test('an embedded instance leaves the cluster if the last of the processes that share it calls close() right after the others were killed', async () => {
    const [other, last, ...killed] = await workersOfVoter(3).then(
      ([client, ...all]) => [client, ...all.toReversed()] as const,
    );
    for (const worker of killed) worker.child.kill('SIGKILL');
    await Promise.all(killed.map((worker) => new Promise((resolve) => worker.child.on('exit', resolve))));
    await last?.call('close', '1m');
    expect(await roles(other)).toEqual(['voter 1']);
  });

  test("a machine stays in the cluster if one of its processes calls leave() just after the node's process was killed, and leaves when the remaining process is killed", async () => {
    const [other, host, leaver, stayer] = (await workersOfVoter(3)) as [EmbeddedClient, Worker, Worker, Worker];
    const { members } = await other.status();
    host.child.kill('SIGKILL');
    await leaver.call('leave');
    expect((await other.status()).members).toEqual(members);
    stayer.child.kill('SIGKILL');
    await until('the handover', async () => (await roles(other)).join() === 'voter 1');
    expect(await leaver.call('cycle', 'name')).toBeGreaterThan(0);
  });

  test('an embedded instance recognizes processes that share its data directory by an ID file in it, not by its path', async () => {
    const [other, host] = (await workersOfVoter(1)) as [EmbeddedClient, Worker];
    const idFile = join(machine(0).dataDir, 'directory-id');
    // Simulates the same volume at another mount point.
    const mounted = join(directory, 'mounted');
    mkdirSync(mounted);
    symlinkSync(idFile, join(mounted, 'directory-id'));
    const guest = await startWorker({ ...machine(0), dataDir: mounted });
    await host.call('leave');
    expect(await roles(other)).toEqual(['learner 1', 'voter 0']);

    // Simulates another volume at the same mount point.
    writeFileSync(idFile, 'another');
    await startWorker(machine(0));
    await guest.call('status');
    await host.call('leave');
    expect(await roles(other)).toEqual(['voter 1']);
  });

  test('a process can share its data directory with a process of the last release that runs the node, and take the node over from it', {
    tags: 'full',
  }, async () => {
    const release = new Release();
    onTestFinished(() => release.remove());
    const old = release.urlOf('lockd/dist/esm/index.js');
    const [other, host, leaver, stayer] = (await workersOfVoter(3, old)) as [EmbeddedClient, Worker, Worker, Worker];
    await leaver.call('leave');
    await leaver.call('close', '1m');
    expect(await roles(other)).toEqual(['learner 1', 'voter 0']);
    host.child.kill('SIGKILL');
    await until('the takeover', () => isHost(stayer));
    const oldGuest = await startWorker(machine(0), '', old);
    expect(await oldGuest.call('cycle', 'name')).toBeGreaterThan(0);
    await stayer.call('close', '1m');
    await until('the takeover by the last release', () => isHost(oldGuest));
    expect(await oldGuest.call('cycle', 'name')).toBeGreaterThan(0);
    await oldGuest.call('close', '1m');
    expect(await roles(other)).toEqual(['voter 1']);
  });
});

describe('the warning about an exit without leave()', { timeout: 240_000 }, () => {
  test('only the last process of a voter prints the warning about exiting without leave()', async () => {
    const [, host, guest, last] = (await workersOfVoter(3)) as [EmbeddedClient, Worker, Worker, Worker];
    expect(await guest.end('exit')).not.toContain(WARNING);
    expect(await host.end('exit')).not.toContain(WARNING);
    await until('the takeover', () => isHost(last));
    await last.call('settled');
    expect(await last.end('exit')).toContain(WARNING);
  });

  test('the warning about exiting without leave() is printed if a voter exits during close(), but not after leave() or by a learner', async () => {
    const first = await startWorker(machine(0));
    await first.call('init');
    const learner = await startWorker(machine(1));
    await learner.call('settled');
    expect(await learner.end('exit')).not.toContain(WARNING);
    expect(await first.end('closeAndExit')).toContain(WARNING);
    const second = await startWorker(machine(0));
    await second.call('leave', '100ms');
    expect(await second.end('exit')).not.toContain(WARNING);
  });
});
