import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get, type RequestOptions } from 'node:https';
import { connect as connectTls } from 'node:tls';
import { type ConnectOptions, connect, type LockClient } from '@lockd/client';
import { secretTls } from '@lockd/client/node';
import { until } from '@lockd/testkit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { accessOf } from '../../src/cli/client/access.ts';
import { givenEndpoints } from '../../src/cli/client/target.ts';
import { COMMANDS } from '../../src/cli/command-table.ts';
import { Settings } from '../../src/cli/common/settings.ts';
import { checkConfiguration, readConfiguration } from '../../src/config/settings.ts';
import { builtPackage, configurations } from '../support/embedded.ts';
import { TestNodes } from '../support/nodes.ts';

const [OLD, NEW] = ['o'.repeat(32), 'n'.repeat(32)];
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function start(...given: Parameters<typeof TestNodes.start>): Promise<TestNodes> {
  const nodes = await TestNodes.start(...given);
  cleanups.push(() => nodes.stop());
  return nodes;
}

async function open(options: ConnectOptions): Promise<LockClient> {
  const client = await connect(options);
  cleanups.push(() => client.close());
  return client;
}

async function statusCodeOf(url: string, options: RequestOptions): Promise<number | undefined> {
  const [response] = (await once(get(url, { ...options, agent: false }), 'response')) as [IncomingMessage];
  return response.resume().statusCode;
}

describe('a cluster with a secret', { timeout: 240_000 }, () => {
  test('a node with a shared secret admits only peers and clients that have it, except for health probes and metrics', {
    tags: 'thorough',
  }, async () => {
    const node = await (await start(1, { secret: OLD })).leader();
    const endpoints = [node.clientUrl];
    const own = secretTls([OLD]);
    const { cert, key } = secretTls([NEW]);
    const anonymous = { ca: own.ca, servername: own.servername };
    await open({ endpoints: [node.clientUrl.replace('wss://', '')], secret: ` ${OLD}\n` });
    await expect(connect({ endpoints, secret: NEW, connectTimeout: '4s' })).rejects.toThrow('another secret');
    await expect(connect({ endpoints, secret: [NEW, OLD] })).rejects.toMatchObject({ code: 'LOCKD_UNAUTHORIZED' });
    await expect(connect({ endpoints, tls: anonymous })).rejects.toThrow('requires its shared secret');

    const base = node.clientUrl.replace('wss:', 'https:');
    const paths = ['/livez', '/readyz', '/metrics?a', '/', '/livez/../'];
    const codes = await Promise.all(paths.map((path) => statusCodeOf(base, { ...anonymous, path })));
    expect(codes).toEqual([200, 200, 200, 403, 403]);
    expect(await statusCodeOf(base, own)).toBe(200);

    for (const tls of [anonymous, { ...anonymous, cert, key }])
      await expect(once(new WebSocket(`wss://${node.peerAddress}`, tls), 'open')).rejects.toThrow(/./);
    const peer = new WebSocket(`wss://${node.peerAddress}`, own);
    await once(peer, 'open');
    peer.terminate();
  });

  test('a peer secret closes the peer port, and leaves the client port to auth tokens', {
    tags: 'thorough',
  }, async () => {
    const nodes = await start(3, { peerSecret: OLD, clientToken: 'token' });
    const node = await nodes.follower();
    const client = await open({ endpoints: [node.clientUrl], credentials: 'token' });
    expect(await client.withLock('a', () => node.clientUrl)).toMatch(/^ws:/);
    expect((await fetch(`${node.clientUrl.replace('ws:', 'http:')}/metrics`)).status).toBe(200);
    const own = secretTls([OLD]);
    const { cert, key } = secretTls([NEW]);
    await expect(once(new WebSocket(`ws://${node.peerAddress}`), 'open')).rejects.toThrow(/./);
    await expect(once(new WebSocket(`wss://${node.peerAddress}`, { ...own, cert, key }), 'open')).rejects.toThrow(/./);
  });

  test.each([
    [{ clientToken: 'token' }, /lets every user of this machine act as a node/],
    [{ accessFile: 'access.json' }, /LOCKD_PEER_SECRET/],
    [{ clientTls: { cert: 'c', key: 'k', ca: 'a' } }, /--insecure-peer-listen/],
    [{ peerSecret: 'short' }, /--peer-secret has 5 characters/],
    [{ peerSecret: OLD, insecurePeerListen: true }, /remove that setting/],
    [{ peerSecret: OLD, peerTls: { cert: 'c', key: 'k', ca: 'a' } }, /only one of them/],
  ])('three nodes on loopback refuse %j', async (settings, message) => {
    const { members, remove } = await configurations(3, settings);
    remove();
    expect(() => checkConfiguration(members[0]!)).toThrow(message);
  });

  test('a node with a shared secret does not resume TLS sessions', async () => {
    const node = await (await start(1, { secret: OLD })).leader();
    const options = {
      ...secretTls([OLD]),
      secureOptions: 0,
      port: Number(new URL(node.clientUrl).port),
      host: '127.0.0.1',
    };
    const first = connectTls(options);
    const [session] = await once(first, 'session');
    const second = connectTls({ ...options, session });
    await once(second, 'secureConnect');
    expect(second.isSessionReused()).toBe(false);
    for (const socket of [first, second]) socket.destroy();
  });

  test('a cluster keeps granting locks while its shared secret is rotated in three rolling restarts', {
    tags: 'thorough',
  }, async () => {
    const nodes = await start(3, { secret: OLD });
    let token = 0;
    for (const secret of [`${OLD},${NEW}`, [NEW, OLD], NEW]) {
      for (const name of ['n1', 'n2', 'n3']) {
        await nodes.stopNode(name);
        const node = await nodes.startNode(name, { secret });
        await until(`${name} to reach both peers`, () => node.status().peers?.length === 2 && node.status().isReady);
        const client = await open({ endpoints: [node.clientUrl], secret });
        const next = await client.withLock('name', (lock) => lock.token);
        expect(next).toBeGreaterThan(token);
        token = next;
        await client.close();
      }
    }
    await nodes.stopNode('n1');
    const stale = await nodes.startNode('n1', { secret: OLD });
    await until('the reason', () => stale.status().reason?.includes('another secret'));
  });

  test("a client on localTransport() uses its node's shared secret to connect to the other nodes", async () => {
    const { members, remove } = await configurations(2, { secret: OLD });
    cleanups.push(remove);
    const { createNode } = await builtPackage();
    const nodes = await Promise.all(members.map((member) => createNode(member, { thread: 'caller' })));
    cleanups.push(() => Promise.all(nodes.map((node) => node.stop())));
    await open({ endpoints: [nodes[1]?.clientUrl ?? ''], transport: nodes[0]?.localTransport() });
  });

  test('connect() rejects `secret` together with ws:// endpoints or with `tls`', async () => {
    const endpoints = ['ws://127.0.0.1:1'];
    await expect(connect({ endpoints, secret: OLD })).rejects.toThrow('`secret` needs TLS');
    await expect(connect({ endpoints: ['127.0.0.1:1'], secret: OLD, tls: {} })).rejects.toThrow('not both');
  });
});

describe('LOCKD_SECRET', () => {
  test('connect() uses LOCKD_SECRET for wss:// endpoints, and ignores it for a cluster without TLS', async () => {
    const [plain, secured] = await Promise.all([start(1), start(1, { secret: OLD })]);
    const { clientUrl } = await plain.leader();
    vi.stubEnv('LOCKD_SECRET', OLD);
    for (const endpoints of [clientUrl, clientUrl.replace('ws://', ''), (await secured.leader()).clientUrl]) {
      vi.stubEnv('LOCKD_ENDPOINTS', endpoints);
      await open({});
    }
    await open({ endpoints: [clientUrl] });
  });

  const declared = COMMANDS.find(({ name }) => name === 'status')?.flags;
  test.each<[Record<string, string>, Record<string, string>, string, boolean]>([
    [{}, {}, 'ws://127.0.0.1:7101', false],
    [{ endpoints: 'a' }, {}, 'ws://a:7101', false],
    [{ endpoints: 'wss://a', credentials: 'token' }, {}, 'wss://a', false],
    [{ endpoints: 'wss://a' }, {}, 'wss://a', true],
    [{ endpoints: 'dns:a' }, {}, 'dns:a:7101', true],
    [{ endpoints: 'a', secret: NEW }, {}, 'wss://a:7101', true],
    [{}, { LOCKD_PEERS: 'a,b', LOCKD_PORT: 'tcp://10.0.0.1:1' }, 'wss://a:7101', true],
    [{}, { LOCKD_PEERS: 'a', LOCKD_ENDPOINTS: 'b' }, 'ws://b:7101', false],
    [{}, { LOCKD_PEERS: 'n1=a:7201', LOCKD_SECRET: '' }, 'ws://127.0.0.1:7101', false],
  ])(
    'with LOCKD_SECRET set, the CLI chooses its endpoints from its flags and environment (flags %j, variables %j, connects to %s)',
    (flags, variables, endpoint, hasSecret) => {
      const settings = new Settings(flags, { LOCKD_SECRET: OLD, ...variables }, undefined, declared);
      expect(givenEndpoints(settings)[0]).toBe(endpoint);
      expect(accessOf(settings).tls !== undefined).toBe(hasSecret);
    },
  );

  test('lockd start uses LOCKD_SECRET unless another authentication setting is given', () => {
    const addresses = { 'listen-client': '0.0.0.0:1', 'listen-peer': '0.0.0.0:2', 'initial-cluster': 'n1=a:2' };
    const secretWith = (flags: object, variable = OLD): unknown => {
      const given = { name: 'n1', 'data-dir': '.', ...addresses, ...flags };
      const configuration = readConfiguration(new Settings(given, { LOCKD_SECRET: variable }));
      checkConfiguration(configuration);
      return configuration.secret;
    };
    expect(secretWith({})).toBe(OLD);
    expect(secretWith({ 'client-token': 'token', 'peer-secret': NEW }, 'unrelated')).toBeUndefined();
    for (const open of ['insecure-listen', 'insecure-peer-listen'])
      for (const more of [{}, { 'client-token': 'token' }])
        expect(() => secretWith({ [open]: true, ...more })).toThrow(`closes both ports, and --${open} opens one`);
    expect(() => secretWith({ 'peer-secret': NEW })).toThrow('covers the peer port too');
    expect(() => secretWith({}, 'short')).toThrow('--secret has 5 characters');
    expect(() => secretWith({ secret: OLD, 'client-token': 'token' })).toThrow('--secret replaces auth tokens');
  });
});
