/// <reference lib="dom" />
import { LockLost, type WebLock, type WebLockOptions } from '@lockd/client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { Deferred } from '../../src/errors/deferred.ts';
import { connected, connecting, outcome, type Scene } from '../support/setup.ts';
import { fixedRandom } from '../support/world.ts';

/** The names that the Web Locks "a" and "b" have in the cluster. */
const A = 'web-locks:a';
const B = 'web-locks:b';

const never = (): Promise<never> => new Promise(() => {});
const untilLost = ({ signal }: WebLock): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

/** Code written for browsers. The compiler checks that `client.locks` is a `LockManager`. */
async function writtenForBrowsers(locks: LockManager): Promise<unknown[]> {
  const name = await locks.request('seat', { mode: 'shared' }, async (lock) => lock?.name);
  const isFree: boolean = await locks.request('seat', { ifAvailable: true }, (lock) => lock !== null);
  const { held = [] } = await locks.request('seat', () => locks.query());
  return [name, isFree, held.map((lock) => lock.name)];
}

test('a program written for navigator.locks runs unchanged on client.locks', async () => {
  const { world, client } = await connected();
  const running = outcome(writtenForBrowsers(client.locks));
  await world.settle();
  expect(running).toEqual({ state: 'fulfilled', value: ['seat', true, ['seat']] });
});

describe('a request', () => {
  test("locks.request() holds the lock until the callback's promise settles, and settles after the release", async () => {
    const { world, cluster, client } = await connected();
    const work = new Deferred<number>();
    const running = outcome(client.locks.request('a', () => work.promise).then((value) => [value, cluster.holder(A)]));
    await world.settle();
    expect(cluster.holder(A)).toBeDefined();
    work.resolve(42);
    await world.settle();
    expect(running.value).toEqual([42, undefined]);
  });

  test.each([
    [
      'throws',
      () => {
        throw new Error('mine');
      },
    ],
    ['rejects', () => Promise.reject(new Error('mine'))],
  ])(
    'if the callback of locks.request() fails (it %s), the request rejects with that error and the lock is released',
    async (_, callback) => {
      const { world, cluster, client } = await connected();
      const running = outcome(client.locks.request('a', callback));
      await world.settle();
      expect(running.error).toEqual(new Error('mine'));
      expect(cluster.holder(A)).toBeUndefined();
    },
  );

  test('locks.request() passes the name, mode and fencing token to its callback', async () => {
    const { world, cluster, client } = await connected();
    const seen: WebLock[] = [];
    const options: { mode: 'shared' | 'exclusive' } = { mode: 'shared' };
    void client.locks.request('a', options, (lock) => {
      seen.push(lock);
      return never();
    });
    options.mode = 'exclusive';
    await world.settle();
    expect(seen).toMatchObject([{ name: 'a', mode: 'shared', token: cluster.holder(A)?.token }]);
  });

  test('a nested locks.request() for the same name waits, and is not treated as a deadlock', async () => {
    const { world, cluster, client } = await connected();
    const order: string[] = [];
    const running = outcome(
      client.locks.request('a', async () => {
        void client.locks.request('a', () => void order.push('inner'));
        await client.inspect(A);
        order.push('outer');
      }),
    );
    await world.settle();
    expect([running.state, order]).toEqual(['fulfilled', ['outer', 'inner']]);
    // If the held locks were sent, the server would reject the request as a deadlock.
    expect(cluster.sent('acquire').map((message) => message[7])).toEqual([null, null]);
  });

  test('a waiting locks.request() queues again when the server times out its wait or ends its session', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy(A);
    const running = outcome(client.locks.request('a', () => 'granted'));
    await world.advance(60_000);
    cluster.endWait(client.session, 1);
    await world.settle();
    expect([cluster.waiters(A), cluster.sent('acquire').length]).toEqual([1, 2]);
    cluster.endSession(client.session, true);
    await world.settle();
    expect([cluster.waiters(A), cluster.sent('acquire').length]).toEqual([1, 3]);
    free();
    await world.settle();
    expect(running.value).toBe('granted');
  });

  test('locks.request() accepts any string as a name, even the empty one, and does not conflict with acquire() of that name', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy('a');
    const names: string[] = [];
    for (const name of ['', 'a', '\ud800', ' -'])
      void client.locks.request(name, (lock) => {
        names.push(lock.name);
      });
    await world.settle();
    expect(names).toEqual(['', 'a', '\ud800', ' -']);
  });
});

describe('options', () => {
  test('locks.request() with `ifAvailable` calls the callback with null if the lock is busy, and returns its result', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy(A);
    const ask = (): Promise<string> =>
      client.locks.request('a', { ifAvailable: true }, (lock) => (lock === null ? 'busy' : 'free'));
    const busy = outcome(ask());
    await world.settle();
    expect([busy.value, cluster.waiters(A)]).toEqual(['busy', 0]);
    free();
    const available = outcome(ask());
    await world.settle();
    expect(available.value).toBe('free');
  });

  test('locks.request() with `ifAvailable` rejects, instead of passing null, if the cluster does not respond', async () => {
    const { world, cluster, client } = await connected();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    const callback = vi.fn<() => void>();
    const running = outcome(client.locks.request('a', { ifAvailable: true }, callback));
    await world.advance(60_000);
    expect(running.error).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
    expect(callback).not.toHaveBeenCalled();
  });

  test('locks.request() sends its `steal` option to the server', async () => {
    const { world, cluster, client } = await connected();
    const running = outcome(client.locks.request('a', { steal: true }, () => 'taken'));
    await world.settle();
    expect(running.value).toBe('taken');
    expect(cluster.sent('acquire')[0]?.[7]).toEqual({ steal: true });
  });

  const { signal } = new AbortController();
  test.each<[string, string, WebLockOptions]>([
    ['a name that begins with "-"', '-a', {}],
    ['steal with ifAvailable', 'a', { steal: true, ifAvailable: true }],
    ['steal of a shared lock', 'a', { steal: true, mode: 'shared' }],
    ['steal with a signal', 'a', { steal: true, signal }],
    ['ifAvailable with a signal', 'a', { ifAvailable: true, signal }],
  ])('locks.request() rejects unsupported arguments (%s) with a NotSupportedError', async (_, name, options) => {
    const { world, cluster, client } = await connected();
    const callback = vi.fn<() => void>();
    const running = outcome(client.locks.request(name, options, callback));
    await world.settle();
    expect(running.error).toBeInstanceOf(DOMException);
    expect(running.error).toMatchObject({ name: 'NotSupportedError' });
    expect([cluster.sent('acquire'), callback.mock.calls]).toEqual([[], []]);
  });

  test('locks.request() coerces its options as browsers do, including inherited properties and truthy values', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy(A);
    const ask = (options: unknown): { readonly value?: unknown } =>
      outcome(client.locks.request('a', options as { ifAvailable: true }, (lock) => lock?.mode ?? null));
    const tried = ask({ ifAvailable: 1 });
    await world.settle();
    expect(tried).toMatchObject({ value: null });
    free();
    const inherited = ask(Object.create({ mode: 'shared' }));
    const nothing = [ask(null), ask({ mode: undefined, ifAvailable: '' })];
    await world.settle();
    expect([inherited, ...nothing].map(({ value }) => value)).toEqual(['shared', 'exclusive', 'exclusive']);
    const name = { toString: () => 'text', valueOf: () => 'value' } as unknown as string;
    const named = outcome(client.locks.request(name, (lock) => lock.name));
    await world.settle();
    expect(named.value).toBe('text');
  });

  test.each<[string, readonly unknown[], RegExp]>([
    ['a mode that is null', ['a', { mode: null }, () => {}], /'exclusive' or 'shared'/],
    ['a signal that is null', ['a', { signal: null }, () => {}], /an AbortSignal/],
    ['no callback', ['a'], /a function as its callback/],
    ['options instead of a callback', ['a', {}], /a function as its callback/],
    ['options that are not an object', ['a', 'shared', () => {}], /an object as its options/],
    ['an unknown mode', ['a', { mode: 'open' }, () => {}], /'exclusive' or 'shared'/],
    ['a signal that is not an AbortSignal', ['a', { signal: 'stop' }, () => {}], /an AbortSignal/],
    ['a name that is too long for the service', ['a'.repeat(503), () => {}], /at most 502 bytes/],
  ])(
    'locks.request() rejects invalid arguments (%s) with a TypeError that describes the valid input',
    async (_, args, message) => {
      const { world, cluster, client } = await connected();
      const running = outcome(client.locks.request(...(args as [string, () => void])));
      await world.settle();
      expect(running.error).toBeInstanceOf(TypeError);
      expect(running.error).toMatchObject({ message: expect.stringMatching(message) });
      expect(cluster.sent('acquire')).toEqual([]);
    },
  );
});

describe('a signal', () => {
  test('a waiting locks.request() rejects with the abort reason of its signal, even if that aborted before the call', async () => {
    const { world, cluster, client } = await connected();
    cluster.occupy(A);
    const controller = new AbortController();
    const callback = vi.fn<() => void>();
    const ask = () => outcome(client.locks.request('a', { signal: controller.signal }, callback));
    const waiting = ask();
    await world.settle();
    // Abort with a LockLost, as the signal of another lock would. It must not be mistaken for a retryable error.
    const reason = new LockLost('stolen', 'other', 1);
    controller.abort(reason);
    const late = ask();
    await world.settle();
    expect([waiting.error, late.error]).toEqual([reason, reason]);
    expect([cluster.waiters(A), callback.mock.calls]).toEqual([0, []]);
  });

  test('if its signal aborts between the grant and the callback, locks.request() releases the lock and skips the callback', async () => {
    const { world, cluster, client } = await connected();
    const controller = new AbortController();
    const callback = vi.fn<() => void>();
    // Both locks are granted in one frame, so the first callback aborts the signal after the second grant.
    void client.locks.request('a', () => controller.abort());
    const late = outcome(client.locks.request('b', { signal: controller.signal }, callback));
    await world.settle();
    expect(late.error).toBe(controller.signal.reason);
    expect([cluster.holder(B), callback.mock.calls]).toEqual([undefined, []]);
    expect(cluster.sent('acquire').map((message) => message[4])).toEqual([A, B]);
    expect(cluster.grants).toHaveLength(2);
  });

  test('aborting the signal of locks.request() has no effect once the callback has started', async () => {
    const { world, cluster, client } = await connected();
    const controller = new AbortController();
    const running = outcome(client.locks.request('a', { signal: controller.signal }, never));
    await world.settle();
    controller.abort();
    await world.settle();
    expect(running.state).toBe('pending');
    expect(cluster.holder(A)).toBeDefined();
  });
});

describe('a lost lock', () => {
  test("if its lock is stolen, locks.request() rejects immediately with an AbortError, and aborts the running callback's signal", async () => {
    const { world, cluster, client } = await connected();
    const work = new Deferred<string>();
    let lock: WebLock | undefined;
    const running = outcome(
      client.locks.request('a', (granted) => {
        lock = granted;
        return work.promise;
      }),
    );
    await world.settle();
    cluster.take(A, 'stolen');
    await world.settle();
    expect(running.error).toBeInstanceOf(DOMException);
    expect(running.error).toMatchObject({ name: 'AbortError', cause: { code: 'LOCKD_LOST', reason: 'stolen' } });
    expect(lock?.signal.aborted).toBe(true);
    // This late rejection is ignored, and is not unhandled.
    work.reject(new Error('too late'));
    await world.settle();
    expect(cluster.sent('release')).toEqual([]);
  });

  test('locks.request() rejects and skips the callback if the lock is stolen before the callback starts', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire') return false;
      const [, session, handle] = message;
      connection.push(['granted', session, handle, 7, null], ['ended', session, handle, 'stolen']);
      return true;
    };
    const callback = vi.fn<() => void>();
    const running = outcome(client.locks.request('a', callback));
    await world.settle();
    expect(running.error).toMatchObject({ name: 'AbortError', cause: { reason: 'stolen', token: 7 } });
    expect(callback).not.toHaveBeenCalled();
  });

  test('locks.request() rejects with an AbortError if the session expires while no node responds', async () => {
    const { world, cluster, client } = await connected();
    const running = outcome(client.locks.request('a', untilLost));
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    await world.advance(15_000);
    expect(running.error).toMatchObject({ name: 'AbortError', cause: { reason: 'session-expired' } });
  });

  test('locks.request() rejects if the lock expired during a process pause, even though the callback resolves', async () => {
    const { world, client } = await connected();
    const work = new Deferred<string>();
    const running = outcome(client.locks.request('a', () => work.promise));
    await world.settle();
    world.clock.freeze(60_000);
    work.resolve('done');
    await world.settle();
    expect(running.error).toMatchObject({ name: 'AbortError' });
  });
});

describe('the calls of one client take effect in order', () => {
  test('a locks.request() with `ifAvailable` gets null if it is made just before the same client releases the lock', async () => {
    const { world, client } = await connected();
    const work = new Deferred<void>();
    const first = outcome(client.locks.request('a', () => work.promise));
    await world.settle();
    const second = outcome(client.locks.request('a', { ifAvailable: true }, (lock) => lock));
    work.resolve();
    await world.settle();
    expect([first.state, second.value]).toEqual(['fulfilled', null]);
  });

  test('locks.query() reflects the requests and releases that the same client made before it', async () => {
    const { world, client } = await connected();
    const work = new Deferred<void>();
    void client.locks.request('a', () => work.promise);
    void client.locks.request('a', never);
    void client.locks.request('b', never);
    const before = outcome(client.locks.query());
    await world.settle();
    const names = (of: typeof before): unknown =>
      [of.value?.held, of.value?.pending].map((all) => all?.map(({ name }) => name));
    expect(names(before)).toEqual([['a', 'b'], ['a']]);
    work.resolve();
    // Wait a few microtasks, until the SDK has seen the callback's promise resolve and has begun the release.
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
    const after = outcome(client.locks.query());
    await world.settle();
    expect(names(after)).toEqual([['a', 'b'], []]);
  });

  test('locks.query() rejects with LOCKD_NO_QUORUM instead of hanging if earlier requests get no response', async () => {
    const { world, cluster, client } = await connected();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    void outcome(client.locks.request('a', never));
    const query = outcome(client.locks.query());
    await world.advance(10_000);
    expect(query.error).toMatchObject({ code: 'LOCKD_NO_QUORUM' });
  });

  test('locks.request() resolves after its callback returns, even if the cluster never answers another request for the same lock', async () => {
    const { world, cluster, client } = await connected({ releaseTimeout: '2s' });
    const work = new Deferred<void>();
    const running = outcome(client.locks.request('a', () => work.promise));
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    void outcome(client.locks.request('a', never));
    work.resolve();
    await world.advance(4000);
    expect(running.state).toBe('fulfilled');
  });
});

describe('leaving a browser page', () => {
  afterEach(() => vi.unstubAllGlobals());

  async function page(): Promise<Scene & { readonly leave: (persisted: boolean) => void }> {
    const listeners = new Set<(event: { readonly persisted: boolean }) => void>();
    vi.stubGlobal('addEventListener', (_type: string, listener: never) => listeners.add(listener));
    vi.stubGlobal('removeEventListener', (_type: string, listener: never) => listeners.delete(listener));
    const scene = await connected();
    return { ...scene, leave: (persisted) => [...listeners].forEach((listener) => listener({ persisted })) };
  }

  test('leaving a browser page closes the client synchronously, which frees all its locks', async () => {
    const { cluster, client, world, leave } = await page();
    void outcome(client.locks.request('a', never));
    void outcome(client.withLock('b', never));
    await world.settle();
    leave(false);
    expect(cluster.sent('close')).toHaveLength(1);
    await world.settle();
    expect([cluster.holder(A), cluster.holder('b')]).toEqual([undefined, undefined]);
    await expect(client.acquire('c')).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
  });

  test('a page that enters the back/forward cache loses its locks, but its client stays usable', async () => {
    const { cluster, client, world, leave } = await page();
    const held = outcome(client.locks.request('a', untilLost));
    await world.settle();
    leave(true);
    expect(cluster.sent('close')).toHaveLength(1);
    await world.settle();
    expect(held.error).toMatchObject({ name: 'AbortError' });
    const again = outcome(client.locks.request('a', () => 'again'));
    await world.settle();
    expect(again.value).toBe('again');
  });
});

describe('query', () => {
  test('locks.query() lists the holders and waiters of all clients, but only for Web Locks', async () => {
    const { world, cluster, client } = await connected();
    const other = await connecting(world, cluster, { random: fixedRandom(2) });
    void client.acquire('a');
    void client.locks.request('a', { mode: 'shared' }, never);
    await world.settle();
    void outcome(other.locks.request('a', never));
    await world.settle();
    void outcome(client.locks.request('a', { mode: 'shared' }, never));
    await world.settle();
    const snapshot = outcome(client.locks.query());
    await world.settle();
    const [mine, theirs] = [String(client.session), String(other.session)];
    expect(snapshot.value).toEqual({
      held: [{ name: 'a', mode: 'shared', clientId: mine }],
      pending: [
        { name: 'a', mode: 'exclusive', clientId: theirs },
        { name: 'a', mode: 'shared', clientId: mine },
      ],
    });
  });

  test('locks.query() lists all 50 holders of a shared lock', async () => {
    const { world, client } = await connected();
    for (let page = 0; page < 50; page++) void client.locks.request('a', { mode: 'shared' }, never);
    await world.settle();
    const snapshot = outcome(client.locks.query());
    await world.settle();
    expect(snapshot.value?.held).toHaveLength(50);
  });
});
