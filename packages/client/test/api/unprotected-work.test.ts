import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough, Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import type { HeldLock, LockClient } from '@lockd/client';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { OUTER_CALL } from '../../src/api/options/option-names.ts';
import { connected, connecting, outcome, soon } from '../support/setup.ts';

async function setUp() {
  const scene = await connected({ onReleaseError: () => {} });
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  return {
    ...scene,
    warn,
    warnings: () => warn.mock.calls.map(([message, options]) => `${options?.code} ${String(message)}`),
    sleep: (ms: number) => new Promise<void>((resolve) => scene.world.clock.after(ms, resolve)),
  };
}

type Body = (...args: never[]) => unknown;
type Done = () => void;
const nothing: (...args: unknown[]) => void = () => {};
const bound = (body: Body): Body => body.bind(null);
const refuse = (): never => {
  throw new Error('refused');
};
function* rows() {
  yield 1;
}
async function* stream() {
  yield 1;
}
const observable = { subscribe: nothing, '@@observable': nothing };

const CORRECT: Readonly<Record<string, Body>> = {
  'a primitive': () => null,
  'an iterator of finished work': () => [1].values(),
  'a generator that was read': () => [...rows()],
  'a stream that was opened': () => new Readable(),
  'a stream to write to': () => new PassThrough(),
  'a pipe that has ended': () => new PassThrough().pipe(new PassThrough()).end(),
  'a web stream of data': () => new Blob(['a']).stream(),
  'a page of results': () => ({ data: [1], [Symbol.asyncIterator]: stream }),
  'a lock with the name of a callback': (release: HeldLock) => release.token,
  'a bound function with an optional parameter': bound((_lock: HeldLock, limit?: number) => limit ?? 1),
  // oxlint-disable-next-line unicorn/no-thenable -- as a query builder is
  'a query builder': () => ({ ...observable, pipe: nothing, then: (resolve: Done) => resolve() }),
  'a Redis client': () => Object.assign(new EventEmitter(), { subscribe: nothing }),
  'a NATS client': () => ({ subscribe: nothing, publish: nothing }),
  'a store': () => ({ ...observable, getState: nothing }),
  'a subject': () => ({ ...observable, next: nothing }),
  'a proxy that throws': () => new Proxy({}, { has: refuse, getPrototypeOf: refuse }),
  'a proxy that has everything': () => new Proxy({}, { has: () => true }),
  'a getter that throws': () => Object.defineProperty({ next: nothing }, Symbol.toStringTag, { get: refuse }),
  'a function behind a proxy': new Proxy(nothing, { get: refuse }),
  'a mock function': vi.fn<Body>((_lock: HeldLock, _more: unknown) => 1),
  'an optional parameter': (_lock: HeldLock, options?: object) => nothing(options),
  'an optional function': (_lock: HeldLock, format?: Done) => (format ? format() : 1),
  'a promise or a callback': (_lock: HeldLock, callback?: Done) => Promise.resolve().then(callback),
  'an optional callback': async (_lock: HeldLock, done?: Done) => done?.(),
  'a promise around a callback': (lock: HeldLock) => new Promise((done) => done(lock)),
};

describe.each<[string, (client: LockClient, name: string, body: () => unknown) => Promise<unknown>]>([
  ['withLock', (client, name, body) => client.withLock(name, body)],
  ['withAll', (client, name, body) => client.withAll([name, 'other'], body)],
  ['withPermit', (client, name, body) => client.semaphore(name, { limit: 2 }).withPermit(body)],
  ['once', (client, name, body) => client.once(name, { key: 'k' }, body)],
  ['cronJob', (client, name, body) => client.cronJob(name, { key: '2027-03-01' }, body)],
  ['schedule', (client, name, body) => client.schedule(name, '@monthly', body).runNow()],
  ['election.run', (client, name, body) => client.election(name).run(body)],
  ['locks.request', (client, name, body) => client.locks.request(name, body)],
])('%s', (call, run) => {
  test.each<[string, string, Body]>([
    ['a generator function', 'a generator', rows],
    ['a promise of an async generator', 'a generator', async () => stream()],
    ['a transpiled generator', 'a generator', () => ({ next: nothing, throw: nothing, [Symbol.iterator]: rows })],
    ['an async iterable', 'an async iterable', () => ({ [Symbol.asyncIterator]: stream })],
    ['a running pipe', 'a stream', () => new PassThrough().pipe(new PassThrough())],
    ['an observable', 'an observable', () => observable],
    ['a piped subject', 'an observable', () => ({ ...observable, next: nothing, operator: nothing })],
    ['a promise of an observable', 'an observable', async () => ({ subscribe: nothing, pipe: nothing })],
    ['`done` after the lock', 'a callback', (_lock: HeldLock, done: Done) => nothing(done)],
    ['`done` alone', 'a callback', (done: Done) => nothing(done)],
    ['`done` in an async function', 'a callback', async (_lock: HeldLock, done: Done) => nothing(done)],
    ['`done` in a bound function', 'a callback', bound((_lock: HeldLock, done: Done) => nothing(done))],
    ['`done` after a comment', 'a callback', runInThisContext('(lock, /* (error) */ done) => void [done]')],
    ['a callback named $', 'a callback', (a: HeldLock, $: Done) => nothing(a, () => $())],
    ['a minified callback', 'a callback', (a: HeldLock, b: Done) => nothing(a, () => b())],
  ])('succeeds with %s, and warns once for all names', async (_, what, body) => {
    const { world, client, warnings } = await setUp();
    for (const name of ['a', 'b']) await soon(world, run(client, name, body));
    expect(warnings()).toEqual([expect.stringMatching(`^LOCKD_UNAWAITED_WORK .*\`${call}\` for "a" \\w+ ${what}`)]);
  });

  test('succeeds without a warning for correct functions and unusual results', async () => {
    const { world, client, warnings } = await setUp();
    for (const [name, body] of Object.entries(CORRECT)) await soon(world, run(client, name, body));
    expect(warnings()).toEqual([]);
  });
});

test('a re-entry may return a generator to the outer holder', async () => {
  const { world, client, warnings } = await setUp();
  const read = async () => [...(await client.withLock('a', { reentrant: true }, rows))];
  expect([await soon(world, client.withLock('a', read)), warnings()]).toEqual([[1], []]);
});

test('a function may return a watch', async () => {
  const { world, client, warnings } = await setUp();
  const watch = () => client.watch('b');
  await soon(world, client.withLock('a', watch));
  expect(warnings()).toEqual([]);
});

describe('a leader', () => {
  type Lead = (term: HeldLock, sleep: (ms: number) => Promise<void>) => unknown;
  const poll: Lead = async ({ signal }, sleep) => {
    for (let count = 0; count < 5 && !signal.aborted; count++) await sleep(100);
  };
  const consume: Lead = async (term, sleep) => {
    await sleep(100);
    term.signal.addEventListener('abort', nothing);
  };
  const consumer = { stop() {} };
  const query = { cancel() {} };
  const listenAndAwait =
    (listener: Done): Lead =>
    ({ signal }, sleep) => {
      signal.addEventListener('abort', listener);
      return sleep(100);
    };
  function startInterval(): NodeJS.Timeout {
    const timer = setInterval(nothing, 1000);
    onTestFinished(() => clearInterval(timer));
    return timer;
  }
  async function warningsOf(lead: Lead): Promise<string[]> {
    const { world, client, warnings, sleep } = await setUp();
    const runs = ['a', 'b'].map((name) => client.election(name).run((term) => lead(term, sleep)));
    await world.advance(1000);
    await Promise.all(runs);
    return warnings();
  }

  test.each<[string, Lead]>([
    ['adds an abort listener', ({ signal }) => signal.addEventListener('abort', nothing)],
    ['starts a timer with its signal', ({ signal }) => void delay(1, undefined, { signal })],
    ['sets onabort', ({ signal }) => void Object.assign(signal, { onabort: nothing })],
    ['awaits only the start of a consumer', consume],
    ['does not await the start of a consumer', (term, sleep) => void consume(term, sleep)],
    ['listens before it starts a consumer', listenAndAwait(() => consumer.stop())],
    ['listens with a bound method', listenAndAwait(consumer.stop.bind(consumer))],
    [
      'sets onabort before it starts a consumer',
      ({ signal }, sleep) => {
        Object.assign(signal, { onabort: () => consumer.stop() });
        return sleep(100);
      },
    ],
    ['starts an interval without its signal', () => void startInterval()],
    [
      'starts a process without its signal',
      async () => {
        const exit = once(spawn(process.execPath, ['--version'], { stdio: 'ignore' }), 'exit');
        onTestFinished(() => exit.then(nothing));
      },
    ],
    ['does not await its loop', (term, sleep) => void poll(term, sleep)],
  ])('that %s and returns causes one warning', async (_, lead) => {
    expect(await warningsOf(lead)).toEqual([expect.stringMatching(/^LOCKD_LEADER_RETURNED .* "a" has returned/)]);
  });

  test.each<[string, Lead]>([
    ['does one synchronous job', ({ signal }) => signal.throwIfAborted()],
    ['awaits its loop', poll],
    ['leaves the listener that cancels an awaited query', listenAndAwait(() => query.cancel())],
    [
      'awaits a query whose pool starts an interval',
      (_, sleep) => Promise.resolve(startInterval()).then(() => sleep(1)),
    ],
    ['clears its interval', () => Promise.resolve(startInterval()).then(clearInterval)],
    ['clears onabort', ({ signal }) => void Object.assign(signal, { onabort: nothing }, { onabort: null })],
    ['leaves the listener of an awaited job', ({ signal }, sleep) => Promise.race([once(signal, 'abort'), sleep(1)])],
    [
      'removes its listener',
      ({ signal }) => {
        signal.addEventListener('abort', nothing);
        signal.removeEventListener('abort', nothing);
      },
    ],
  ])('that %s causes no warning', async (_, lead) => {
    expect(await warningsOf(lead)).toEqual([]);
  });

  test('that passes its signal to timers and fetch causes no warning', async () => {
    const { world, client, warnings } = await setUp();
    const server = createServer((_, response) => response.setHeader('connection', 'close').end('ok'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    for (const job of [
      (signal: AbortSignal) => fetch('data:,ok', { signal }),
      (signal: AbortSignal) => delay(1, undefined, { signal }),
      (signal: AbortSignal) => fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { signal }),
    ]) {
      const run = outcome(client.election('a').run<unknown>(({ signal }) => job(signal)));
      while (run.state === 'pending') await Promise.all([world.settle(), delay(1)]);
      expect([run.state, warnings()]).toEqual(['fulfilled', []]);
    }
  });

  test.each([false, true])('whose inner lock keeps timing out warns, unless it catches that (%s)', async (isCaught) => {
    const { world, cluster, client, warnings } = await setUp();
    cluster.occupy('ledger');
    void client.election('a').run(async () => {
      for (;;) await client.withLock('ledger', { wait: 500 }, nothing).catch(isCaught ? nothing : undefined);
    });
    await world.advance(3000);
    expect(warnings()).toEqual([]);
    await world.advance(6000);
    const warning = expect.stringMatching(/^LOCKD_LEADER_RESTARTS .*"a".*LOCKD_WAIT_TIMEOUT: "ledger"/);
    expect(warnings()).toEqual(isCaught ? [] : [warning]);
  });

  test('that often loses its own lock causes no warning', async () => {
    const { world, cluster, client, warnings } = await setUp();
    void client.election('a').run(({ signal }) => once(signal, 'abort').then(() => signal.throwIfAborted()));
    for (let count = 0; count < 5; count++) {
      await world.advance(1500);
      cluster.take('a', 'stolen');
    }
    expect(warnings()).toEqual([]);
  });
});

describe('a Web Lock', () => {
  const forever = (): Promise<never> => new Promise(nothing);

  test.each(['stolen', 'expired'])('that is %s warns if its signal is unread', async (how) => {
    const { world, cluster, client, warnings } = await setUp();
    for (const name of ['a', 'b']) client.locks.request(name, forever).catch(nothing);
    await world.settle();
    if (how === 'stolen') cluster.take('web-locks:a', how);
    else for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    await world.advance(20_000);
    await delay(1);
    const lost = how === 'stolen' ? ['a'] : ['a', 'b'];
    expect(warnings()).toEqual(
      lost.map((name) => expect.stringMatching(`^LOCKD_WEB_LOCK_LOST lock "web-locks:${name}".*election`)),
    );
  });

  test('does not warn if its signal was read, the rejection ends the callback, or the client closes', async () => {
    const { world, cluster, client, warnings } = await setUp();
    const stop = new AbortController();
    client.locks.request('read', ({ signal }) => once(signal, 'abort').then(forever)).catch(nothing);
    client.locks.request('handled', () => once(stop.signal, 'abort')).catch(() => stop.abort());
    client.locks.request('closed', forever).catch(nothing);
    await world.settle();
    for (const name of ['read', 'handled']) cluster.take(`web-locks:${name}`, 'stolen');
    await world.settle();
    await soon(world, client.close({ force: true }));
    await delay(1);
    expect(warnings()).toEqual([]);
  });
});

test('the warning of an unrecorded result is printed before close() resolves, when the process may exit', async () => {
  const { world, cluster, warn } = await setUp();
  // Like the client of embed(), this one takes its clock for real time.
  const onRealTime = { clock: undefined, [OUTER_CALL]: { name: 'embed', realClock: world.clock } };
  const client = await connecting(world, cluster, { ...onRealTime, onReleaseError: nothing });
  let isPrinted = false;
  warn.mockImplementation(() =>
    process.nextTick(() => {
      isPrinted = true;
    }),
  );
  cluster.intercept = (_, [type]) => type === 'complete';
  client.once('a', { key: 'k' }, nothing).catch(nothing);
  await world.settle();
  const closing = client.close().then(() => isPrinted);
  await world.advance(6000);
  expect(await closing).toBe(true);
});
