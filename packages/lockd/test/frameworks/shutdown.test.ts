import { hasSubscribers } from 'node:diagnostics_channel';
import { EventEmitter, once } from 'node:events';
import { createServer, type RequestListener, type ServerResponse } from 'node:http';
import * as http2 from 'node:http2';
import * as https from 'node:https';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import * as tls from 'node:tls';
import { type CreateShutdownOptions, createShutdown } from 'lockd/shutdown';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { canSign, pemIn, TestAuthority } from '../support/certificates.ts';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.close());

const HOST = '127.0.0.1';
const never = new Promise<void>(() => {});
/** Gives the client the time to close, if nothing holds it back. */
const outlastDisconnects = () => sleep(200);
const request = (path = '/') => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`;
const connectionHeaders = (received: string) => received.match(/(?<=connection: )\S+/gi);

function gate() {
  const events = new EventEmitter();
  return { opened: once(events, 'open').then(() => {}), open: () => events.emit('open') };
}

/** Returns the port. */
async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    if (server.listening) server.close();
  });
  await once(server.listen(0, HOST), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Sends a request to a server without a handler, and returns once it has arrived. */
async function openRequest(server: Server, socket: Socket) {
  socket.write(request());
  const [, response] = await once(server, 'request');
  return { response: response as ServerResponse, received: text(socket).catch(() => 'cut') };
}

async function setUp(options: Partial<CreateShutdownOptions>) {
  const client = await cluster.connect();
  const warn = vi.fn<(message: string) => void>();
  const close = createShutdown({ client, servers: [], requestDrain: '1h', log: { warn }, ...options });
  return { client, close, warn, closeClient: vi.spyOn(client, 'close') };
}

describe('options', () => {
  test.each([
    [{ client: Promise.resolve() }, '`client` is a promise: await it'],
    [{ client: undefined }, '`client` must be a client from embed() or connect()'],
    [{ withLock() {} }, 'got a client instead of options: pass it as the option `client`'],
    [{ servers: undefined }, "Pass [] if you have no server, or 'all' in Next.js"],
    [{ servers: createServer() }, '`servers` must be an array'],
    [{ servers: [createServer(), { listen() {} }] }, '`servers[1]` is not a server of Node.js: pass the result of'],
    [{ server: [] }, 'did you mean `servers`?'],
    [{ requestDrain: '4' }, '`requestDrain` must be a number of milliseconds, or a string with units'],
    [{ handover: '3d' }, '`handover` must be at most 2 days'],
    [{ stopWorkers: Promise.resolve() }, '`stopWorkers` must be a function'],
    [{ log: () => {} }, '`log` must be an object with a method `warn`'],
  ])('invalid options throw at once, and subscribe to nothing: case %#', async (given, message) => {
    const options = { client: await cluster.connect(), servers: 'all', ...given } as CreateShutdownOptions;
    const error = { code: 'LOCKD_INVALID', message: expect.stringContaining(message) };
    expect(() => createShutdown(options)).toThrow(expect.objectContaining(error));
    expect(hasSubscribers('http.server.request.start')).toBe(false);
  });

  test('a call without options throws LOCKD_INVALID', () => {
    expect(() => createShutdown(undefined as never)).toThrow(expect.objectContaining({ code: 'LOCKD_INVALID' }));
  });

  test.each([
    [undefined, []],
    [25_000, [[{ handover: 25_000 }]]],
  ])('with handover %s, the calls of leave() before stopWorkers are %j', async (handover, calls) => {
    const client = await cluster.embed();
    const [leave, close] = [vi.spyOn(client.cluster, 'leave'), vi.spyOn(client, 'close')];
    await createShutdown({
      client,
      servers: [],
      handover,
      stopWorkers: () => expect(leave.mock.calls).toEqual(calls),
    })();
    expect(close.mock.calls).toEqual([[{ drain: 3000, handover }]]);
  });

  test('a client of connect is closed without handover', async () => {
    const { close, closeClient } = await setUp({ handover: '8s', drain: '1s' });
    await close();
    expect(closeClient.mock.calls).toEqual([[{ drain: 1000 }]]);
  });
});

test('it adds no listener to the process, and further calls, also from stopWorkers, return the same promise', async () => {
  const listeners = () => ['SIGTERM', 'SIGINT', 'exit', 'beforeExit'].map((name) => process.listenerCount(name));
  const [client, before, inner] = [await cluster.connect(), listeners(), [] as unknown[]];
  const close = createShutdown({ client, servers: [], stopWorkers: () => void inner.push(close()) });
  expect(listeners()).toEqual(before);
  const closed = close();
  await closed;
  expect([...inner, close()].map((promise) => promise === closed)).toEqual([true, true]);
});

describe('HTTP/1', () => {
  test('each server refuses connections at once, and the client stays open for the last request', async () => {
    const servers = [createServer(), createServer()];
    const { client, close, closeClient, warn } = await setUp({ servers });
    const requests = [];
    for (const server of servers) requests.push(await openRequest(server, connect(await listen(server), HOST)));
    const closed = close();
    for (const { response, received } of requests) {
      await outlastDisconnects();
      expect(servers.map(({ listening }) => listening)).toEqual([false, false]);
      expect(closeClient).not.toHaveBeenCalled();
      await client.withLock('stock', () => void response.end());
      expect(connectionHeaders(await received)).toEqual(['close']);
    }
    await closed;
    expect(closeClient).toHaveResolved();
    expect(warn).not.toHaveBeenCalled();
  });

  test('after a response that has promised keep-alive, the next one ends the connection', async () => {
    const server = createServer();
    const { close } = await setUp({ servers: [server] });
    const socket = connect(await listen(server), HOST);
    const { response, received } = await openRequest(server, socket);
    response.flushHeaders();
    const closed = close();
    await expect.poll(() => server.listening).toBe(false);
    server.on('request', (_, next) => next.end());
    socket.write(request(), () => response.end());
    expect(connectionHeaders(await received)).toEqual(['keep-alive', 'close']);
    await closed;
  });

  test('pipelined requests are all answered, and a raw list of headers keeps its repeated names', async () => {
    const { opened, open } = gate();
    const headers = ['Set-Cookie', 'a=1', 'Set-Cookie', 'b=2'];
    const handler = vi.fn<RequestListener>((_, response) => {
      void opened.then(() => response.writeHead(200, headers).end());
    });
    const server = createServer(handler);
    const { close } = await setUp({ servers: [server], stopWorkers: () => void open() });
    const socket = connect(await listen(server), HOST);
    socket.write(request() + request());
    await expect.poll(() => handler).toHaveBeenCalledTimes(2);
    const [received] = await Promise.all([text(socket), close()]);
    expect(connectionHeaders(received)).toEqual(['keep-alive', 'close']);
    expect(received.match(/(?<=Set-Cookie: )\S+/g)).toEqual(['a=1', 'b=2', 'a=1', 'b=2']);
  });

  test("a socket's close handler runs before the client closes", async () => {
    const server = createServer();
    const { close, closeClient } = await setUp({ servers: [server], stopWorkers: () => void response.end() });
    const { response } = await openRequest(server, connect(await listen(server), HOST));
    const onClose = vi.fn<() => void>();
    response.req.socket.on('close', onClose);
    await close();
    expect(onClose).toHaveBeenCalledBefore(closeClient);
  });
});

describe('HTTP/2', () => {
  test('a session finishes its stream and then closes, and the server keeps its raw API', async () => {
    const server = http2.createServer();
    const { close, closeClient } = await setUp({ servers: [server] });
    const session = http2.connect(`http://${HOST}:${await listen(server)}`);
    const body = text(session.request());
    const [stream] = await once(server, 'stream');
    const closed = close();
    await once(session, 'goaway');
    await outlastDisconnects();
    expect(closeClient).not.toHaveBeenCalled();
    expect(server.listenerCount('request')).toBe(0);
    stream.respond();
    stream.end('body');
    expect(await body).toBe('body');
    await closed;
  });
});

describe.skipIf(!canSign && process.env['CI_REQUIRE_ALL'] !== '1')('TLS (needs openssl)', () => {
  function certificate() {
    const authority = new TestAuthority();
    onTestFinished(() => authority.remove());
    return pemIn(authority.sign('server'));
  }

  test.each([
    ['an HTTPS server', https.createServer],
    [
      'an HTTP/2 server with allowHTTP1',
      (pem: tls.TlsOptions) => http2.createSecureServer({ ...pem, allowHTTP1: true }),
    ],
  ])('%s ends an HTTP/1 connection after its response', async (_, create: (pem: tls.TlsOptions) => Server) => {
    const pem = certificate();
    const server = create(pem).on('request', () => {});
    const { close } = await setUp({ servers: [server], stopWorkers: () => void response.end() });
    const { response, received } = await openRequest(server, tls.connect(await listen(server), HOST, { ca: pem.ca }));
    await close();
    expect(connectionHeaders(await received)).toEqual(['close']);
  });

  test('an HTTP/2 session whose handshake finishes during the shutdown is closed too', async () => {
    const pem = certificate();
    const server = http2.createSecureServer(pem);
    const { close } = await setUp({ servers: [server] });
    const socket = connect(await listen(server), HOST);
    await once(server, 'connection');
    const closed = close();
    await expect.poll(() => server.listening).toBe(false);
    const createConnection = () => tls.connect({ socket, host: HOST, ca: pem.ca, ALPNProtocols: ['h2'] });
    http2.connect(`https://${HOST}`, { createConnection }).on('error', () => {});
    await Promise.all([once(server, 'session'), closed]);
  });
});

describe('a server that is not listening', () => {
  test('if it has closed with an open request, the client waits, and close is emitted once', async () => {
    const onClose = vi.fn<() => void>();
    const [busy, idle] = [createServer().on('close', onClose), createServer().on('close', onClose)];
    const { close, closeClient } = await setUp({ servers: [busy, idle, createServer().on('close', onClose)] });
    const { response } = await openRequest(busy, connect(await listen(busy), HOST));
    await listen(idle);
    busy.close();
    await once(idle.close(), 'close');
    const closed = close();
    await outlastDisconnects();
    expect(closeClient).not.toHaveBeenCalled();
    response.end();
    await closed;
    expect(onClose).toHaveBeenCalledTimes(2);
  });

  test('if it listens after the signal, the application can read its address, and then it closes', async () => {
    const server = createServer();
    await (await setUp({ servers: [server] })).close();
    expect(await listen(server)).toBeGreaterThan(0);
    await expect.poll(() => server.listening).toBe(false);
  });
});

describe("servers: 'all'", () => {
  test('a server is found at its first request, also during the shutdown, but not after it', async () => {
    const [early, late, afterwards] = [createServer(), createServer(), createServer()];
    const { close, closeClient } = await setUp({ servers: 'all' });
    const first = await openRequest(early, connect(await listen(early), HOST));
    const closed = close();
    const second = await openRequest(late, connect(await listen(late), HOST));
    expect([early.listening, late.listening]).toEqual([false, false]);
    for (const { response, received } of [first, second]) {
      await outlastDisconnects();
      expect(closeClient).not.toHaveBeenCalled();
      response.end();
      expect(connectionHeaders(await received)).toEqual(['close']);
    }
    await closed;
    await openRequest(afterwards, connect(await listen(afterwards), HOST));
    expect(afterwards.listening).toBe(true);
  });

  test('a server that listens again gains no listeners, and is still closed', async () => {
    const server = createServer((_, response) => response.setHeader('connection', 'close').end());
    const { close } = await setUp({ servers: 'all' });
    const serve = async () => {
      await fetch(`http://${HOST}:${await listen(server)}`);
      return ['request', 'session', 'close'].map((name) => server.listenerCount(name));
    };
    const counts = await serve();
    await once(server.close(), 'close');
    expect(await serve()).toEqual(counts);
    await close();
    expect(server.listening).toBe(false);
  });
});

describe('stopWorkers', () => {
  const error = new Error('the queue is unreachable');

  test('it is called once the servers have stopped listening, and the client waits for it', async () => {
    const [server, workers] = [createServer(), gate()];
    const stopWorkers = vi.fn<() => Promise<boolean>>(async (wasListening = server.listening) => {
      await workers.opened;
      return wasListening;
    });
    const { close, closeClient } = await setUp({ servers: [server], stopWorkers });
    await listen(server);
    const closed = close();
    await outlastDisconnects();
    expect(closeClient).not.toHaveBeenCalled();
    workers.open();
    await closed;
    expect(stopWorkers.mock.settledResults).toEqual([{ type: 'fulfilled', value: false }]);
  });

  test('if it throws, that is logged, requests keep their locks, and the shutdown rejects at its end', async () => {
    const server = createServer();
    const stopWorkers = () => {
      throw error;
    };
    const { close, closeClient, warn } = await setUp({ servers: [server], stopWorkers });
    const { response } = await openRequest(server, connect(await listen(server), HOST));
    const closed = close();
    await outlastDisconnects();
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/^`stopWorkers` failed.*retry.*queue is unreachable$/)]]);
    expect(closeClient).not.toHaveBeenCalled();
    response.end();
    await expect(closed).rejects.toBe(error);
    expect(closeClient).toHaveResolved();
  });

  test('if it rejects after the shutdown, that is only logged', async () => {
    const { opened, open } = gate();
    const { close, warn } = await setUp({
      requestDrain: 0,
      stopWorkers: () => opened.then(() => Promise.reject(error)),
    });
    await close();
    open();
    await expect.poll(() => warn).toHaveBeenLastCalledWith(expect.stringContaining(error.message));
  });
});

describe('when requestDrain passes', () => {
  const [connections, workers] = ['connections are still open', 'the workers of `stopWorkers` have not stopped'];

  test.each([
    [['request'], connections],
    [['worker'], workers],
    [['request', 'worker'], `${connections}, and ${workers}`],
  ])('the shutdown ends without waiting for %j, and the warning has "%s"', async (slow, cause) => {
    const server = createServer();
    const stopWorkers = () => (slow.includes('worker') ? never : undefined);
    const { close, closeClient, warn } = await setUp({ servers: [server], requestDrain: 0, stopWorkers });
    const port = await listen(server);
    const open = slow.includes('request') ? await openRequest(server, connect(port, HOST)) : undefined;
    await close();
    expect(closeClient).toHaveResolved();
    expect(warn.mock.calls).toEqual([[expect.stringContaining(`although ${cause}. Their new locks fail`)]]);
    expect(warn.mock.lastCall?.[0]).toMatch(/the exit of the process will cut them off.*raise `requestDrain`/);
    expect(warn.mock.lastCall?.[0].includes('End event streams')).toBe(open !== undefined);
    open?.response.end('not cut');
    expect((await open?.received) ?? 'not cut').toMatch(/not cut$/);
  });

  test('a log that throws does not keep the client open', async () => {
    const { close, closeClient, warn } = await setUp({ requestDrain: 0, stopWorkers: () => never });
    warn.mockImplementation(() => {
      throw new Error('the log has ended');
    });
    await expect(close()).rejects.toThrow('the log has ended');
    expect(closeClient).toHaveResolved();
  });
});
