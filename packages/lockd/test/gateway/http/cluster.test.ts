/** The HTTP API of real nodes. */
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { connect } from '@lockd/client';
import { until } from '@lockd/testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { NodeConfiguration } from '../../../src/index.ts';
import { canSign, pemIn, TestAuthority } from '../../support/certificates.ts';
import { HttpClient, keyOf, type Reply } from '../../support/http-client.ts';
import { TestNodes } from '../../support/nodes.ts';

async function start(count: number, configuration: Partial<NodeConfiguration> = {}) {
  const nodes = await TestNodes.start(count, configuration);
  onTestFinished(() => nodes.stop());
  return { nodes, http: new HttpClient((await nodes.leader()).clientUrl) };
}

/** Repeats a request after status 503. */
function served(send: () => Promise<Reply>): Promise<Reply> {
  return until('a response', async () => {
    const reply = await send();
    return reply.status !== 503 && reply;
  });
}

const waiters = (http: HttpClient, count: number) =>
  until(`${count} waiters`, async () => (await http.inspect('a')).body['waiterCount'] === count);

test('a lock acquired over HTTP and its wait queue survive when the leader stops', { tags: 'thorough' }, async () => {
  const { nodes, http: leader } = await start(3);
  const { name } = await nodes.leader();
  const follower = new HttpClient((await nodes.follower()).clientUrl);
  // The new cluster may not have raised its level yet.
  const grant = await served(() => follower.acquire('a', 'holder'));
  expect(grant.status).toBe(200);
  const { token } = grant.body;
  const first = leader.acquire('a', 'first', { waitMs: 20_000 });
  await waiters(follower, 1);
  const second = served(() => follower.acquire('a', 'second', { waitMs: 20_000 }));
  await waiters(follower, 2);

  await nodes.stopNode(name);
  expect(await first).toMatchObject({ status: 503, body: { outcome: 'unknown', retryable: true } });
  expect((await served(() => follower.extend('a', 'holder'))).body['token']).toBe(token);
  const repeat = served(() => follower.acquire('a', 'first', { waitMs: 20_000 }));
  await until('the repeat', async () =>
    String((await follower.send('GET', '/metrics')).body['content']).includes('\nlockd_http_waits 2\n'),
  );
  await served(() => follower.release('a', 'holder'));
  expect(BigInt((await repeat).body['token'] as string)).toBeGreaterThan(BigInt(token as string));
  await served(() => follower.release('a', 'first'));
  expect((await second).status).toBe(200);
});

test('HTTP clients and SDK clients share the same locks, wait queues and fencing tokens', async () => {
  const { nodes, http } = await start(1);
  const client = await connect({ endpoints: [(await nodes.leader()).clientUrl] });
  onTestFinished(() => client.close({ force: true }));
  const lock = await client.acquire('a', { metadata: { job: 'sdk' } });
  expect((await http.acquire('a', 'k')).body['holder']).toMatchObject({
    token: `${lock.token}`,
    metadata: { job: 'sdk' },
  });
  const waiting = http.acquire('a', 'k', { waitMs: 20_000 });
  await waiters(http, 1);
  const next = client.acquire('a', { minHold: '1m' });
  await waiters(http, 2);
  await lock.release();
  const token = Number((await waiting).body['token']);
  expect(token).toBeGreaterThan(lock.token);
  await http.release('a', 'k');
  expect((await next).token).toBeGreaterThan(token);
  await (await next).release();
  expect(await http.acquire('a', 'other')).toMatchObject({ status: 409, body: { because: 'minHold' } });
  expect((await http.inspect('a')).body['reservations']).toMatchObject([{ why: 'minHold' }]);

  await client.once('job', { key: 'today', keep: '1d' }, () => {});
  await client.latch('job', { count: 2 }).countDown('first');
  expect((await http.inspect('job')).body).toMatchObject({ completions: [{ key: 'today' }], latch: { counted: 1 } });

  const odd = '\ufdd0 \ud800';
  await http.acquire(odd, 'k');
  expect(await client.tryLock(odd)).toBeUndefined();
  await client.acquire(odd, { steal: true });
  expect((await http.extend(odd, 'k')).status).toBe(410);
});

test('a node that has not been admitted to its cluster answers an HTTP acquire with 503 and that reason', {
  tags: 'thorough',
}, async () => {
  const { nodes } = await start(2);
  await Promise.all(['n1', 'n2'].map((name) => nodes.stopNode(name)));
  const joining = await nodes.startNode('n1', { dataDir: nodes.dataDirOf('empty') });
  expect(await new HttpClient(joining.clientUrl).acquire('a', 'k')).toMatchObject({
    status: 503,
    body: { message: expect.stringContaining('n1 is not serving (joining)') },
  });
});

test('a node with auth tokens requires one for every HTTP API call, and then accepts any origin and host', async () => {
  const { http } = await start(1, { clientToken: 'secret', clientTokens: ['pässword'] });
  for (const authorization of ['', 'Bearer wrong', 'Basic secret', 'secret']) {
    const client = http.with({ headers: { authorization } });
    for (const send of ['acquire', 'extend', 'release', 'inspect'] as const)
      expect(await client[send]('a', 'k')).toMatchObject({ status: 401, headers: { 'www-authenticate': 'Bearer' } });
  }
  expect((await http.send('GET', '/metrics')).body['content']).toContain('\nlockd_refused_unauthorized_total 16\n');
  const page = http.with({ headers: { authorization: 'bearer secret', origin: 'https://any.example' } });
  const grant = await page.acquire('a', 'k');
  expect(grant.status).toBe(200);
  expect(grant.headers['access-control-allow-origin']).toBeUndefined();
  const utf8 = Buffer.from('Bearer pässword').toString('latin1');
  expect((await http.with({ headers: { authorization: utf8, host: 'any.example' } }).inspect('a')).status).toBe(200);
});

test.skipIf(!canSign)(
  'a node with mTLS refuses an HTTP acquire without a client certificate signed by its CA',
  { tags: 'thorough' },
  async () => {
    const [authority, stranger] = [new TestAuthority(), new TestAuthority()];
    onTestFinished(() => {
      authority.remove();
      stranger.remove();
    });
    const { http } = await start(1, { clientTls: authority.sign('node') });
    const own = pemIn(authority.sign('client'));
    for (const pem of [{}, pemIn(stranger.sign('client'))])
      expect((await http.with({ ...pem, ca: own.ca }).acquire('a', 'k')).status).toBe(403);
    expect((await http.with(own).acquire('a', 'k')).status).toBe(200);
  },
);

test('a node with a shared secret refuses an HTTP client that lacks the certificate derived from the secret', async () => {
  const { http } = await start(1, { secret: 'a long and random secret of this test: 5f0c9a17e3b84d26' });
  expect(await http.with({ rejectUnauthorized: false }).acquire('a', 'k')).toMatchObject({
    status: 403,
    body: { code: 'LOCKD_UNAUTHORIZED' },
  });
});

test.skipIf(!canSign)(
  'a node with TLS answers an HTTP request that offers an HTTP/2 upgrade and then half-closes its connection',
  async () => {
    const authority = new TestAuthority();
    onTestFinished(() => authority.remove());
    const files = authority.sign('node');
    const { http } = await start(1, { clientTls: { cert: files.cert, key: files.key } });
    const body = JSON.stringify({ name: 'a', key: keyOf('k'), leaseMs: 60_000 });
    const headers = `Host: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Type: application/json\r\nContent-Length: ${body.length}`;
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      const socket = connectTls(Number(new URL(http.url).port), '127.0.0.1', { ca: pemIn(files).ca, maxVersion });
      await once(socket, 'secureConnect');
      expect(await text(socket.end(`POST /v1/acquire HTTP/1.1\r\n${headers}\r\n\r\n${body}`))).toMatch(
        / 200 .*"token"/s,
      );
    }
  },
);

describe('a node without auth tokens', () => {
  const allowed = 'https://admin.example';
  let nodes: TestNodes;
  let http: HttpClient;
  beforeAll(async () => {
    nodes = await TestNodes.start(1, { allowOrigins: [allowed] });
    http = new HttpClient((await nodes.leader()).clientUrl);
  });
  afterAll(() => nodes.stop());

  test.each([
    ['another web site', { origin: 'https://other.example' }],
    ['a sandboxed page', { origin: 'null' }],
    ['a page whose name now resolves to the node', { origin: 'http://rebound.example', host: 'rebound.example' }],
  ])('a node without auth tokens refuses every HTTP API request from a web page (%s)', async (_, headers) => {
    const page = http.with({ headers });
    for (const reply of [
      await page.acquire('a', 'k'),
      await page.inspect('a'),
      await page.send('OPTIONS', '/v1/acquire'),
    ]) {
      expect(reply.status).toBe(403);
      expect(reply.headers['access-control-allow-origin']).toBeUndefined();
    }
    expect((await http.inspect('a')).body['holderCount']).toBe(0);
  });

  test('a node without auth tokens refuses GET /v1/lock with an unknown Host header, but still serves acquires, probes and metrics', async () => {
    const client = http.with({ headers: { host: 'lockd.example:7101' } });
    expect(await client.inspect('b')).toMatchObject({
      status: 403,
      body: { message: expect.stringContaining('--allow-origin http://lockd.example:7101') },
    });
    expect((await client.send('HEAD', '/v1/lock?name=b')).status).toBe(403);
    expect((await http.send('GET', 'http://lockd.example/v1/lock?name=b')).status).toBe(403);
    expect((await client.acquire('b', 'k')).status).toBe(200);
    for (const path of ['/metrics', '/livez', '/readyz']) expect((await client.send('GET', path)).status).toBe(200);
    expect((await http.with({ headers: { host: 'admin.example' } }).inspect('b')).status).toBe(200);
  });

  test.each([
    ['HTTP/2', { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABkAAQAAP__' }],
    ['TLS', { connection: 'Upgrade', upgrade: 'TLS/1.2' }],
  ])(
    'the HTTP API ignores an offer to upgrade to the protocol %s, which Java clients make by default',
    async (name, headers) => {
      const client = http.with({ headers });
      expect((await client.acquire(name, 'k')).status).toBe(200);
      expect((await client.inspect(name)).body['holderCount']).toBe(1);
      expect((await client.send('GET', '/readyz')).status).toBe(200);
    },
  );

  test.each(['//%s', '/%s/', 'http://127.0.0.1:1/%s', 'HTTP://localhost//%s'])(
    'the HTTP API accepts a request target of the form %s, and leaves its query string unchanged',
    async (form) => {
      const target = (path: string): string => form.replace('%s', path);
      const name = `//${form.replace('%s', 'a')}/`;
      expect((await http.post(target('v1/acquire'), { name, key: keyOf('k'), leaseMs: 60_000 })).status).toBe(200);
      expect((await http.send('GET', `${target('v1/lock')}?name=${name}`)).body).toMatchObject({
        name,
        holderCount: 1,
      });
      expect((await http.send('GET', target('readyz'))).status).toBe(200);
    },
  );

  test('the HTTP server treats HEAD like GET, lists the allowed methods in a 405, and returns 404 for an unknown path', async () => {
    expect(await http.send('HEAD', '/v1/lock?name=a')).toMatchObject({ status: 200, body: { content: '' } });
    for (const path of ['/v1/lock', '/readyz'])
      expect(await http.post(path, {})).toMatchObject({ status: 405, headers: { allow: 'GET, HEAD' } });
    expect(await http.post('/acquire', {})).toMatchObject({
      status: 404,
      body: { content: expect.stringContaining('POST /v1/acquire') },
    });
  });

  test('the HTTP API sends CORS headers only to an origin that is listed in --allow-origin', async () => {
    const cors = { 'access-control-allow-origin': allowed };
    const page = http.with({ headers: { origin: allowed } });
    expect(await page.send('OPTIONS', '/v1/acquire')).toMatchObject({
      status: 204,
      headers: { ...cors, 'access-control-allow-headers': 'authorization, content-type' },
    });
    expect(await page.acquire('c', 'k')).toMatchObject({ status: 200, headers: cors });
    expect(await page.acquire('c', 'other')).toMatchObject({ status: 409, headers: cors });
    const local = await http.with({ headers: { origin: 'http://localhost:3000' } }).inspect('c');
    expect([local.status, local.headers['access-control-allow-origin']]).toEqual([200, undefined]);
  });
});
