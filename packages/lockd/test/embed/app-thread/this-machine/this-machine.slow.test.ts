import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LockdProcess, lockd, neighbouringPorts, until } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { parseOptions } from '../../../../src/embed/app-thread/options.ts';
import { refusePlatform, replicaWarnings } from '../../../../src/embed/app-thread/this-machine/local-checks.ts';
import type { EmbeddedClient, EmbedOptions, InstanceStatus } from '../../../../src/index.ts';
import { diskSnapshotOf } from '../../../support/disk-snapshot.ts';
import { builtPackage, PACKAGE } from '../../../support/embedded.ts';
import { including } from '../../helpers.ts';

const cleanups: (() => unknown)[] = [];
let options: EmbedOptions & { readonly dataDir: string; readonly port: number };
let warnings: string[];

beforeEach(async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockd-embed-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
  options = { peers: 'this-machine', dataDir: join(directory, 'data'), port: await neighbouringPorts(101) };
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function embed(more: Partial<EmbedOptions> = {}): Promise<EmbeddedClient> {
  const client = await (await builtPackage()).embed({ ...options, releaseTimeout: 500, ...more });
  cleanups.push(() => client.close());
  return client;
}

interface Worker {
  readonly child: ChildProcess;
  call<Result>(command: string, argument?: string): Promise<Result>;
}

async function startWorker(): Promise<Worker> {
  const program = fileURLToPath(new URL('../../worker.mjs', import.meta.url));
  const child = fork(program, [PACKAGE, JSON.stringify(options)], { execArgv: ['--no-warnings'] });
  cleanups.push(() => child.kill('SIGKILL'));
  await once(child, 'message');
  return {
    child,
    async call(command, argument) {
      child.send([command, argument]);
      return (await once(child, 'message'))[0].result;
    },
  };
}

async function hostsAmong(workers: readonly Worker[]): Promise<Worker[]> {
  const statuses = await Promise.all(workers.map((worker) => worker.call<InstanceStatus>('status')));
  return workers.filter((_, position) => statuses[position]?.isHost);
}

describe("embed({ peers: 'this-machine' })", { timeout: 240_000 }, () => {
  test("with peers: 'this-machine', schedule() repeats an interrupted run after a restart of the only process", async () => {
    const ticks: Date[] = [];
    const first = await embed();
    first.schedule(
      'report',
      '* * * * * *',
      ({ scheduledAt, signal }) => ticks.push(scheduledAt) && once(signal, 'abort'),
    );
    await until('a tick', () => ticks.length === 1);
    await first.close();
    (await embed()).schedule('report', '* * * * * *', ({ scheduledAt }) => ticks.push(scheduledAt));
    await until('two more runs', () => ticks.length > 2);
    expect(ticks.slice(0, 3).map((tick) => tick.getTime() === ticks[0]?.getTime())).toEqual([true, true, false]);
  });

  test('after the rollback of a disk snapshot, a running process refuses the node, and a new one gets higher fencing tokens', async () => {
    await (await embed()).close();
    const rollBack = diskSnapshotOf(options.dataDir);
    const host = await embed();
    const worker = await startWorker();
    expect(await worker.call('once', 'payout')).toBe(true);
    const token = await worker.call<number>('cycle', 'seat');
    worker.child.kill('SIGSTOP');
    await host.close();
    rollBack();
    worker.child.kill('SIGCONT');
    expect(await worker.call('onceOrError', 'payout')).toContain('A data directory was restored or copied');
    expect(await (await embed()).withLock('seat', (lock) => lock.token)).toBeGreaterThan(token);
  });

  test("with peers: 'this-machine', one process runs the node, and the others keep their locks when it exits or is killed", async () => {
    let workers = await Promise.all(Array.from({ length: 3 }, startWorker));
    const tokens = await Promise.all(workers.map((worker, index) => worker.call<number>('acquire', `lock ${index}`)));
    const names = new Map(workers.map((worker, index) => [worker, `lock ${index}`]));
    const hosts = await hostsAmong(workers);
    expect(await Promise.all(workers.map((worker) => worker.call('hasLevelDb')))).toEqual(
      workers.map((worker) => hosts.includes(worker)),
    );
    for (const end of ['close', 'kill']) {
      const [host, ...others] = (await hostsAmong(workers)) as [Worker, ...Worker[]];
      expect(others).toEqual([]);
      const exited = once(host.child, 'exit');
      if (end === 'close') await host.call('close');
      else host.child.kill('SIGKILL');
      await exited;
      workers = workers.filter((worker) => worker !== host);
      for (const worker of workers) {
        const token = await worker.call<number>('acquire', `${names.get(worker)} after ${end}`);
        expect(token).toBeGreaterThan(Math.max(...tokens));
        tokens.push(token);
        expect(await worker.call('isHeld', names.get(worker))).toBe(true);
        expect(await worker.call('isFree', names.get(worker))).toBe(false);
        expect(await worker.call('isFree', names.get(host))).toBe(end === 'close');
      }
    }
  });

  test('the first calls after embed() in a new directory can already use features of the latest cluster version', async () => {
    const client = await embed();
    const job = client.cronJob('job', { key: 'today', skipIfRunning: true }, () => 'ran');
    const results = await Promise.all([job, client.keyed.acquire('name', { lease: '1m' })]);
    expect(results).toMatchObject([{ value: 'ran' }, { name: 'name' }]);
  });

  test("'this-machine' clients with one data directory share a node, which has no peer port and stops when the last client closes", async () => {
    const [first, second] = await Promise.all([embed(), embed({ dataDir: `${options.dataDir}/../data` })]);
    expect(await first.cluster.settled()).toBe('ready');
    const status = await second.cluster.status();
    expect(status).toMatchObject({ state: 'ready', reason: null, isHost: true, node: { clusterId: status.clusterId } });
    await expect(fetch(`http://127.0.0.1:${options.port + 100}/`)).rejects.toThrow('fetch failed');
    expect(statSync(join(options.dataDir, 'token')).mode & 0o777).toBe(0o600);
    await expect(embed({ port: options.port + 1 })).rejects.toThrow('already uses');
    const watch = first.watch('job');
    await watch.next();
    const changed = watch.next();
    await first.once('job', { key: 'k', keep: '1d' }, () => {});
    expect((await changed).value).toMatchObject({ name: 'job' });
    await Promise.all([first.close(), first.close()]);
    await expect(first.cluster.settled()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
    expect((await second.status()).term).toBe(status.node?.term);

    // As in a hot reload, create a new client without waiting for the old one to close.
    void second.close();
    const third = await embed();
    expect(await third.once('job', { key: 'k', keep: '1d' }, () => {})).toEqual({ ran: false });
    await third.close();
    await second.close();
    await expect(fetch(`http://127.0.0.1:${options.port}/livez`)).rejects.toThrow('fetch failed');
  });

  test('with --peers this-machine, the CLI reads the auth token from the data directory, and clients without it are refused', async () => {
    await (await embed()).acquire('invoice');
    const local = ['--peers', 'this-machine', '--port', String(options.port), '--data-dir'];
    expect(await lockd('ls', ...local, options.dataDir)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('invoice'),
    });
    expect((await lockd('ls', ...local, `${options.dataDir}2`)).stderr).toContain('cannot read the auth token');
    expect((await lockd('ls', '--endpoints', `127.0.0.1:${options.port}`)).stderr).toContain('LOCKD_UNAUTHORIZED');
  });

  test("with peers: 'this-machine', leave() has no effect, validates its options, and may be called after close()", async () => {
    const client = await embed();
    await client.cluster.leave({ handover: '1h' });
    expect(await client.tryLock('name')).toBeDefined();
    for (const invalid of ['5s', 5000, { handover: 'soon' }])
      await expect(client.cluster.leave(invalid as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await client.close();
    await client.cluster.leave('SIGTERM' as never);
  });

  test('close() of an embedded client is idempotent, and cluster.status() then reports that the client is closed', async () => {
    const client = await embed();
    await Promise.all([client.close(), client.close()]);
    expect(await client.cluster.status()).toMatchObject({ reason: 'the client is closed', isHost: false });
  });

  test('close() inside a withLock() callback keeps the embedded node running until the lock is released', async () => {
    const client = await embed({ releaseTimeout: '10s' });
    await client.withLock('name', () => client.close());
    await client.close();
    expect(await (await embed()).tryLock('name')).toBeDefined();
  });

  test('unref() still lets the process exit after it has taken the embedded node over from another process', async () => {
    const host = await embed();
    const worker = await startWorker();
    await worker.call('unref');
    await host.close();
    await worker.call('cycle', 'name');
    worker.child.disconnect();
    expect(await until('the process to exit', () => worker.child.exitCode ?? undefined)).toBe(0);
  });

  test('embed() rejects if its port is used by another program, or by an application with another data directory', async () => {
    const server = createServer((_request, response) => response.end()).listen(options.port, '127.0.0.1');
    await once(server, 'listening');
    const inUse = { code: 'listen', message: expect.stringContaining('Choose another `port`') };
    await expect(embed()).rejects.toMatchObject(inUse);
    await new Promise((resolve) => server.close(resolve));
    await embed();
    await expect(embed({ dataDir: `${options.dataDir}2` })).rejects.toMatchObject(inUse);
  });

  test('embed() rejects if the data directory cannot be created, or a session option is invalid', async () => {
    writeFileSync(`${options.dataDir}.file`, '');
    await expect(embed({ dataDir: `${options.dataDir}.file/a` })).rejects.toMatchObject({ code: 'data-directory' });
    await expect(embed({ sessionTtl: 1 })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await expect(fetch(`http://127.0.0.1:${options.port}/livez`)).rejects.toThrow('fetch failed');
  });

  test('a process that died while it was starting the embedded node does not keep other processes from starting it', async () => {
    const worker = await startWorker();
    worker.child.kill('SIGKILL');
    await once(worker.child, 'exit');
    symlinkSync(String(worker.child.pid), join(options.dataDir, 'starting'));
    expect(await (await embed()).cluster.settled()).toBe('ready');
  });

  test("with peers: 'this-machine', a frozen process keeps the node, and a deleted data directory is reported instead of recreated", async () => {
    const host = await startWorker();
    const client = await embed();
    await client.cluster.settled();
    host.child.kill('SIGSTOP');
    const frozen = { state: 'pending', isHost: false, reason: expect.stringContaining('is frozen') };
    await until('the host to freeze', async () => (await client.cluster.status()).state !== 'ready');
    expect(await client.cluster.status()).toMatchObject(frozen);
    // embed() in another process still resolves, and reports the frozen host too.
    expect(await (await startWorker()).call('status')).toMatchObject(frozen);
    rmSync(options.dataDir, { recursive: true });
    host.child.kill('SIGKILL');
    await until('the reason', async () => (await client.cluster.status()).reason?.includes('was deleted'));
    await expect(client.acquire('name', { wait: 200 })).rejects.toMatchObject({
      retryable: true,
      message: expect.stringContaining('restart all processes'),
    });
  });

  test("with peers: 'this-machine', cluster.status() reports a damaged data directory, with advice that needs no other node", async () => {
    const client = await embed();
    await client.withLock('name', () => {});
    rmSync(join(options.dataDir, 'raft'), { recursive: true });
    const reason = await until('the damage', async () => (await client.cluster.status()).reason ?? undefined);
    expect(reason).toMatch(/was removed or replaced.*Stop all processes of the application/);
  });

  test('a missing or wrong cluster-id file is restored from the log, with or without a running node', async () => {
    const file = join(options.dataDir, 'cluster-id');
    const host = await startWorker();
    await host.call('isFree', 'name');
    const content = readFileSync(file, 'utf8');
    const job = vi.fn<() => void>();
    for (const damage of [() => rmSync(file), () => {}, () => writeFileSync(file, 'other\n')]) {
      damage();
      const client = await embed();
      await client.once('job', { key: 'a', keep: '1d' }, job);
      expect(readFileSync(file, 'utf8')).toBe(content);
      // A process that is running takes over without the file.
      rmSync(file);
      host.child.kill('SIGKILL');
      await until('a takeover', async () => (await client.cluster.status()).isHost);
      await client.close();
    }
    expect(job).toHaveBeenCalledOnce();
    expect(warnings.filter((warning) => warning.includes('cluster-id was missing or wrong'))).toHaveLength(3);
  });

  test.each([
    ['token', 'auth token'],
    ['cluster-id', 'cluster ID'],
  ])(
    'if the file %s is lost while the host is frozen, the reason advises a restart, which helps',
    async (file, name) => {
      const host = await startWorker();
      await host.call('isFree', 'name');
      host.child.kill('SIGSTOP');
      rmSync(join(options.dataDir, file));
      const client = await embed();
      host.child.kill('SIGCONT');
      const reason = new RegExp(`has another ${name}.*restart all processes`);
      await until('the reason', async () => reason.test((await client.cluster.status()).reason ?? ''));
      await client.close();
      host.child.kill('SIGKILL');
      await once(host.child, 'exit');
      expect(await (await embed()).cluster.settled()).toBe('ready');
    },
  );

  test('if the directory is locked and nothing listens, the reason names another container, and stopping it helps', async () => {
    const host = await startWorker();
    // The host would restore a missing socket.
    writeFileSync(join(options.dataDir, 'dead'), '');
    renameSync(join(options.dataDir, 'dead'), join(options.dataDir, 'socket'));
    // Like the loopback of another container, another port hides the host.
    const client = await embed({ port: options.port + 1 });
    const { reason } = await client.cluster.status();
    expect(reason).toMatch(/runs in another container.*Stop it/);
    expect(reason).not.toContain('frozen');
    host.child.kill('SIGKILL');
    expect(await client.cluster.settled()).toBe('ready');
  });

  test('neither embed() nor the command sends the auth token to another listener on the port', async () => {
    await (await embed()).close();
    const frames: unknown[] = [];
    const server = new WebSocketServer({ host: '127.0.0.1', port: options.port });
    cleanups.push(() => server.close());
    server.on('connection', (socket) => socket.on('message', (frame) => frames.push(frame)));
    await once(server, 'listening');
    await expect(embed()).rejects.toMatchObject({ code: 'listen' });
    const flags = ['--peers', 'this-machine', '--port', `${options.port}`, '--data-dir', options.dataDir];
    for (const name of ['status', 'ls']) {
      const command = new LockdProcess([name, ...flags]);
      expect([await command.ended(), command.stdout + command.stderr]).toEqual([69, including('does not prove')]);
    }
    expect(frames).toEqual([]);
  });

  test('without a socket, guests and the command reach the host through its port', async () => {
    mkdirSync(join(options.dataDir, 'socket'), { recursive: true });
    await (await startWorker()).call('acquire', 'invoice');
    const guest = await embed();
    expect(await guest.tryLock('invoice')).toBeUndefined();
    expect(await guest.cluster.metrics()).toContain('# HELP lockd_');
    const flags = ['--peers', 'this-machine', '--port', `${options.port}`, '--data-dir', options.dataDir];
    const list = new LockdProcess(['ls', ...flags]);
    expect([await list.ended(), list.stdout]).toEqual([0, including('invoice')]);
  });

  test('embed() does not adopt the cluster of a standalone node on its port, whatever its name', async () => {
    const node = await (await builtPackage()).createNode({
      name: 'this-machine',
      dataDir: `${options.dataDir}2`,
      listenClient: { host: '127.0.0.1', port: options.port },
      listenPeer: { host: '127.0.0.1', port: options.port + 100 },
      initialCluster: new Map([['this-machine', `127.0.0.1:${options.port + 100}`]]),
    });
    cleanups.push(() => node.stop());
    await expect(embed()).rejects.toMatchObject({ code: 'listen' });
  });

  test("under Kubernetes, embed() with peers: 'this-machine' requires an explicit dataDir, and then still warns about replicas", async () => {
    vi.stubEnv('NODE_ENV', 'production');
    vi.stubEnv('KUBERNETES_SERVICE_HOST', 'set');
    await expect(embed({ dataDir: undefined })).rejects.toMatchObject({
      code: 'configuration',
      message: expect.stringContaining('KUBERNETES_SERVICE_HOST is set'),
    });
    await embed();
    expect(warnings).toEqual([expect.stringContaining('runs on Kubernetes')]);
  });

  test.each([
    [['DYNO'], 'run a standalone cluster, and call connect'],
    [['K_SERVICE'], 'run a standalone cluster, and call connect'],
    [['RENDER', 'KUBERNETES_SERVICE_HOST'], 'run a standalone cluster, and call connect'],
    [['ECS_CONTAINER_METADATA_URI_V4'], "use peers: 'dns:NAME'"],
    [['KUBERNETES_SERVICE_HOST'], "use peers: 'dns:NAME'"],
  ])('with %j set, the refusal and the warning advise replicas to %s', (variables, remedy) => {
    vi.stubEnv('NODE_ENV', 'production');
    for (const variable of variables) vi.stubEnv(variable, 'set');
    expect(() => refusePlatform(parseOptions({ peers: 'this-machine' }).settings)).toThrow(`For replicas, ${remedy}`);
    refusePlatform(parseOptions(options).settings);
    expect(replicaWarnings(parseOptions(options).settings, undefined).map(({ message }) => message)).toEqual([
      expect.stringContaining(`For replicas, ${remedy}`),
    ]);
  });
});

test('one prefixed name that is scheduled on two clients of a process causes one warning', async () => {
  const [first, second, prefixed] = [await embed(), await embed(), await embed({ prefix: 'a:' })];
  const schedule = (client: EmbeddedClient, name: string) =>
    client.schedule(name, '@yearly', { timeZone: 'UTC' }, () => {});
  const duplicates = (): string[] => warnings.filter((warning) => warning.includes('two clients'));
  await schedule(second, 'a:job').stop();
  for (const client of [first, prefixed]) schedule(client, 'a:job');
  expect(duplicates()).toEqual([]);
  schedule(prefixed, 'job');
  expect(duplicates()).toEqual([expect.stringContaining('"a:job"')]);
  schedule(second, 'a:job');
  expect(duplicates()).toHaveLength(1);
});
