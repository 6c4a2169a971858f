import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { connect } from '@lockd/client';
import { freePorts, lockd, until } from '@lockd/testkit';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodeConfiguration } from '../../src/config/settings.ts';
import { LockNode } from '../../src/node/lock-node.ts';
import { skipStalls } from '../support/stoppable-clock.ts';

beforeEach(skipStalls);

type Name = 'n1' | 'n2' | 'n3';

let directory: string;
let ports: Record<Name | 'unused', number>;
const running = new Set<LockNode>();
const at = (name: string): string => join(directory, name);
const listOf = (...names: Name[]): Map<string, string> =>
  new Map(names.map((name) => [name, `127.0.0.1:${ports[name]}`]));

async function start(name: Name, dataDir: string, settings: Partial<NodeConfiguration>): Promise<LockNode> {
  const node = await LockNode.start({
    ...{ name, dataDir: at(dataDir), initialCluster: new Map() },
    listenClient: { host: '127.0.0.1', port: 0 },
    listenPeer: { host: '127.0.0.1', port: ports[name] },
    ...settings,
  });
  running.add(node);
  return node;
}

async function stopAll(): Promise<void> {
  await Promise.all([...running].map((node) => node.stop()));
  running.clear();
}

function recover(name: Name, dataDir: string, members: Name[], ...more: string[]): ReturnType<typeof lockd> {
  const list = [...listOf(...members)].map((member) => member.join('=')).join();
  const target = ['--name', name, '--data-dir', at(dataDir), '--initial-cluster', list];
  return lockd('recover', at('backup'), ...target, '--successor', '--pause', '0', ...more);
}

/** Starts the old cluster, whose advertised client address is unreachable from here, as in a container. */
const startOld = (): Promise<LockNode> =>
  start('n1', 'old', {
    initialCluster: listOf('n1'),
    listenClient: { host: '127.0.0.1', port: clientPort },
    advertiseClient: `ws://127.0.0.1:${ports.unused}`,
  });
let clientPort: number;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lockd-split-'));
  const [n1, n2, n3, unused, client] = (await freePorts(5)) as [number, number, number, number, number];
  ports = { n1, n2, n3, unused };
  clientPort = client;
  const old = await startOld();
  await until('it serves', () => old.isServing || undefined);
  const { code, stderr } = await lockd('backup', at('backup'), '--endpoints', `127.0.0.1:${clientPort}`);
  if (code !== 0) throw new Error(stderr);
  await stopAll();
});
afterEach(stopAll);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test('lockd recover --successor reports that old clients switch, and names no version', {
  tags: 'thorough',
}, async () => {
  const { stdout } = await recover('n2', 'successor', ['n2']);
  expect(stdout).toMatch(/^Clients of the old cluster switch to the new one automatically\.$/m);
});

describe('split-brain protection (built package)', () => {
  test('lockd recover refuses to run if an old node responds at a peer address from the backup, or at an address in --endpoints', {
    tags: 'thorough',
  }, async () => {
    await startOld();
    const stderr = expect.stringContaining(`n1 at 127.0.0.1:${ports.n1} responds`) as string;
    expect(await recover('n2', 'refused', ['n2'])).toMatchObject({ code: 1, stderr });
    await stopAll();
    const moved = await start('n3', 'elsewhere', { initialCluster: listOf('n3') });
    await until('it serves', () => moved.isServing || undefined);
    expect(await recover('n2', 'refused', ['n2'], '--endpoints', moved.clientUrl)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`n3 at ${moved.clientUrl} responds`),
    });
    expect(existsSync(at('refused'))).toBe(false);
  });

  test.each([
    ['refuses to run if a port accepts TLS', () => createTlsServer(), 1],
    ['ignores a proxy without a node behind it', () => createServer((socket) => socket.destroy()), 0],
  ])(
    'lockd recover checks whether nodes of the old cluster are still running, to prevent a split brain (case: it %s)',
    { tags: 'thorough' },
    async (_, serverOf, code) => {
      const server = serverOf();
      await new Promise<void>((resolve) => server.listen(ports.n3, '127.0.0.1', resolve));
      const asPeer = await recover('n2', `peer-${code}`, ['n2', 'n3']);
      const asEndpoint = await recover('n2', `endpoint-${code}`, ['n2'], '--endpoints', `127.0.0.1:${ports.n3}`);
      await new Promise((resolve) => server.close(resolve));
      const stderr = code === 0 ? '' : (expect.stringContaining(`127.0.0.1:${ports.n3} responds`) as string);
      expect([asPeer, asEndpoint]).toMatchObject([
        { code, stderr },
        { code, stderr },
      ]);
    },
  );

  test('a restored only voter advises lockd recover from its learner, which keeps the completed jobs', async () => {
    const startVoter = (dataDir: string): Promise<LockNode> => start('n1', dataDir, { initialCluster: listOf('n1') });
    let runs = 0;
    const runJob = async ({ clientUrl }: LockNode): Promise<void> => {
      const client = await connect({ endpoints: [clientUrl] });
      await client.once('job', { key: 'a', keep: '1d' }, () => runs++);
      await client.close({ force: true });
    };
    const first = await startVoter('voter');
    await lockd('member', 'add', 'n2', '--peer', `127.0.0.1:${ports.n2}`, '--endpoints', first.clientUrl);
    await first.stop();
    cpSync(at('voter'), at('restored'), { recursive: true });
    const learner = await start('n2', 'learner', { join: listOf('n1') });
    const voter = await startVoter('voter');
    await runJob(voter);
    await until('the learner has caught up', () => learner.status().commitIndex === voter.status().commitIndex);
    await voter.stop();
    const restored = await startVoter('restored');
    await until('the advice', () => /n2 has committed.*lockd recover/.test(restored.status().reason ?? ''));
    await stopAll();
    const target = ['--name', 'n1', '--data-dir', at('anew'), '--initial-cluster', `n1=127.0.0.1:${ports.n1}`];
    expect(await lockd('recover', at('learner'), ...target, '--pause', '0')).toMatchObject({ code: 0 });
    // A recovered directory that is moved into place passes both checks.
    cpSync(at('anew'), at('in-place'), { recursive: true });
    await runJob(await startVoter('in-place'));
    expect(runs).toBe(1);
  });

  test('if lockd recover is run on two machines of one cluster, one node serves and the other is quarantined', {
    tags: 'thorough',
  }, async () => {
    const members: Name[] = ['n1', 'n2', 'n3'];
    const initialCluster = listOf(...members);
    const empty = await start('n3', 'empty', { initialCluster });
    for (const name of ['n1', 'n2'] as const)
      expect(await recover(name, `recovered-${name}`, members, '--endpoints', empty.clientUrl)).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('on this machine only'),
      });
    const first = await start('n2', 'recovered-n2', { initialCluster });
    await until('it serves although n1 is down', () => first.isServing || undefined);
    const second = await start('n1', 'recovered-n1', { initialCluster });
    await until('it is quarantined', () => second.status().role === 'quarantined' || undefined);

    const ready = await fetch(`${second.clientUrl.replace('ws:', 'http:')}/readyz`);
    expect([ready.status, await ready.text()]).toEqual([
      503,
      expect.stringMatching(/^quarantined: .*member promote n1/),
    ]);
    const endpoints = [second.clientUrl, first.clientUrl];
    const status = await lockd('status', '--endpoints', endpoints.join());
    expect(status).toMatchObject({ code: 0, stdout: expect.stringMatching(/n1 +quarantined .*on one machine only/) });
    const client = await connect({ endpoints });
    expect((await client.acquire('a')).held).toBe(true);
    await client.close({ force: true });
    await stopAll();
    expect((await lockd('verify', '--data-dir', at('recovered-n1'))).stdout).toContain('Quarantined');
  });

  test('member promote demands --join for the only initial member', { tags: 'thorough' }, async () => {
    const founder = await start('n1', 'grown-n1', { initialCluster: listOf('n1') });
    const ask = (...args: string[]): ReturnType<typeof lockd> => lockd(...args, '--endpoints', founder.clientUrl);
    await ask('member', 'add', 'n2', '--peer', `127.0.0.1:${ports.n2}`);
    await start('n2', 'grown-n2', { join: listOf('n1') });
    const { code, stderr } = await ask('member', 'promote', 'n2', '--wait');
    expect([code, stderr.includes('Restart n1 with --join')]).toEqual([1, true]);
  });
});
