/** Routes of the real Hono that return an event stream from a call of the SDK. */
import type { LockClient } from '@lockd/client';
import { type Context, Hono } from 'hono';
import { streamSSE } from 'hono/streaming';
import { testCluster } from 'lockd/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { serveOnLoopback, urlOf } from '../../support/hono.ts';

type Call = <Value>(locks: LockClient, body: () => Value | Promise<Value>) => Promise<Value>;

async function setUp() {
  const cluster = await testCluster({ startDate: '2027-03-01T12:00:01Z' });
  onTestFinished(() => cluster.close());
  const locks = await cluster.connect();
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  let route: (c: Context) => Response | Promise<Response>;
  const app = new Hono()
    .get('/', (c) => route(c))
    .onError((error, c) => c.text(`${(error as NodeJS.ErrnoException).code} ${error.message}`, 500));
  const url = await urlOf(serveOnLoopback(app));
  return {
    cluster,
    locks,
    warnings: () => warn.mock.calls.map(([message, options]) => `${options?.code} ${String(message)}`),
    request: (handler: typeof route) => {
      route = handler;
      return fetch(url);
    },
  };
}

const greeting = (c: Context) => streamSSE(c, (stream) => stream.writeSSE({ data: 'hello' }));
const GREETING = 'data: hello\n\n';

describe.each<[string, Call]>([
  ['withLock', (locks, body) => locks.withLock('chat', body)],
  ['withAll', (locks, body) => locks.withAll(['chat', 'user'], body)],
  ['withPermit', (locks, body) => locks.semaphore('chat', { limit: 1 }).withPermit(body)],
])('%s', (name, call) => {
  test('refuses the result of streamSSE, also from a limiter inside it, and releases its lock', async () => {
    const { locks, request, warnings } = await setUp();
    const limiter = locks.limiter('model', { concurrency: 1 });
    for (const body of [greeting, (c: Context) => limiter.run(() => greeting(c))]) {
      const response = await request((c) => call(locks, () => body(c)));
      expect(await response.text()).toMatch(new RegExp(`^LOCKD_INVALID .*\`${name}\` for "chat".* event stream`));
      for (const lock of ['chat', 'user', 'model']) expect((await locks.inspect(lock)).holderCount).toBe(0);
    }
    expect(warnings()).toEqual([]);
  });

  test('inside the function that writes the stream holds its lock until the stream ends', async () => {
    const { locks, request, warnings } = await setUp();
    const end = Promise.withResolvers<void>();
    const response = await request((c) =>
      streamSSE(c, (stream) => call(locks, () => stream.writeSSE({ data: 'hello' }).then(() => end.promise))),
    );
    await expect.poll(async () => (await locks.inspect('chat')).holderCount).toBe(1);
    end.resolve();
    expect([await response.text(), (await locks.inspect('chat')).holderCount, warnings()]).toEqual([GREETING, 0, []]);
  });

  test('accepts { response }, and a stream that its function has read', async () => {
    const { locks, request, warnings } = await setUp();
    const wrapped = await request(async (c) => (await call(locks, () => ({ response: greeting(c) }))).response);
    const read = await request(async (c) => {
      const response = greeting(c);
      return c.text(String((await call(locks, () => response.text().then(() => response))).status));
    });
    expect([await wrapped.text(), await read.text(), warnings()]).toEqual([GREETING, '200', []]);
  });
});

test.each<[string, (locks: LockClient, body: () => Response) => Promise<unknown>]>([
  ['once', (locks, body) => locks.once('chat', { key: 'k', keep: '1h' }, body)],
  ['keyed.withLock', async ({ keyed }, body) => keyed.withLock(await keyed.acquire('chat', { lease: '1m' }), body)],
  [
    'each',
    (locks, body) =>
      locks
        .schedule('chat', '@monthly', { timeZone: 'UTC' }, ({ each }) => each('send', [1], { id: String }, body))
        .runNow(),
  ],
])('%s, whose work an error would repeat, warns of the stream and leaves it intact', async (name, call) => {
  const { locks, request, warnings } = await setUp();
  const response = await request(async (c) => {
    const stream = greeting(c);
    await call(locks, () => stream);
    return stream;
  });
  expect([await response.text(), warnings()]).toEqual([
    GREETING,
    [expect.stringMatching(`^LOCKD_UNAWAITED_WORK .*\`${name}\` .* event stream`)],
  ]);
});

test.each<[string, Call]>([
  ['a limiter', (locks, body) => locks.limiter('model', { rate: 1, per: '1s' }).run(body)],
  ['a re-entry', async (locks, body) => await locks.withLock('chat', { reentrant: await locks.acquire('chat') }, body)],
])('%s may return the stream', async (_, call) => {
  const { locks, request, warnings } = await setUp();
  const response = await request((c) => call(locks, () => greeting(c)));
  expect([await response.text(), warnings()]).toEqual([GREETING, []]);
});

// The Response of Hono's server builds its headers and its body only when they are read.
test.each<[string, (c: Context) => Response]>([
  ['JSON', (c) => c.json({ ok: true }, 201)],
  ['text', (c) => c.text('ok')],
  ['bytes', () => new Response(new Uint8Array([111, 107]))],
  ['no body', (c) => c.body(null, 204)],
])('the check does not change a response with %s', async (_, respond) => {
  const { locks, request } = await setUp();
  const contentOf = async (response: Response) => [
    response.status,
    [...response.headers].filter(([name]) => name !== 'date'),
    await response.text(),
  ];
  const locked = await contentOf(await request((c) => locks.withLock('chat', () => respond(c))));
  expect(locked).toEqual(await contentOf(await request(respond)));
});
