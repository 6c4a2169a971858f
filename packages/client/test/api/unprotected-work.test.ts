import { EventEmitter, once } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import type { HeldLock, LockClient } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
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

test.each<[string, string, (client: LockClient) => (...args: never[]) => Promise<unknown>]>([
  ['acquire', 'withLock(name, options, fn)', (client) => client.acquire.bind(client, 'a')],
  ['tryLock', 'withLock(name, { wait: 0 }, fn)', (client) => client.tryLock.bind(client, 'a')],
  ['acquireAll', 'withAll(names, options, fn)', (client) => client.acquireAll.bind(client, ['a'])],
  ['keyed.acquire', 'withLock(name, options, fn)', ({ keyed }) => keyed.acquire.bind(keyed, 'a')],
  ['semaphore.acquire', 'withPermit(options, fn)', (client) => ofSemaphore(client, 'acquire')],
  ['tryPermit', 'withPermit({ wait: 0 }, fn)', (client) => ofSemaphore(client, 'tryPermit')],
])('%s refuses a function, takes no lock, and suggests %s', async (call, advice, methodOf) => {
  const { world, cluster, client, warnings } = await setUp();
  const fn = vi.fn<() => void>();
  for (const args of [[fn], [{ lease: '1m' }, fn]])
    await expect(methodOf(client)(...(args as never[]))).rejects.toMatchObject({
      code: 'LOCKD_INVALID',
      message: expect.stringContaining(`\`${call}\` only returns a lock, and runs no function: use ${advice}`),
    });
  await world.settle();
  expect([cluster.holder('a'), fn.mock.calls, warnings()]).toEqual([undefined, [], []]);
});

/** A leader that returns is refused unless it has read its signal. The result has the parameter count of `body`. */
function readingSignal<Work extends Body>(body: Work): Work {
  return new Proxy(body, {
    apply: (target, self, args: [HeldLock]) => args[0].signal && Reflect.apply(target, self, args),
  });
}

function ofSemaphore(client: LockClient, call: 'acquire' | 'tryPermit'): () => Promise<unknown> {
  const semaphore = client.semaphore('a', { limit: 2 });
  return semaphore[call].bind(semaphore);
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
const observable = { subscribe: nothing, pipe: nothing };
const events = (body: ReadableStream | string | null = new ReadableStream(), type = 'text/event-stream') =>
  new Response(body, { headers: { 'content-type': type } });
const fetched = await fetch('data:text/event-stream,');
/** A leader that returns gets a warning of its own. */
const isOfWork = (warning: string): boolean => !warning.startsWith('LOCKD_LEADER_RETURNED');

const CORRECT: Readonly<Record<string, Body>> = {
  'a primitive': () => null,
  'an iterator of finished work': () => [1].values(),
  'a generator that was read': () => [...rows()],
  'a stream that was opened': () => new Readable(),
  'a stream to write to': () => new PassThrough(),
  'a pipe that has ended': () => new PassThrough().pipe(new PassThrough()).end(),
  'a web stream of data': () => new Blob(['a']).stream(),
  'a response with JSON': () => Response.json({}),
  'a response without a type': () => new Response(new ReadableStream()),
  'a response of a similar type': () => events('', 'text/event-streams'),
  'an event stream that was read': (_lock: HeldLock, response = events('')) => response.text().then(() => response),
  'an event stream without a body': () => events(null),
  'an event stream inside an object': () => ({ response: events() }),
  'a record of a response': () => ({ bodyUsed: false, headers: { 'content-type': 'text/event-stream' } }),
  'a page of results': () => ({ data: [1], [Symbol.asyncIterator]: stream }),
  'a lock with the name of a callback': (release: HeldLock) => release.token,
  // oxlint-disable-next-line unicorn/no-thenable -- as a query builder is
  'a query builder': () => ({ ...observable, then: (resolve: Done) => resolve() }),
  'a Redis client': () => Object.assign(new EventEmitter(), { subscribe: nothing }),
  'a NATS client': () => ({ subscribe: nothing, publish: nothing }),
  'a store': () => ({ subscribe: nothing, getState: nothing }),
  'a subject': () => ({ ...observable, next: nothing }),
  'a proxy that throws': () => new Proxy({}, { has: refuse, getPrototypeOf: refuse }),
  'a proxy that has everything': () => new Proxy({}, { has: () => true }),
  'a getter that throws': () => Object.defineProperty({ next: nothing }, Symbol.toStringTag, { get: refuse }),
  'a function behind a proxy': new Proxy(nothing, { get: refuse }),
  'a parameter with a default': (_lock: HeldLock, options: object = {}) => nothing(options),
  'a promise or a callback': (_lock: HeldLock, callback?: Done) => Promise.resolve().then(callback),
  'an optional callback': async (_lock: HeldLock, done?: Done) => done?.(),
  'a promise around a callback': (lock: HeldLock) => new Promise((done) => done(lock)),
};

describe.each<[string, (client: LockClient, name: string, body: () => unknown) => Promise<unknown>]>([
  ['withLock', (client, name, body) => client.withLock(name, body)],
  ['withAll', (client, name, body) => client.withAll([name, 'other'], body)],
  ['withPermit', (client, name, body) => client.semaphore(name, { limit: 2 }).withPermit(body)],
  ['once', (client, name, body) => client.once(name, { key: 'k', keep: '1d' }, body)],
  ['cronJob', (client, name, body) => client.cronJob(name, { key: '2027-03-01' }, body)],
  ['schedule', (client, name, body) => client.schedule(name, '@monthly', { timeZone: 'UTC' }, body).runNow()],
  ['election.run', (client, name, body) => client.election(name).run(readingSignal(body))],
  ['locks.request', (client, name, body) => client.locks.request(name, body)],
])('%s', (call, run) => {
  test.each<[string, string, Body]>([
    ['a generator function', 'a generator', rows],
    ['a promise of an async generator', 'a generator', async () => stream()],
    ['a transpiled generator', 'a generator', () => ({ next: nothing, throw: nothing, [Symbol.iterator]: rows })],
    ['an observable', 'an observable', () => observable],
    ['a promise of an observable', 'an observable', async () => ({ subscribe: nothing, pipe: nothing })],
  ])('rejects %s, frees the lock, and records no job', async (_, what, body) => {
    const { world, cluster, client, warnings } = await setUp();
    const result = outcome(run(client, 'a', body));
    await world.settle();
    expect(result.error).toMatchObject({
      code: 'LOCKD_INVALID',
      outcome: 'unknown',
      message: expect.stringMatching(`\`${call}\` for "a" returned ${what}`),
    });
    const { completions } = await soon(world, client.inspect('a'));
    expect(completions?.filter(({ key }) => !key.startsWith('lockd:schedule exists')) ?? []).toEqual([]);
    expect([cluster.holder('a'), warnings().filter(isOfWork)]).toEqual([undefined, []]);
  });

  test.each<[string, string, Body]>([
    ['an async iterable', 'an async iterable', () => ({ [Symbol.asyncIterator]: stream })],
    ['a running pipe', 'a stream', () => new PassThrough().pipe(new PassThrough())],
    ['a connectable observable', 'an observable', () => ({ ...observable, connect: nothing })],
    ['a fetched event stream', 'the Response of an event stream', () => fetched.clone()],
    ['`done` after the lock', 'a second parameter', (_lock: HeldLock, done: Done) => nothing(done)],
    ['`done` in a bound function', 'a second parameter', bound((_lock: HeldLock, done: Done) => nothing(done))],
    ['a minified callback', 'a second parameter', (a: HeldLock, b: Done) => nothing(a, () => b())],
  ])('succeeds with %s, and warns once for all names', async (_, what, body) => {
    const { world, client, warnings } = await setUp();
    for (const name of ['a', 'b']) await soon(world, run(client, name, body));
    expect(warnings().filter(isOfWork)).toEqual([
      expect.stringMatching(`^LOCKD_UNAWAITED_WORK .*\`${call}\` for "a" \\w+ ${what}`),
    ]);
  });

  const isRefused = call.startsWith('with');
  test.each(['text/event-stream', 'Text/Event-Stream ; charset=utf-8'])(
    `${isRefused ? 'rejects' : 'warns of'} a Response of the type "%s", and frees the lock`,
    async (type) => {
      const { world, cluster, client, warnings } = await setUp();
      const result = outcome(run(client, 'a', () => events(undefined, type)));
      await world.settle();
      const message = expect.stringContaining(`\`${call}\` for "a" returned the Response of an event stream`);
      const refusal = expect.objectContaining({ code: 'LOCKD_INVALID', outcome: 'unknown', message });
      expect([result.state, result.error, warnings().filter(isOfWork)]).toEqual(
        isRefused ? ['rejected', refusal, []] : ['fulfilled', undefined, [message]],
      );
      expect([cluster.holder('a'), cluster.holder('other')]).toEqual([undefined, undefined]);
    },
  );

  test('succeeds without a warning for correct functions and unusual results', async () => {
    const { world, client, warnings } = await setUp();
    for (const [name, body] of Object.entries(CORRECT)) await soon(world, run(client, name, body));
    expect(warnings().filter(isOfWork)).toEqual([]);
  });
});

test('a re-entry may return a generator to the outer holder', async () => {
  const { world, client, warnings } = await setUp();
  const read = async (lock: HeldLock) => [...(await client.withLock('a', { reentrant: lock }, rows))];
  expect([await soon(world, client.withLock('a', read)), warnings()]).toEqual([[1], []]);
});

test('a function may return a watch', async () => {
  const { world, client, warnings } = await setUp();
  const watch = () => client.watch('b');
  await soon(world, client.withLock('a', watch));
  expect(warnings()).toEqual([]);
});

describe('a leader', () => {
  test('whose function has returned unasked warns once, and its signal aborts', async () => {
    const { world, client, warnings } = await setUp();
    const terms: HeldLock[] = [];
    for (const name of ['a', 'a', 'b']) outcome(client.election(name).run((term) => terms.push(term) && term.signal));
    await world.settle();
    expect(warnings()).toEqual([
      expect.stringMatching(/^LOCKD_LEADER_RETURNED .* "a" has returned.*await term.release/),
    ]);
    expect(terms.map(({ signal }) => signal.reason.reason)).toEqual(['resigned', 'resigned', 'resigned']);
  });

  test('that releases its term resigns with its result, and without a warning', async () => {
    const { world, cluster, client, warnings } = await setUp();
    const result = await soon(
      world,
      client.election('a').run((term) => term.release().then(() => 7)),
    );
    expect([result, cluster.holder('a'), warnings()]).toEqual([7, undefined, []]);
  });

  test.each(['close()', 'a drain', 'the signal of run()', 'an announced steal'])(
    'that returns after %s causes no warning',
    async (cause) => {
      const { world, cluster, client, warnings, sleep } = await setUp();
      const other = await connecting(world, cluster, { random: undefined });
      const stop = new AbortController();
      const run = outcome(client.election('a').run(() => sleep(500), { signal: stop.signal }));
      await world.settle();
      if (cause === 'the signal of run()') stop.abort();
      else if (cause === 'an announced steal') outcome(other.acquire('a', { steal: '1m' }));
      else void client.close({ drain: cause === 'a drain' ? '1m' : 0 });
      await world.advance(600);
      expect([run.state, warnings()]).toEqual(['fulfilled', []]);
    },
  );

  test.each([false, true])('whose inner lock keeps timing out warns, unless it catches that (%s)', async (isCaught) => {
    const { world, cluster, client, warnings } = await setUp();
    cluster.occupy('ledger');
    void client.election('a').run(async () => {
      for (;;) await client.withLock('ledger', { wait: 500 }, nothing).catch(isCaught ? nothing : undefined);
    });
    await world.advance(6000);
    const warning = expect.stringMatching(/^LOCKD_UNHANDLED_ERROR .*"a".*"ledger" was not granted/s);
    expect(warnings()).toEqual(isCaught ? [] : [warning, warning, warning]);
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
  const onRealTime = { name: 'embed', realClock: world.clock };
  const client = await connecting(world, cluster, { clock: undefined, onReleaseError: nothing }, onRealTime);
  let isPrinted = false;
  warn.mockImplementation(() =>
    process.nextTick(() => {
      isPrinted = true;
    }),
  );
  cluster.intercept = (_, [type]) => type === 'complete';
  client.once('a', { key: 'k', keep: '1d' }, nothing).catch(nothing);
  await world.settle();
  const closing = client.close().then(() => isPrinted);
  await world.advance(6000);
  expect(await closing).toBe(true);
});
