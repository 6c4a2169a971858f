/** The HTTP API on real sockets, in front of gateways that run in virtual time. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { LIMITS, usableMs } from '@lockd/client/protocol';
import { until } from '@lockd/testkit';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { HttpArrival } from '../../../src/gateway/authentication.ts';
import { CALLS } from '../../../src/gateway/http/calls.ts';
import { Listener } from '../../../src/gateway/listener.ts';
import { GATEWAY_LIMITS } from '../../../src/requests/limits.ts';
import { GatewayFixture } from '../../support/gateway-fixture.ts';
import { HttpClient, keyOf } from '../../support/http-client.ts';
import { conformance, isDocumentedBody, paths } from '../../support/openapi.ts';

async function setUp(requestTimeoutMs = 10_000) {
  const fixture = new GatewayFixture();
  let awaitsFin = false;
  /** Stops all nodes until a client has half-closed, so that no response precedes the FIN. */
  const pauseUntilFin = (): void => void (awaitsFin = true);
  const turning = setInterval(() => awaitsFin || fixture.turn(), 1);
  onTestFinished(() => clearInterval(turning));
  const listen = async (node: string, arrival: HttpArrival = {}): Promise<HttpClient> => {
    const listener = await Listener.open({
      address: { host: '127.0.0.1', port: 0 },
      what: 'clients',
      maxPayloadBytes: 1024,
      requestTimeoutMs,
      onSocket: (socket) => socket.close(),
      onRequest(request, response) {
        if (awaitsFin) request.socket.once('end', () => (awaitsFin = false));
        fixture.node(node).gateway.http.accept(request, response, arrival);
      },
    });
    onTestFinished(() => listener.close());
    return new HttpClient(`http://127.0.0.1:${listener.address.port}`);
  };
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 50) fixture.advance(Math.min(left, 50));
  };
  const waiters = (count: number) =>
    until(`${count} waiters`, () => fixture.node('n1').table.inspect('a')?.waiterCount === count);
  const open = (node: string, count: number) =>
    until(`${count} open requests`, () => fixture.node(node).gateway.http.underWay === count);
  return {
    fixture,
    pass,
    pauseUntilFin,
    waiters,
    open,
    listen,
    leader: await listen('n1'),
    follower: await listen('n2'),
  };
}

/** Opens a connection for hand-written requests. `received` returns all text so far. */
function rawConnection({ url }: HttpClient): { readonly socket: Socket; readonly received: () => string } {
  const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {});
  let text = '';
  socket.on('data', (chunk) => (text += chunk.toString()));
  onTestFinished(() => void socket.destroy());
  return { socket, received: () => text };
}

function rawAcquire(key: string, more: object = {}): string {
  const body = JSON.stringify({ name: 'a', key: keyOf(key), leaseMs: 60_000, ...more });
  return `POST /v1/acquire HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

function lower(limit: 'maxHttpWaits' | 'maxPipelinedRequests', value: number): void {
  const before = GATEWAY_LIMITS[limit];
  Object.assign(GATEWAY_LIMITS, { [limit]: value });
  onTestFinished(() => void Object.assign(GATEWAY_LIMITS, { [limit]: before }));
}

test('the OpenAPI file is valid, and describes exactly the endpoints of the HTTP API', () => {
  expect(conformance).toEqual({ valid: true });
  expect(Object.entries(paths).map(([path, methods = {}]) => [path, Object.keys(methods)])).toEqual(
    [...CALLS].map(([path, { method }]) => [path, [method.toLowerCase()]]),
  );
});

describe('a lock', () => {
  test('a lock can be acquired, extended and released over HTTP at any node, with one log entry for each write', async () => {
    const { fixture, leader, follower } = await setUp();
    const grant = await follower.acquire('a', 'k', { metadata: { job: '7' } });
    expect(grant).toMatchObject({ status: 200, body: { token: '1', validMs: 58_700 } });
    expect((await leader.acquire('a', 'k')).body).toEqual(grant.body);
    expect((await leader.extend('a', 'k', 1000)).body).toEqual({ token: '1', validMs: 880 });
    expect(await leader.acquire('a', 'other')).toMatchObject({
      status: 409,
      body: { code: 'LOCKD_BUSY', outcome: 'not-applied', holder: { token: '1', metadata: { job: '7' } } },
    });
    expect((await follower.inspect('a')).body).toMatchObject({ holders: [{ token: '1', isKeyed: true }], index: '4' });
    expect((await follower.release('a', 'k')).body).toEqual({ released: true });
    expect((await follower.release('a', 'k')).body).toEqual({ released: false });
    expect(await leader.acquire('a', 'k')).toMatchObject({ status: 410, body: { code: 'LOCKD_NOT_HELD' } });
    expect((await leader.extend('a', 'k')).status).toBe(410);
    expect((await leader.inspect('a')).body).toMatchObject({ name: 'a', holders: [] });
    expect(fixture.log).toHaveLength(8);
    expect(Object.values(fixture.node('n2').gateway.underWay()).filter((count) => count > 0)).toEqual([]);
  });

  test('an HTTP extend gets 410 after the lock’s lease has expired', async () => {
    const { pass, leader } = await setUp();
    await leader.acquire('a', 'k', { leaseMs: 600 });
    pass(800);
    expect((await leader.extend('a', 'k')).status).toBe(410);
  });

  test('several HTTP clients can hold a lock in shared mode, and a repeated acquire cannot change the mode', async () => {
    const { leader } = await setUp();
    const first = await leader.acquire('a', 'r1', { mode: 'shared' });
    expect((await leader.acquire('a', 'r2', { mode: 'shared' })).body).toEqual(first.body);
    expect((await leader.acquire('a', 'w')).status).toBe(409);
    expect(await leader.acquire('a', 'r1')).toMatchObject({ status: 400, body: { code: 'LOCKD_INVALID' } });
  });

  test('an HTTP acquire with `permits` takes one permit of a semaphore with that limit', async () => {
    const { leader, waiters } = await setUp();
    expect((await leader.acquire('a', 'p1', { permits: 2 })).body['slot']).toBe(1);
    expect((await leader.acquire('a', 'p2', { permits: 2 })).body['slot']).toBe(2);
    expect((await leader.acquire('a', 'p3', { permits: 2 })).status).toBe(409);
    const waiting = leader.acquire('a', 'p3', { permits: 2, waitMs: 1000 });
    await waiters(1);
    expect((await leader.inspect('a')).body).toMatchObject({ kind: 'semaphore', limit: 2, waiters: [{ position: 1 }] });
    await leader.release('a', 'p1');
    expect((await waiting).body['slot']).toBe(1);
    expect((await leader.extend('a', 'p2')).body['slot']).toBe(2);
  });

  test.each(['a b+c&d=e%/?#', 'zürich 🔒', '\ufdd0', '\ufdd0d800'])(
    'the HTTP API returns the text %j unchanged in a lock name and in metadata',
    async (name) => {
      const { leader } = await setUp();
      const metadata = { [name]: name, ['__proto__']: 'x', token: '5', metadata: 'm', toJSON: 'j' };
      await leader.acquire(name, 'k', { metadata });
      const { body } = await leader.inspect(name);
      expect(body['name']).toBe(name);
      expect(JSON.stringify(body['holders'])).toContain(JSON.stringify(metadata));
    },
  );
});

describe('an HTTP wait', () => {
  test('an HTTP acquire that has waited longer than its lease is granted with a full lease', async () => {
    const { pass, waiters, leader, follower } = await setUp();
    await leader.acquire('a', 'holder');
    const waiting = follower.acquire('a', 'k', { leaseMs: 1000, waitMs: 30_000 });
    await waiters(1);
    pass(12_000);
    await leader.release('a', 'holder');
    expect((await waiting).body['validMs']).toBe(12_000 + usableMs(1000));
  });

  test('a waiting HTTP acquire ends with 409 after waitMs, and with 410 if a release with the same key arrives', async () => {
    const { pass, waiters, leader, follower } = await setUp();
    await leader.acquire('a', 'holder');
    const [short, long] = [1000, 9000].map((waitMs) => follower.acquire('a', `k${waitMs}`, { waitMs }));
    await waiters(2);
    pass(1500);
    expect(await short).toMatchObject({ status: 409, body: { holder: { token: '1' } } });
    expect((await leader.release('a', 'k9000')).body).toEqual({ released: false });
    expect((await long)?.status).toBe(410);
  });

  test('an HTTP waiter is skipped while it is disconnected, and keeps its queue position if it repeats the request at another node', async () => {
    const { fixture, waiters, open, leader, follower } = await setUp();
    await leader.acquire('a', 'holder');
    const { socket } = rawConnection(follower);
    // The second request is pipelined, so its response has no socket yet.
    socket.write(rawAcquire('first', { waitMs: 9000 }) + rawAcquire('gone', { waitMs: 9000 }));
    await waiters(2);
    const second = leader.acquire('a', 'second', { waitMs: 9000 });
    await waiters(3);
    const last = leader.acquire('a', 'last', { waitMs: 9000 });
    await waiters(4);
    socket.destroy();
    await open('n2', 0);
    await leader.release('a', 'holder');
    expect((await second).status).toBe(200);

    const repeat = leader.acquire('a', 'first', { waitMs: 9000 });
    await open('n1', 2);
    await leader.release('a', 'second');
    expect((await repeat).status).toBe(200);
    await leader.release('a', 'first');
    expect((await last).status).toBe(200);
    expect(fixture.node('n2').metrics.render()).toContain('\nlockd_http_waits 0\n');
  });

  test('a waiting HTTP acquire keeps waiting through a leader change, and then gets the lock', async () => {
    const { fixture, waiters, leader, follower } = await setUp();
    await leader.acquire('a', 'holder');
    const waiting = follower.acquire('a', 'k', { waitMs: 9000 });
    await waiters(1);
    fixture.kill('n1');
    fixture.elect('n2');
    await follower.release('a', 'holder');
    expect((await waiting).status).toBe(200);
  });

  test('a node at its limit of waiting HTTP acquires refuses another with 503, and still serves requests that do not wait', async () => {
    lower('maxHttpWaits', 1);
    const { fixture, waiters, leader } = await setUp();
    await leader.acquire('a', 'holder');
    const waiting = leader.acquire('a', 'first', { waitMs: 9000 });
    await waiters(1);
    expect(await leader.acquire('a', 'second', { waitMs: 9000 })).toMatchObject({
      status: 503,
      body: { code: 'LOCKD_OVERLOADED', outcome: 'not-applied', retryable: true },
    });
    expect((await leader.acquire('b', 'k')).status).toBe(200);
    await leader.release('a', 'holder');
    await waiting;
    expect((await leader.acquire('c', 'k', { waitMs: 9000 })).status).toBe(200);
    expect(fixture.node('n1').metrics.render()).toContain('lockd_refused_overloaded_total 1\n');
  });
});

describe('status 503', () => {
  test('the HTTP API returns 503 if the cluster has no quorum', async () => {
    const { fixture, pass, open, follower } = await setUp();
    fixture.kill('n1');
    const replies = Promise.all([follower.acquire('a', 'k'), follower.inspect('a')]);
    await open('n2', 2);
    await until('the acquire', () => fixture.node('n2').requests.keyed.underWay === 1);
    pass(4000);
    const refusal = { status: 503, body: { code: 'LOCKD_NO_QUORUM', retryable: true } };
    expect(await replies).toMatchObject([refusal, refusal]);
  });

  test('a stopping node returns 503 for waiting HTTP acquires and for new HTTP requests', async () => {
    const { fixture, waiters, leader, follower } = await setUp();
    await leader.acquire('a', 'holder');
    const waiting = follower.acquire('a', 'k', { waitMs: 9000 });
    await waiters(1);
    fixture.node('n2').gateway.stop('SIGTERM');
    expect(await waiting).toMatchObject({ status: 503, body: { outcome: 'unknown', retryable: true } });
    expect(await follower.release('a', 'holder')).toMatchObject({ status: 503, body: { outcome: 'not-applied' } });
    await leader.release('a', 'holder');
    expect((await leader.inspect('a')).body).toMatchObject({ holderCount: 0, waiterCount: 1 });
  });

  test('a node that is quarantined to prevent a split brain refuses an HTTP acquire without proposing it', async () => {
    const { fixture, leader } = await setUp();
    fixture.condition = 'quarantined';
    expect((await leader.acquire('a', 'k')).body['message']).toContain('quarantined');
    expect(fixture.log).toEqual([]);
  });

  test('at the memory limit, the HTTP API returns 503 for new locks, but serves a repeated acquire, an extend and a release', async () => {
    const { fixture, leader } = await setUp();
    fixture.budgets.set('n1', 100_000);
    fixture.elect('n1');
    const metadata = { note: 'x'.repeat(4000) };
    let count = 0;
    while (count < 100 && (await leader.acquire(`${count}`, 'k', { metadata })).status === 200) count++;
    expect(await leader.acquire('new', 'k', { metadata })).toMatchObject({
      status: 503,
      body: { code: 'LOCKD_OVERLOADED', outcome: 'not-applied' },
    });
    expect((await leader.acquire('0', 'k', { metadata })).status).toBe(200);
    expect((await leader.extend('0', 'k')).status).toBe(200);
    for (let each = 0; each < count; each++) await leader.release(`${each}`, 'k');
    expect((await leader.acquire('new', 'k', { metadata })).status).toBe(200);
  });

  test('on a connection beyond the connection limit, the HTTP API returns 503 for acquires, but serves reads, extends and releases', async () => {
    const { listen, leader } = await setUp();
    const overflow = await listen('n1', { isVisitor: true });
    await leader.acquire('a', 'k');
    expect((await overflow.acquire('b', 'k')).status).toBe(503);
    expect((await overflow.inspect('a')).status).toBe(200);
    expect((await overflow.extend('a', 'k')).status).toBe(200);
    expect((await overflow.release('a', 'k')).body).toEqual({ released: true });
  });

  test('the HTTP API returns 503 for pipelined requests beyond the limit per connection', async () => {
    lower('maxPipelinedRequests', 2);
    const { socket, received } = rawConnection((await setUp()).leader);
    socket.write(['x', 'y', 'z'].map((key) => rawAcquire(key)).join(''));
    const statuses = (): string[] =>
      [...received().matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => status as string);
    await until('three responses', () => statuses().length === 3);
    expect(statuses()).toEqual(['200', '409', '503']);
  });
});

describe('a request', () => {
  const valid = { name: 'a', key: keyOf('k'), leaseMs: 1000 };
  const manyKeys = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`k${at}`, '']));

  test('an HTTP request with a value that the OpenAPI file forbids gets 400 with the name of the field', {
    tags: 'thorough',
  }, async () => {
    const { fixture, leader } = await setUp();
    const wrong = {
      name: [undefined, null, '', 7, ['a'], 'x'.repeat(513)],
      key: [undefined, 'x'.repeat(15), 'x'.repeat(257), 1e20],
      leaseMs: [undefined, '1000', '10s', 249, 1000.5, -1, LIMITS.maxDurationMs + 1, true],
      waitMs: ['0', -1, 0.5, LIMITS.maxKeyedWaitMs + 1],
      mode: ['permit', 'Shared', 1],
      permits: [0, '2', LIMITS.maxPermits + 1],
      metadata: ['text', [], { pid: 7 }, { nested: {} }, manyKeys],
      lease: [1000, null],
      steal: [true],
      constructor: [1],
    };
    for (const [field, values] of Object.entries(wrong)) {
      for (const value of values) {
        const body = { ...valid, [field]: value };
        expect({ value, ...(await leader.post('/v1/acquire', body)) }).toMatchObject({
          value,
          status: 400,
          body: { code: 'LOCKD_INVALID', field, message: expect.stringContaining(field), retryable: false },
        });
        expect(isDocumentedBody('/v1/acquire', body)).toBe(false);
      }
    }
    for (const [path, body, field] of [
      ['/v1/acquire', { ...valid, name: 'ü'.repeat(257) }, 'name'],
      ['/v1/acquire', { ...valid, metadata: { a: 'x'.repeat(4096) } }, 'metadata'],
      ['/v1/acquire', { ...valid, mode: 'shared', permits: 2 }, 'mode'],
      ['/v1/extend', { ...valid, waitMs: 0 }, 'waitMs'],
      ['/v1/release', valid, 'leaseMs'],
    ] as const)
      expect(await leader.post(path, body)).toMatchObject({ status: 400, body: { field } });
    expect(fixture.log).toEqual([]);
  });

  test('an HTTP acquire with every field at its maximum is accepted, even if all characters are JSON-escaped', async () => {
    const { leader } = await setUp();
    const character = '\u0001';
    const body = {
      name: character.repeat(512),
      key: character.repeat(256),
      leaseMs: LIMITS.maxDurationMs,
      waitMs: LIMITS.maxKeyedWaitMs,
      permits: LIMITS.maxPermits,
      metadata: { [character]: character.repeat(4095) },
    };
    expect(isDocumentedBody('/v1/acquire', body)).toBe(true);
    const largest = JSON.stringify(body).padEnd(GATEWAY_LIMITS.maxHttpBodyBytes);
    expect((await leader.send('POST', '/v1/acquire', largest)).status).toBe(200);
  });

  test('the HTTP API accepts a body with null fields, a byte order mark, a charset and chunked encoding', async () => {
    const headers = { 'content-type': 'Application/JSON; charset=UTF-8', 'transfer-encoding': 'chunked' };
    const body = JSON.stringify({ ...valid, waitMs: null, mode: null, permits: null, metadata: null });
    const client = (await setUp()).leader.with({ headers });
    expect((await client.send('POST', '/v1/acquire', `\ufeff${body}`)).status).toBe(200);
  });

  test('an HTTP body that is not a JSON object in UTF-8 gets 400, and the error does not quote the secret key', async () => {
    const { leader } = await setUp();
    const latin1 = Buffer.from(JSON.stringify({ ...valid, name: 'ü' }), 'latin1');
    for (const body of ['', 'null', '[]', '['.repeat(30_000), `{"key": '${valid.key}'}`, latin1]) {
      const reply = await leader.send('POST', '/v1/acquire', body);
      expect(reply).toMatchObject({ status: 400, body: { message: expect.stringContaining('JSON') } });
      expect(reply.body['message']).not.toContain(valid.key);
    }
  });

  test('an HTTP API request with an invalid query string gets 400', async () => {
    const { leader } = await setUp();
    for (const query of ['', '?name', '?name=', '?name=a&name=b', '?name=100%', '?name=%ff'])
      expect(await leader.send('GET', `/v1/lock${query}`)).toMatchObject({ status: 400, body: { field: 'name' } });
    expect((await leader.send('GET', '/v1/lock?name=a&key=b')).body['field']).toBe('key');
    expect((await leader.post('/v1/acquire?waitMs=5', valid)).status).toBe(400);
  });

  test('an HTTP API request gets 404, 405, 413 or 415 for a wrong path, method, size or content type', async () => {
    const { fixture, leader } = await setUp();
    expect(await leader.post('/v1/aquire', valid)).toMatchObject({
      status: 404,
      body: { message: expect.stringContaining('POST /v1/acquire') },
    });
    expect(await leader.send('GET', '/v1/release')).toMatchObject({ status: 405, headers: { allow: 'POST' } });
    const large = JSON.stringify(valid).padEnd(GATEWAY_LIMITS.maxHttpBodyBytes + 1);
    for (const headers of [{}, { 'transfer-encoding': 'chunked' }])
      expect((await leader.with({ headers }).send('POST', '/v1/acquire', large)).status).toBe(413);
    for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'text/plain; application/json', ''])
      expect((await leader.with({ headers: { 'content-type': type } }).acquire('a', 'k')).status).toBe(415);
    expect(fixture.log).toEqual([]);
  });

  test('an HTTP request whose body arrives too slowly gets 408, but an acquire that waits long for its lock does not', {
    tags: 'thorough',
  }, async () => {
    const { fixture, waiters, open, leader } = await setUp(400);
    await leader.acquire('a', 'holder');
    const waiting = leader.acquire('a', 'k', { waitMs: 9000 });
    await waiters(1);
    const slow = rawConnection(leader);
    slow.socket.write(rawAcquire('slow').slice(0, -1));
    await once(slow.socket, 'close');
    expect(slow.received()).toContain(' 408 ');
    await open('n1', 1);
    await leader.release('a', 'holder');
    expect((await waiting).status).toBe(200);
    expect(fixture.node('n1').gateway.http.underWay).toBe(0);
  });
});

describe('a client that half-closes its connection', () => {
  test.each(['leader', 'follower'] as const)(
    'an HTTP client that half-closes its connection to a node (role: %s) still gets every response that needs no waiting',
    async (node) => {
      const { pauseUntilFin, [node]: client } = await setUp();
      const responseTo = async (request: string): Promise<string> => {
        const { socket, received } = rawConnection(client);
        pauseUntilFin();
        await once(socket.end(request), 'close');
        return received();
      };
      expect(await responseTo(rawAcquire('k', { waitMs: 9000 }))).toMatch(/ 200 .*"token"/s);
      const read = 'GET /v1/lock?name=a HTTP/1.1\r\nHost: a\r\n\r\n';
      expect(await responseTo(rawAcquire('other') + read)).toMatch(/ 409 .* 200 .*"holderCount":1/s);
    },
  );

  test.each(['before', 'during'])(
    'an HTTP client that half-closes its connection %s a wait for a lock gets 503, and keeps its queue position without being granted the lock',
    async (when) => {
      const { pauseUntilFin, waiters, leader, follower } = await setUp();
      await leader.acquire('a', 'holder');
      const { socket, received } = rawConnection(follower);
      if (when === 'before') pauseUntilFin();
      socket.write(rawAcquire('first', { waitMs: 9000 }));
      if (when === 'during') await waiters(1);
      await once(socket.end(), 'close');
      expect(received()).toMatch(/ 503 .*keep the connection open.*"outcome":"unknown"/s);
      const second = follower.acquire('a', 'second', { waitMs: 9000 });
      await waiters(2);
      await leader.release('a', 'holder');
      expect((await second).status).toBe(200);
      await waiters(1);
    },
  );
});

test('the OpenAPI file has no default values, which code generators turn into required fields, and types remaining times as int64', () => {
  const text = JSON.stringify(paths);
  expect(text).not.toContain('"default":');
  const times = text.match(/"(restMs|retryAfterMs)":{[^}]*}/g);
  expect(times?.filter((time) => !time.includes('"int64"'))).toEqual([]);
});
