import { once } from 'node:events';
import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { LockdProcess, neighbouringPorts, until } from '@lockd/testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { ControlConnection } from '../../src/embed/discovery/control-connection.ts';
import { chooseAddress, realResolver } from '../../src/embed/discovery/locate.ts';
import { SUBPROTOCOL_CONTROL } from '../../src/embed/discovery/protocol.ts';
import type { EmbeddedClient, EmbedOptions, InstanceStatus } from '../../src/index.ts';
import { realClock } from '../../src/support/clock.ts';
import { startDnsServer } from '../support/dns-server.ts';
import { startWorker } from '../support/embed-worker.ts';
import { builtPackage } from '../support/embedded.ts';

const secret = 's'.repeat(32);
const cleanups: (() => unknown)[] = [];
let directory: string;
let port: number;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-cluster-'));
  cleanups.push(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  port = await neighbouringPorts(102);
  vi.spyOn(process, 'emitWarning').mockReturnValue();
});

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

/** Embeds the first or the second of two instances on 127.0.0.1 in this process. */
async function embed(offset: number, more: Partial<EmbedOptions> = {}): Promise<EmbeddedClient> {
  const peers = `127.0.0.1:${port},127.0.0.1:${port + 1}`;
  const options = { peers, secret, port: port + offset, dataDir: join(directory, String(offset)), releaseTimeout: 200 };
  const client = await (await builtPackage()).embed({ ...options, ...more });
  cleanups.push(() => client.close({ handover: 0 }));
  return client;
}

async function lockd(args: readonly string[]) {
  const run = new LockdProcess(args, { LOCKD_SECRET: secret });
  return { code: await run.ended(), output: run.stdout + run.stderr };
}

const reasonOf = (client: EmbeddedClient, pattern: RegExp): Promise<InstanceStatus> =>
  until(`the reason ${pattern}`, async () => {
    const status = await client.cluster.status();
    return pattern.test(status.reason ?? '') ? status : undefined;
  });

describe('two instances', { timeout: 240_000 }, () => {
  test('embedded instances report the lockd init command before the first start, and recover from a lost quorum without a restart', async () => {
    const first = await embed(0, { sessionTtl: '8s' });
    await reasonOf(first, /no cluster exists/);
    const command = `lockd init --peers 127.0.0.1:${port},127.0.0.1:${port + 1}`;
    await expect(first.acquire('name', { wait: 100 })).rejects.toMatchObject({
      cause: { code: 'LOCKD_NO_QUORUM' },
      retryable: true,
      message: expect.stringContaining(command),
    });
    await expect(first.cluster.init()).rejects.toMatchObject({ name: 'InitError', code: 'unreachable' });
    await expect(first.cluster.init({ replace: 'x' } as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    const { clusterId } = await first.cluster.init({ force: true });
    const second = await embed(1, { sessionTtl: '8s' });
    expect(await second.cluster.settled()).toBe('ready');
    expect((await second.cluster.status()).warnings).toEqual([expect.stringContaining('only one voter')]);
    const job = vi.fn<() => void>();
    await second.once('job', { key: 'today', keep: '1d' }, job);
    const { token } = await second.acquire('name');
    await expect(second.cluster.init({ replaces: clusterId })).rejects.toMatchObject({ code: 'has-leader' });

    await first.close({ handover: 0 });
    const replace = [...command.split(' ').slice(1), '--replaces', clusterId];
    await reasonOf(second, /reaches no leader/);
    const status = await lockd(['status', ...replace.slice(1, 3)]);
    expect(status.output).toContain(`no leader of cluster ${clusterId}`);
    expect(status.output).not.toMatch(/lockd recover|lockd member/);
    expect(await lockd([...replace, '--force', '--pause', '10s'])).toMatchObject({ code: 0 });
    await until('a new session', async () => (await second.cluster.status()).state === 'ready');
    expect((await second.acquire('name')).token).toBeGreaterThan(token);
    await second.once('job', { key: 'today', keep: '1d' }, job);
    expect(job).toHaveBeenCalledOnce();

    // The old voter returns with its disk. It must join the new cluster instead of leading its old one.
    const returned = await embed(0);
    expect(await returned.cluster.settled()).toBe('ready');
    expect((await returned.inspect('name')).holders).toHaveLength(1);
  });

  test.each([0, 1])(
    'settled() right after cluster.init() waits for the new cluster, whichever instance has created it (caller: %i)',
    async (caller) => {
      const clients = await Promise.all([embed(0), embed(1)]);
      for (const { cluster } of clients) expect(await cluster.settled()).toBe('uninitialized');
      const { cluster } = clients[caller] as EmbeddedClient;
      await cluster.init();
      expect(await cluster.settled()).toBe('ready');
    },
  );

  test('an embedded instance refuses cluster management requests from a connection without a client certificate', async () => {
    await embed(0);
    const dial = (client: string) => new WebSocket(client, SUBPROTOCOL_CONTROL, { rejectUnauthorized: false });
    const connection = new ControlConnection(`wss://127.0.0.1:${port}`, { clock: realClock, dial });
    await expect(connection.request('reserve', {})).rejects.toThrow('requires its shared secret');
  });

  test('an embedded instance stays pending, and names the secret as the cause, if its peer has a different secret', async () => {
    const [, other] = await Promise.all([embed(0), embed(1, { secret: 't'.repeat(32) })]);
    expect(await reasonOf(other, /secret/)).toMatchObject({ state: 'pending' });
  });

  test.each([[['t']], [['t', 's']]])(
    'an embedded instance that restarts with the wrong secrets %j reports that, and does not advise lockd init --replaces',
    async (letters) => {
      await embed(0);
      const remembered = { id: 'x', family: 'x', firstIndex: 1, replaces: null };
      mkdirSync(join(directory, '1'));
      writeFileSync(join(directory, '1', 'cluster.json'), JSON.stringify(remembered));
      const restarted = await embed(1, { secret: letters.map((letter) => letter.repeat(32)) });
      expect((await reasonOf(restarted, /secret/)).reason).not.toContain('--replaces');
    },
  );

  test("embed() rejects if its port belongs to a running instance and its data directory is only a copy of that instance's", async () => {
    await embed(0);
    const dataDir = join(directory, 'copy');
    cpSync(join(directory, '0', 'directory-id'), join(dataDir, 'directory-id'));
    await expect(embed(0, { dataDir })).rejects.toMatchObject({ code: 'listen' });
  });

  test('one of the processes that share a data directory runs the embedded instance, and another takes over when it is killed', async () => {
    const host = await startWorker({ peers: `127.0.0.1:${port}`, secret, port, dataDir: join(directory, '0') });
    const guest = await embed(0, { peers: `127.0.0.1:${port}` });
    await guest.cluster.init();
    const lock = await guest.acquire('name');
    expect(await guest.cluster.status()).toMatchObject({ isHost: false });
    await expect(embed(0, { dataDir: join(directory, 'other') })).rejects.toMatchObject({ code: 'listen' });
    host.child.kill('SIGKILL');
    expect((await guest.inspect('name')).holders).toMatchObject([{ token: lock.token }]);
    expect(await guest.cluster.status()).toMatchObject({ isHost: true });
  });
});

test('a second close() with a shorter handover timeout ends the wait of the first close()', async () => {
  const client = await embed(0, { peers: `127.0.0.1:${port}` });
  await client.cluster.init();
  await client.cluster.settled();
  await Promise.all([client.close({ handover: '1h' }), client.close({ handover: 0 })]);
  expect(await client.cluster.status()).toMatchObject({ isHost: false });
});

test('cluster.init() and all local processes work even if the machine cannot reach its own advertised address', async () => {
  // Nothing listens on the published port, as behind a NAT without hairpinning.
  const options = { peers: '127.0.0.1', host: '127.0.0.1', advertise: `127.0.0.1:${port + 1}` };
  const host = await embed(0, options);
  const guest = await startWorker({ ...options, secret, port, dataDir: join(directory, '0') });
  await host.cluster.init();
  expect(await guest.call('settled')).toBe('ready');
  expect(await guest.call('cycle', 'name')).toBeGreaterThan(0);
  expect((await host.status()).members).toMatchObject([{ client: `wss://${options.advertise}` }]);
  guest.child.kill('SIGKILL');
});

test('an embedded instance exports its state as metrics, both before and after it becomes a cluster member', async () => {
  const metrics = async (): Promise<string[]> => {
    const [response] = await once(get(`https://127.0.0.1:${port}/metrics`, { rejectUnauthorized: false }), 'response');
    return (await text(response)).split('\n').filter((line) => /^lockd_(instance|build_info).* [1-9]/.test(line));
  };
  // A static peer list cannot be stale, so `settled()` resolves promptly although the list omits this instance.
  const client = await embed(0, { peers: `127.0.0.1:${port + 1}`, host: '127.0.0.1' });
  expect(await client.cluster.settled()).toBe('uninitialized');
  expect(await metrics()).toEqual([
    'lockd_instance_state{state="uninitialized"} 1',
    'lockd_instance_role{role="client"} 1',
  ]);
  expect(await lockd(['init', '--peers', `127.0.0.1:${port}`])).toMatchObject({ code: 0 });
  await until('readiness', async () => (await client.cluster.status()).state === 'ready');
  expect(await metrics()).toEqual([
    'lockd_instance_state{state="ready"} 1',
    'lockd_instance_has_leader 1',
    'lockd_instance_role{role="voter"} 1',
    'lockd_instance_warnings 1',
    `lockd_instance_cluster_info{cluster_id="${(await client.cluster.status()).clusterId}"} 1`,
    expect.stringContaining('lockd_build_info'),
  ]);
});

describe('local faults', () => {
  test('embed() resolves if discovery fails, and status() reports the failure', async () => {
    const client = await embed(0, { peers: () => Promise.reject(new Error('the registry is down')) });
    expect(await reasonOf(client, /the registry is down/)).toMatchObject({ state: 'pending' });
    await expect(client.close({ handover: 'soon' as never })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  });

  test('embed() rejects if another program listens on the peer port', async () => {
    const server = createServer().listen(port + 100, '127.0.0.1');
    cleanups.push(() => server.close());
    const message = expect.stringContaining('`port` plus 100');
    await expect(embed(0)).rejects.toMatchObject({ name: 'NodeStartError', code: 'listen', message });
  });

  test.each(['this-machine', '127.0.0.1'])(
    'embed() with the `peers` value %s rejects if the data directory is read-only',
    async (peers) => {
      await builtPackage();
      chmodSync(directory, 0o555);
      if (process.geteuid?.() === 0) {
        process.seteuid?.(65_534);
        cleanups.push(() => process.seteuid?.(0));
      }
      const message = expect.stringContaining('set `dataDir` to a writable directory');
      await expect(embed(0, { peers, dataDir: directory })).rejects.toMatchObject({ code: 'data-directory', message });
    },
  );

  test.each(['dns:shop.test', 'shop.test'])(
    'if the `peers` address %s of embed() does not resolve, status() and errors report ENOTFOUND',
    async (peers) => {
      const dns = await startDnsServer();
      cleanups.push(() => dns.close());
      const client = await embed(0, { peers });
      await reasonOf(client, /ENOTFOUND/);
      const message = expect.stringContaining('ENOTFOUND shop.test');
      await expect(client.acquire('name', { wait: 50 })).rejects.toMatchObject({ message });
    },
  );

  test('embed() with background: false rejects if it gets no session before the connect timeout', async () => {
    const embedding = embed(0, { peers: () => [], background: false, connectTimeout: '4s' });
    await expect(embedding).rejects.toThrow('discovery returned no address');
  });

  test('the connect timeout error of embed() includes the address of the local instance', async () => {
    const embedding = embed(0, { background: false, connectTimeout: 100 });
    await expect(embedding).rejects.toThrow(`no session within 100 ms at wss://127.0.0.1:${port}:`);
  });

  test('an embedded instance takes as its own address the local one among its peers, or else the source address of the route to them', async () => {
    const at = (host: string, offset = 0) => ({ host, port: port + offset });
    const hostAmong = async (peers: ReturnType<typeof at>[]) =>
      (await chooseAddress(peers, port, realResolver, 'parallel')).host;
    expect(await hostAmong([at('127.0.0.2', 1), at('127.0.0.3')])).toBe('127.0.0.3');
    expect(await hostAmong([at('127.0.0.1', 1)])).toBe('127.0.0.1');
    await expect(hostAmong([at('127.0.0.2'), at('127.0.0.3')])).rejects.toThrow('set `host`');
  });
});
