import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect } from '@lockd/client';
import { SUBPROTOCOL_JSON } from '@lockd/client/protocol';
import { freePorts, LockdProcess, lockd, until } from '@lockd/testkit';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { ClusterReader } from '../../../src/cli/client/cluster-reader.ts';
import { DASHBOARD_LIMITS, type DashboardOptions, serveDashboard } from '../../../src/cli/commands/dashboard-server.ts';
import { REQUESTS } from '../../../src/requests/request-table.ts';
import { type Clock, realClock } from '../../../src/support/clock.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { TestNodes } from '../../support/nodes.ts';
import { skipStalls } from '../../support/stoppable-clock.ts';

beforeEach(skipStalls);

const KEY = 'the-key';
const hello = (credentials: string | null): unknown[] => ['hello', { version: 1, client: 'lockd-page', credentials }];

/** Opens a WebSocket as the dashboard page does, and sends `messages` in one frame. */
async function openSocket(port: number, messages: unknown[][], headers: Record<string, string> = {}) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, SUBPROTOCOL_JSON, { headers });
  onTestFinished(() => socket.terminate());
  const replies: unknown[][] = [];
  socket.on('message', (data) => replies.push(...(JSON.parse((data as Buffer).toString()) as unknown[][])));
  const closed = new Promise<number>((resolve) => socket.on('close', resolve).on('error', () => {}));
  await once(socket, 'open');
  if (messages.length > 0) socket.send(JSON.stringify(messages));
  return { closed, replies, first: () => until('a reply', () => replies[0]) };
}

async function startNodes(...given: Parameters<typeof TestNodes.start>): Promise<TestNodes> {
  const cluster = await TestNodes.start(...given);
  onTestFinished(() => cluster.stop());
  return cluster;
}

describe('the server of lockd dashboard', () => {
  async function serve(clock: Clock = realClock) {
    const status = vi.fn<DashboardOptions['reader']['status']>().mockResolvedValue({ name: 'n1' } as never);
    const read = vi.fn<DashboardOptions['reader']['read']>(async (build) => build(99));
    const listener = await serveDashboard({ port: 0, key: KEY, reader: { status, read }, clock });
    onTestFinished(() => listener.close());
    return { port: listener.address.port, read, forwarded: () => status.mock.calls.length + read.mock.calls.length };
  }

  const READS = [
    ['inspect', 7, 'a'],
    ['list', 7, 'a', 10, null],
    ['sessions', 7, 10],
    ['top', 7, '', 'wait', 10],
    ['history', 7, 'a', null, null, 10],
  ];

  test.each(READS)(
    "lockd dashboard forwards a read request of the type %s to the cluster, and returns the result under the page's request ID",
    async (type, id, ...rest) => {
      const { port } = await serve();
      const { first } = await openSocket(port, [hello(` ${KEY}\n`), [type, id, ...rest]]);
      expect(await first()).toEqual(['result', id, [type, 99, ...rest]]);
    },
  );

  test('lockd dashboard forwards only read requests, even if the page has the correct key', async () => {
    const { port, forwarded } = await serve();
    const others = Object.keys(REQUESTS).filter((type) => type !== 'status' && !READS.some(([read]) => read === type));
    const wellFormed = [
      ['admin', 1, 'backup-open', {}],
      ['end-session', 1, 1, null],
      ['redis-get', 1, 'a'],
    ];
    for (const message of [...wellFormed, ...others.map((type) => [type, 1, 'a'])]) {
      const { closed, replies } = await openSocket(port, [hello(KEY), message, ['status', 2]]);
      await closed;
      const text = wellFormed.includes(message) ? expect.stringContaining('forwards only') : expect.any(String);
      expect(replies.map((reply) => reply.slice(3, 5))).toEqual([['LOCKD_PROTOCOL', text]]);
    }
    expect(forwarded()).toBe(0);
  });

  test.each([[[hello(null)]], [[hello('')]], [[hello(`${KEY}x`)]], [[hello('x'), hello(KEY)]], [[]]])(
    'lockd dashboard forwards no request unless the first message has the correct key (sent first: %j)',
    async (before) => {
      const { port, forwarded } = await serve();
      const { closed, replies } = await openSocket(port, [...before, ['status', 1]]);
      await closed;
      expect([replies.map(([type]) => type), forwarded()]).toEqual([['error'], 0]);
    },
  );

  test.each([
    { host: 'localhost:9000', origin: 'http://localhost:9000', isServed: true },
    { host: '[::1]:9000', origin: 'http://[::1]:9000', isServed: true },
    { host: '127.0.0.1', origin: 'http://127.0.0.1', isServed: true },
    { host: 'shop.example:9000', origin: 'http://shop.example:9000', isServed: false },
    { host: '127.0.0.1.shop.example', origin: 'http://127.0.0.1.shop.example', isServed: false },
    { host: '127.0.0.1:9000', origin: 'http://127.0.0.1:3000', isServed: false },
    { host: '127.0.0.1:9000', origin: 'https://shop.example', isServed: false },
    { host: '127.0.0.1:9000', origin: 'null', isServed: false },
  ])(
    'lockd dashboard serves only same-origin requests to a loopback host (Host $host, Origin $origin, served: $isServed)',
    async ({ isServed, ...headers }) => {
      const { port, forwarded } = await serve();
      const { first } = await openSocket(port, [hello(KEY), ['status', 1]], headers);
      expect([(await first())[0], forwarded()]).toEqual(isServed ? ['result', 1] : ['error', 0]);
      const [response] = (await once(get({ host: '127.0.0.1', port, headers }), 'response')) as [IncomingMessage];
      expect(response.resume().statusCode).toBe(isServed ? 200 : 403);
    },
  );

  test('lockd dashboard serves only its page over HTTP, which contains no key, sets no cookie and sends no referrer', async () => {
    const { port } = await serve();
    const response = await fetch(`http://127.0.0.1:${port}/`);
    expect(await response.text()).not.toContain(KEY);
    expect(Object.fromEntries(response.headers)).toMatchObject({
      'referrer-policy': 'no-referrer',
      'content-security-policy': expect.stringContaining("frame-ancestors 'none'"),
    });
    expect(response.headers.has('set-cookie')).toBe(false);
    for (const path of ['metrics', 'v1/lock?name=a'])
      expect((await fetch(`http://127.0.0.1:${port}/${path}`)).status).toBe(404);
  });

  test('lockd dashboard closes a WebSocket that sends a frame above the size limit', async () => {
    const { port, forwarded } = await serve();
    const { closed } = await openSocket(port, [hello(KEY), ['inspect', 1, 'a'.repeat(DASHBOARD_LIMITS.maxFrameBytes)]]);
    expect([await closed, forwarded()]).toEqual([1009, 0]);
  });

  test('lockd dashboard rejects a request with LOCKD_OVERLOADED if too many are pending on the connection', async () => {
    const { port, read, forwarded } = await serve();
    read.mockReturnValue(new Promise(() => {}));
    const { maxPendingRequests: max } = DASHBOARD_LIMITS;
    const requests = Array.from({ length: max + 1 }, (_, at) => ['inspect', at + 1, 'a']);
    const { first } = await openSocket(port, [hello(KEY), ...requests]);
    expect([(await first()).slice(2, 4), forwarded()]).toEqual([[max + 1, 'LOCKD_OVERLOADED'], max]);
  });

  test('lockd dashboard still serves the user when idle connections fill its limit, and closes them after a timeout', async () => {
    const clock = new FakeClock();
    const { port } = await serve(Object.assign(clock, { endOfTurn: setImmediate }));
    const { maxConnections, maxOverflow, helloTimeoutMs } = DASHBOARD_LIMITS;
    const closings: Promise<number>[] = [];
    while (closings.length < maxConnections + maxOverflow) closings.push((await openSocket(port, [])).closed);
    const { first } = await openSocket(port, [hello(KEY), ['status', 1]]);
    expect((await first())[0]).toBe('result');
    await closings[maxConnections];
    clock.advance(helloTimeoutMs);
    await Promise.all(closings);
  });
});

describe('ClusterReader', () => {
  function readerOf(endpoints: () => readonly string[] | Promise<never>, credentials?: () => string): ClusterReader {
    const access = () => ({ credentials: credentials?.(), tls: undefined });
    const reader = new ClusterReader({ endpoints: async () => endpoints(), access }, realClock);
    onTestFinished(() => reader.close());
    return reader;
  }

  test('lockd dashboard discovers all nodes from one endpoint, and follows the new leader when that endpoint and DNS fail', {
    tags: 'thorough',
  }, async () => {
    const cluster = await startNodes(3);
    const { name, clientUrl } = await cluster.leader();
    const endpoints = vi.fn<() => string[] | Promise<never>>(() => [clientUrl]);
    const reader = readerOf(endpoints);
    await until('all nodes', async () => (await reader.status()).others?.length === 2);
    expect(await reader.status()).toMatchObject({ name, others: [{ role: 'follower' }, { role: 'follower' }] });

    await cluster.stopNode(name);
    const successor = await cluster.leader();
    expect(await reader.read((id) => ['inspect', id, 'a'])).toMatchObject({ name: 'a' });
    endpoints.mockImplementation(() => {
      throw new Error('no such host');
    });
    expect(await reader.status()).toMatchObject({ name: successor.name, others: [{ role: 'follower' }] });
    endpoints.mockReturnValue(new Promise(() => {}));
    expect(await reader.status()).toMatchObject({ name: successor.name });
  });

  test('lockd dashboard reports an outage, and recovers when the cluster restarts with another address and auth token', async () => {
    const cluster = await startNodes(1, { clientToken: 'first-token' });
    let [url, token] = [(await cluster.leader()).clientUrl, 'first-token'];
    const reader = readerOf(
      () => [url],
      () => token,
    );
    await reader.status();
    await cluster.stopNode('n1');
    await expect(reader.read((id) => ['inspect', id, 'a'])).rejects.toThrow(/no node responds .*connection refused/);
    token = 'second-token';
    url = (await cluster.startNode('n1', { clientToken: token })).clientUrl;
    await cluster.leader();
    expect(await reader.read((id) => ['inspect', id, 'a'])).toMatchObject({ name: 'a' });
  });

  test('lockd dashboard refuses to read if its endpoints belong to two clusters', async () => {
    const nodes = await Promise.all([1, 2].map(async () => (await startNodes(1)).leader()));
    const reader = readerOf(() => nodes.map(({ clientUrl }) => clientUrl));
    await expect(reader.read((id) => ['inspect', id, 'a'])).rejects.toThrow('belong to 2 clusters');
  });
});

describe('lockd dashboard', () => {
  test('lockd dashboard reads from the cluster with its own auth token, and exits with code 0 on SIGINT while a page is connected', async () => {
    const { clientUrl } = await (await startNodes(1, { clientToken: 'planted-token' })).leader();
    await using client = await connect({ endpoints: [clientUrl], credentials: 'planted-token' });
    await client.acquire('a');
    const command = new LockdProcess(['dashboard', '--endpoints', clientUrl], { LOCKD_CREDENTIALS: 'planted-token' });
    onTestFinished(() => void command.child.kill('SIGKILL'));
    const printed = /^Open http:\/\/127\.0\.0\.1:(\d+)\/ .*\s([\da-f]{32})\s/s;
    const [, port, key = ''] = await command.until('the key', () => printed.exec(command.stdout) ?? undefined);
    const { first } = await openSocket(Number(port), [hello(key), ['inspect', 1, 'a']]);
    expect(await first()).toMatchObject(['result', 1, { holderCount: 1 }]);
    const withToken = await openSocket(Number(port), [hello('planted-token'), ['inspect', 1, 'a']]);
    expect(await withToken.first()).toContain('LOCKD_UNAUTHORIZED');
    command.child.kill('SIGINT');
    expect([await command.ended(), command.stderr]).toEqual([0, '']);
    await client.close({ force: true });
  });

  test('lockd dashboard exits with the cause if no node responds, or its listen port is in use or invalid', {
    tags: 'thorough',
  }, async () => {
    const { clientUrl } = await (await startNodes(1)).leader();
    const [free] = await freePorts(1);
    for (const [code, text, ...flags] of [
      [69, 'connection refused', '--endpoints', `127.0.0.1:${free}`],
      [71, 'in use', '--endpoints', clientUrl, '--listen-port', new URL(clientUrl).port],
      [64, 'only on 127.0.0.1', '--endpoints', clientUrl, '--listen-port', '0.0.0.0:8080'],
    ] as const)
      expect(await lockd('dashboard', ...flags)).toEqual({ code, stdout: '', stderr: expect.stringContaining(text) });
  });
});
