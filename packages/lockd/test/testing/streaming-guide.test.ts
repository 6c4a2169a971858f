/** Runs the program of docs/guides/streaming.md as it is printed, with the real Hono and its server, in virtual time. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { checkDuration } from '@lockd/client/for-embed';
import { Hono } from 'hono';
import { streamSSE } from 'hono/streaming';
import { createShutdown } from 'lockd/shutdown';
import { testCluster } from 'lockd/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { realClock } from '../../src/support/clock.ts';
import { run } from '../support/guides.ts';
import { serveOnLoopback, urlOf } from '../support/hono.ts';

const WORDS = Array.from({ length: 20 }, (_, index) => `word ${index + 1}`);

/** Returns the data of each `text` event, and the name of each other event. */
const eventsIn = (body: string) =>
  [...body.matchAll(/^event: (.*)\ndata: (.*)\n\n/gm)].map(([, event, data]) => (event === 'text' ? data : event));
const eventsOf = async (response: Response | Promise<Response>) => eventsIn(await (await response).text());

async function setUp() {
  const cluster = await testCluster();
  onTestFinished(() => cluster.close());
  const provider = { wordMs: 100, failsAt: '' };
  const logged: string[] = [];

  async function sleep(_: number, chunk: { text: string }, { signal }: { signal: AbortSignal }) {
    if (!signal.aborted) await Promise.race([cluster.sleep(provider.wordMs), once(signal, 'abort')]);
    signal.throwIfAborted();
    if (chunk.text === provider.failsAt) throw new Error('the provider has failed');
    return chunk;
  }

  async function start() {
    const locks = await cluster.embed({ onReleaseError() {} });
    const exitOnSignals = vi.fn<(shutDown: () => Promise<void>, options?: { deadline: string }) => void>();
    const { app, server } = await run<{ app: Hono; server: Server }>(
      "from 'hono/streaming'",
      {
        ...{ Hono, streamSSE, serve: serveOnLoopback, createShutdown, exitOnSignals, sleep },
        ...{ embed: () => locks, process: { env: {} }, console: { error: logged.push.bind(logged) } },
      },
      '{ app, server }',
    );
    const [shutDown, options] = exitOnSignals.mock.calls[0]!;
    return {
      ...{ locks, shutDown, url: await urlOf(server) },
      deadlineMs: checkDuration(options?.deadline ?? '29s', 'deadline', 0),
      send: async (chat = 7, body = 'Hello') => await app.request(`/chats/${chat}/messages`, { method: 'POST', body }),
      stop: async () => await app.request('/chats/7/stop', { method: 'POST' }),
    };
  }

  const [first, second] = [await start(), await start()];
  const isLocked = async () => (await second.locks.inspect('chat:7')).holderCount > 0;
  return { cluster, provider, logged, first, second, isLocked };
}

/** Resolves when the headers have arrived. Unlike `fetch`, the agent lets a test choose the connection. */
async function post(url: string, agent: Agent): Promise<IncomingMessage> {
  return (await once(request(`${url}/chats/7/messages`, { method: 'POST', agent }).end('Hello'), 'response'))[0];
}

test('a chat streams one reply at a time, and refuses a message with 409 meanwhile', async () => {
  const { cluster, first, second } = await setUp();
  const reply = eventsOf(first.send());
  await cluster.advance(1900);
  expect((await second.send()).status).toBe(409);
  expect(await cluster.advanceUntil(reply)).toEqual([...WORDS, 'end']);
  expect(await cluster.advanceUntil(eventsOf(second.send()))).toEqual([...WORDS, 'end']);
});

test('a reader that does not read keeps no lock, and gets the whole reply later', async () => {
  const { cluster, first, isLocked } = await setUp();
  const response = await cluster.advanceUntil(first.send());
  await cluster.advance('3s');
  expect([await isLocked(), await eventsOf(response)]).toEqual([false, [...WORDS, 'end']]);
});

test.each([
  ['is complete', '', 'end'],
  ['fails', 'word 3', 'failed'],
])('a reply that %s takes only its real cost of the quota', async (_, failsAt, lastEvent) => {
  const { cluster, provider, first } = await setUp();
  Object.assign(provider, { wordMs: 1, failsAt });
  // This leaves room for nine estimates.
  await cluster.advanceUntil(eventsOf(first.send(1, 'x'.repeat(190_000))));
  for (let count = 0; count < 20; count++)
    expect((await cluster.advanceUntil(eventsOf(first.send()))).at(-1)).toBe(lastEvent);
  expect((await cluster.advanceUntil(first.send(7, 'x'.repeat(10_000)))).status).toBe(429);
});

test('an error before the first event gets status 500, whose response hides the message', async () => {
  const { cluster, provider, logged, first, isLocked } = await setUp();
  provider.failsAt = 'word 1';
  const response = await cluster.advanceUntil(first.send());
  expect([response.status, await response.text(), await isLocked()]).toEqual([500, '', false]);
  expect(logged).toEqual([expect.stringContaining('the provider has failed')]);
});

test('a message gets 503 from a closed client, and in an outage', async () => {
  const { cluster, first, second } = await setUp();
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  await first.locks.close();
  expect((await first.send()).status).toBe(503);
  await cluster.killLeader();
  await cluster.killLeader();
  expect((await cluster.advanceUntil(second.send())).status).toBe(503);
});

test('a reply whose lock is lost ends at once, as failed', async () => {
  const { cluster, first } = await setUp();
  const reply = eventsOf(first.send());
  await cluster.advance(250);
  await cluster.loseLock('chat:7');
  expect(await cluster.advanceUntil(reply)).toEqual(['word 1', 'word 2', 'failed']);
});

test('a stop on another instance ends the reply without an error, ahead of a waiting caller', async () => {
  const { cluster, logged, first, second } = await setUp();
  const reply = eventsOf(first.send());
  await cluster.advance(250);
  const waiting = second.locks.acquire('chat:7');
  await cluster.advance(10);
  expect((await cluster.advanceUntil(second.stop())).status).toBe(204);
  expect([await reply, (await waiting).held, logged]).toEqual([['word 1', 'word 2', 'end'], true, []]);
});

test('a stop also ends a reply that waits for the limiter', async () => {
  const { cluster, logged, first, second } = await setUp();
  await first.locks.limiter('model', { concurrency: 50 }).pause('1m');
  const reply = eventsOf(first.send());
  await cluster.advance(250);
  expect((await cluster.advanceUntil(second.stop())).status).toBe(204);
  expect([await cluster.advanceUntil(reply), logged]).toEqual([['end'], []]);
});

test('a disconnect ends the reply, and frees the chat', async () => {
  const { cluster, logged, first, isLocked } = await setUp();
  const responding = post(first.url, new Agent());
  await expect.poll(isLocked).toBe(true);
  await cluster.advance(250);
  (await responding).destroy();
  await expect.poll(isLocked).toBe(false);
  expect(logged).toEqual([]);
});

test('a shutdown lets a reply of 58 s finish, and refuses the next message on its connection with 503', {
  tags: 'thorough',
}, async () => {
  const { cluster, provider, logged, first, isLocked } = await setUp();
  // `requestDrain` runs on this clock.
  vi.spyOn(realClock, 'after').mockImplementation((ms, callback) => {
    let isCancelled = false;
    void cluster.sleep(ms).then(() => isCancelled || callback());
    return () => void (isCancelled = true);
  });
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  provider.wordMs = 2900;
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const [reply, next] = [post(first.url, agent).then(text), post(first.url, agent)];
  await expect.poll(isLocked).toBe(true);
  const shutdown = first.shutDown();
  await cluster.advance('59s');
  // The shutdown logs a warning when `requestDrain` ends.
  expect(warn).not.toHaveBeenCalled();
  expect(eventsIn(await reply)).toEqual([...WORDS, 'end']);
  expect((await next).resume().statusCode).toBe(503);
  await shutdown;
  expect(logged).toEqual([]);
  expect(first.deadlineMs).toBeGreaterThan(59_000);
});
