import { EventEmitter, once } from 'node:events';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import Fastify, { type FastifyInstance, type FastifyReply } from 'fastify';
import { type LockdPluginOptions, lockdPlugin } from 'lockd/fastify';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.close());

const listen = (app: FastifyInstance) => app.listen({ host: '127.0.0.1', port: 0 });
/** Gives the client the time to close, if nothing holds it back. */
const outlastDisconnects = () => sleep(200);

function gate() {
  const events = new EventEmitter();
  return { opened: once(events, 'open').then(() => {}), open: () => events.emit('open') };
}

/** Registers the plugin between two pools. */
async function setUp(options: Partial<LockdPluginOptions>, app: FastifyInstance = Fastify()) {
  const client = await cluster.connect();
  const closePool = vi.fn<() => Promise<void>>(async () => {});
  app.addHook('onClose', closePool);
  await app.register(lockdPlugin, { client, requestDrain: '1h', ...options });
  app.addHook('onClose', closePool);
  return { app, closePool, closeClient: vi.spyOn(client, 'close') };
}

describe('stopWorkers', () => {
  test('it is called once, the server does not wait for it, and the client does', async () => {
    const workers = gate();
    const stopWorkers = vi.fn<() => Promise<unknown>>(() => Promise.allSettled([workers.opened]));
    const { app, closeClient, closePool } = await setUp({ stopWorkers });
    await listen(app);
    expect(stopWorkers).not.toHaveBeenCalled();
    const closed = Promise.all([app.close(), app.close()]);
    await once(app.server, 'close');
    expect(stopWorkers).toHaveBeenCalled();
    await outlastDisconnects();
    expect(closeClient).not.toHaveBeenCalled();
    workers.open();
    await closed;
    expect(stopWorkers.mock.calls).toEqual([[]]);
    expect(closeClient).toHaveBeenCalledBefore(closePool);
  });

  const error = new Error('the queue is unreachable');
  test('if it returns an array of promises, the client waits for all, even after one has rejected', async () => {
    const worker = gate();
    const { app, closeClient } = await setUp({ stopWorkers: async () => [Promise.reject(error), worker.opened] });
    const closed = app.close();
    await outlastDisconnects();
    expect(closeClient).not.toHaveBeenCalled();
    worker.open();
    await expect(closed).rejects.toBe(error);
  });

  test.each([
    ['rejects', () => Promise.reject(error), error],
    [
      'throws',
      () => {
        throw error;
      },
      error,
    ],
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors
    ['rejects without a reason', () => Promise.reject(), new Error('`stopWorkers` rejected without a reason')],
  ])('if it %s, that is logged, everything closes in order, and app.close() rejects', async (_, stopWorkers, err) => {
    const { app, closeClient, closePool } = await setUp({ stopWorkers });
    const logError = vi.spyOn(app.log, 'error');
    await listen(app);
    await expect(app.close()).rejects.toEqual(err);
    expect(logError.mock.calls).toEqual([[{ err }, expect.stringContaining('`stopWorkers` failed')]]);
    expect(closeClient).toHaveBeenCalledBefore(closePool);
    expect(closePool).toHaveBeenCalledTimes(2);
  });

  test('if an earlier preClose hook throws, it is still called, and requestDrain still applies', async () => {
    const workers = gate();
    const stopWorkers = vi.fn<() => Promise<void>>(() => workers.opened);
    const failing = Fastify().addHook('preClose', () => Promise.reject(error));
    const { app, closeClient } = await setUp({ stopWorkers, requestDrain: 0 }, failing);
    const closed = app.close();
    await expect.poll(() => closeClient).toHaveBeenCalled();
    expect(stopWorkers).toHaveBeenCalledBefore(closeClient);
    workers.open();
    await expect(closed).rejects.toBe(error);
  });
});

test.each([
  [['request'], 'HTTP requests or streams are still open'],
  [['worker'], 'the workers of `stopWorkers` have not stopped'],
  [['request', 'worker'], 'HTTP requests or streams are still open, and the workers of `stopWorkers` have not stopped'],
  [['hook'], 'a shutdown hook is still running'],
])('if %j outlast requestDrain, the client closes, the pools wait, and the warning has "%s"', async (slow, cause) => {
  const { opened, open } = gate();
  const run = async (part: string) => (slow.includes(part) ? opened : undefined);
  const { app, closeClient, closePool } = await setUp({ requestDrain: 0, stopWorkers: () => run('worker') });
  const warn = vi.spyOn(app.log, 'warn');
  const url = await listen(app.addHook('preClose', () => run('hook')).get('/', () => opened.then(() => 'ok')));
  const response = slow.includes('request') ? fetch(url) : undefined;
  if (response !== undefined) await once(app.server, 'request');
  const closed = app.close();
  await expect.poll(() => closeClient).toHaveResolved();
  await outlastDisconnects();
  expect(warn.mock.calls).toEqual([[expect.stringContaining(`although ${cause}.`)]]);
  expect(closePool).not.toHaveBeenCalled();
  open();
  await Promise.all([closed, response]);
  expect(closePool).toHaveBeenCalledTimes(2);
});

describe('a response that is pending at the shutdown', () => {
  type Respond = (reply: FastifyReply, body: Promise<string>) => unknown;

  /** The route is outside the plugin's scope. Its body arrives once the shutdown has begun. */
  async function serve(respond: Respond) {
    const [app, client, shutdown] = [Fastify(), await cluster.connect(), gate()];
    const body = shutdown.opened.then(() => sleep(0, 'body'));
    const handler = vi.fn<Respond>(respond);
    app.get('/', (_, reply) => handler(reply, body)).get('/quick', () => 'quick');
    await app.register(async (scope) => {
      await scope.register(lockdPlugin, { client });
      scope.addHook('preClose', async () => void shutdown.open());
    });
    return { app, handler, url: await listen(app) };
  }

  test.each<[string, string, Respond]>([
    ['a plain reply', 'close', (_, body) => body],
    [
      'a reply that has asked for keep-alive',
      'close',
      ({ raw }, body) => (raw.setHeader('connection', 'keep-alive'), body),
    ],
    ['a hijacked reply', 'close', (reply, body) => body.then((chunk) => void reply.hijack().raw.end(chunk))],
    ['a stream before its first chunk', 'close', (_, body) => Readable.from([body])],
    ['a stream after its first chunk', 'keep-alive', (_, body) => Readable.from(['first ', body])],
  ])('%s arrives with Connection: %s', async (_, header, respond) => {
    const { app, handler, url } = await serve(respond);
    expect((await fetch(`${url}/quick`)).headers.get('connection')).toBe('keep-alive');
    const pending = fetch(url);
    await expect.poll(() => handler).toHaveBeenCalled();
    const [response] = await Promise.all([pending, app.close()]);
    expect(response.headers.get('connection')).toBe(header);
    expect(await response.text()).toMatch(/body$/);
  });

  test('a raw list of headers keeps its repeated names', async () => {
    const headers = ['Set-Cookie', 'a=1', 'Set-Cookie', 'b=2'];
    const { app, handler, url } = await serve((reply, body) =>
      body.then((chunk) => void reply.hijack().raw.writeHead(200, headers).end(chunk)),
    );
    const pending = fetch(url);
    await expect.poll(() => handler).toHaveBeenCalled();
    const [response] = await Promise.all([pending, app.close()]);
    expect([response.headers.get('connection'), ...response.headers.getSetCookie()]).toEqual(['close', 'a=1', 'b=2']);
  });

  test('of pipelined responses, only the last ends the connection', async () => {
    const { app, handler, url } = await serve((_, body) => body);
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.write(['/quick', '/', '/'].map((path) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`).join(''));
    await expect.poll(() => handler).toHaveBeenCalledTimes(2);
    const [received] = await Promise.all([text(socket), app.close()]);
    expect(received.match(/(?<=connection: )\S+/gi)).toEqual(['keep-alive', 'keep-alive', 'close']);
  });
});
