import { setTimeout as pause } from 'node:timers/promises';
import {
  type AcquireLockOptions,
  type ConnectOptions,
  connect,
  LockdError,
  LockLost,
  webSocketTransport,
} from '@lockd/client';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { HeldLock } from '../../src/api/held-lock.ts';
import { AS_IN_BROWSER } from '../../src/api/holding.ts';
import { connected, outcome, soon } from '../support/setup.ts';

afterEach(() => {
  vi.unstubAllGlobals();
});

describe('withLock', () => {
  test('withLock() runs its callback under the lock, and resolves after the release is acknowledged', async () => {
    const { world, cluster, client } = await connected();
    const running = client.withLock('a', (lock) => {
      expect(lock.held).toBe(true);
      expect(cluster.holder('a')?.token).toBe(lock.token);
      return 42;
    });
    const checked = running.then((value) => [value, cluster.holder('a')]);
    await world.settle();
    expect(await checked).toEqual([42, undefined]);
  });

  test('withLock() releases the lock and rethrows if its callback throws', async () => {
    const { world, cluster, client } = await connected();
    const failure = new Error('mine');
    const running = outcome(client.withLock('a', { mode: 'shared' }, () => Promise.reject(failure)));
    await world.settle();
    expect(running.error).toBe(failure);
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('withLock() rejects with LockLost if the lock is stolen while its callback runs', async () => {
    const { world, cluster, client } = await connected();
    const running = outcome(
      client.withLock('a', async (lock) => {
        await new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
        return 'done';
      }),
    );
    await world.settle();
    cluster.take('a', 'stolen');
    await world.settle();
    expect(running.error).toBeInstanceOf(LockLost);
    expect(running.error).toMatchObject({ reason: 'stolen' });
  });

  test('withLock() rejects with LOCKD_LOST, not an AbortError, if losing the lock aborts a call that was given lock.signal', async () => {
    const { world, cluster, client } = await connected();
    const running = outcome(client.withLock('a', (lock) => pause(60_000, undefined, { signal: lock.signal })));
    await world.settle();
    cluster.take('a', 'stolen');
    await world.settle();
    expect(running.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'stolen' });
  });

  test('withLock() releases the lock even if Symbol.asyncDispose is polyfilled after the SDK was loaded', async () => {
    vi.resetModules();
    const native = Symbol;
    const symbolOfOldBrowser = Object.setPrototypeOf((text?: string) => native(text), native) as object;
    vi.stubGlobal('Symbol', Object.defineProperty(symbolOfOldBrowser, 'asyncDispose', { value: undefined }));
    const setup = await import('../support/setup.ts');
    vi.unstubAllGlobals();
    const { world, cluster, client } = await setup.connected();
    const running = outcome(client.withLock('a', () => 42));
    await world.settle();
    expect([running.value, cluster.holder('a')]).toEqual([42, undefined]);
  });

  test('withLock() accepts undefined as its options, and as the value of an option', async () => {
    const { world, client } = await connected();
    expect(
      await soon(
        world,
        client.withLock('a', undefined, () => 42),
      ),
    ).toBe(42);
    // Optional values are often undefined. This must also compile with `exactOptionalPropertyTypes`.
    const missing: AcquireLockOptions = { wait: undefined, signal: undefined, lease: undefined, metadata: undefined };
    expect(
      await soon(
        world,
        client.withLock('a', missing, () => 42),
      ),
    ).toBe(42);
    const options: ConnectOptions = { endpoints: [], credentials: undefined, sessionTtl: undefined };
    await expect(connect(options)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  });

  test('a nested withLock() tells the server which locks its caller holds, for deadlock detection', async () => {
    const { world, cluster, client } = await connected();
    const running = client.withLock('a', () => client.withLock('b', async () => {}));
    await world.settle();
    await running;
    const [outer, inner] = cluster.sent('acquire');
    expect(outer?.[7]).toBeNull();
    expect(inner?.[7]).toEqual({ holding: [outer?.[2]] });
  });

  test('concurrent withLock() calls that are not nested report no held locks to the server', async () => {
    const { world, cluster, client } = await connected();
    const running = client.withLock('a', async () => {});
    const beside = client.withLock('b', async () => {});
    await world.settle();
    await Promise.all([running, beside]);
    for (const message of cluster.sent('acquire')) expect(message[7]).toBeNull();
  });

  test('without async context, a nested withLock() does not report the outer lock to the server', async () => {
    const { world, cluster, client } = await connected(AS_IN_BROWSER);
    const running = client.withLock('a', () => client.withLock('b', async () => {}));
    await world.settle();
    await running;
    expect(cluster.sent('acquire')[1]?.[7]).toBeNull();
  });
});

describe('re-entry', () => {
  test('acquire() with a held lock as `reentrant` shares that lock, and increments its holdCount', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a'));
    const inner = await soon(world, client.acquire('a', { reentrant: outer }));
    expect(cluster.sent('acquire')[1]?.[7]).toEqual({ reenter: [outer.handle] });
    expect([outer.holdCount, inner.holdCount]).toEqual([2, 2]);
    await soon(world, inner.release());
    expect([outer.holdCount, inner.holdCount, outer.held, inner.held]).toEqual([1, 0, true, false]);
  });

  test('`reentrant: lock` shares the lock of the enclosing withLock', async () => {
    const { world, cluster, client } = await connected();
    const running = client.withLock('a', (outer) =>
      client.withLock('a', { reentrant: outer }, async (lock) => lock.holdCount),
    );
    await world.settle();
    expect(await running).toBe(2);
    expect(cluster.sent('acquire')[1]?.[7]).toEqual({ holding: [1], reenter: [1] });
  });

  test('a re-entrant acquire is sent before a release that is called right after it, so no other client gets the lock in between', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a'));
    cluster.frames.length = 0;
    const entering = client.acquire('a', { reentrant: outer });
    void outer.release();
    const inner = await soon(world, entering);
    expect(cluster.frames[0]?.messages.map(([type]) => type)).toEqual(['acquire', 'release']);
    expect([inner.token, inner.held]).toEqual([outer.token, true]);
  });

  test('a re-entrant acquire that is aborted before it resolves no longer counts in holdCount', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a'));
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire' && message[0] !== 'confirm') return false;
      const detail = { shares: outer.handle, unconfirmed: true };
      // Drop the client's confirmation of the grant, so that the acquire stays pending.
      if (message[0] === 'acquire') connection.push(['granted', message[1], message[2], outer.token, detail]);
      return true;
    };
    const controller = new AbortController();
    const entering = outcome(client.acquire('a', { reentrant: outer, signal: controller.signal }));
    await world.settle();
    expect([entering.state, outer.holdCount]).toEqual(['pending', 2]);
    controller.abort();
    await world.settle();
    expect([entering.state, outer.holdCount]).toEqual(['rejected', 1]);
  });

  test('a re-entrant acquire is never sent if close({ force: true }) is called right after it', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a'));
    const entering = outcome(client.acquire('a', { reentrant: outer }));
    void client.close({ force: true });
    await world.settle();
    expect(entering.error).toMatchObject({ code: 'LOCKD_CLOSED' });
    expect(cluster.sent('acquire')).toHaveLength(1);
  });

  test('a re-entrant acquire of any one name of an acquireAll() shares that lock', async () => {
    const { world, client } = await connected();
    const both = await soon(world, client.acquireAll(['a', 'b']));
    const inner = await soon(world, client.acquire('b', { reentrant: both }));
    expect([inner.token, both.holdCount]).toEqual([both.token, 2]);
    await expect(client.acquire('c', { reentrant: both })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
  });

  test('acquireAll() rejects the `reentrant` option with LOCKD_INVALID', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const acquiring = outcome(client.acquireAll(['a', 'b'], { reentrant: lock }));
    await world.settle();
    expect(acquiring.error).toMatchObject({ code: 'LOCKD_INVALID' });
    expect(cluster.sent('acquire-all')).toEqual([]);
  });

  test('a re-entrant acquire loses its lock when the lease of the outer acquire expires', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a', { lease: '5s' }));
    const inner = await soon(world, client.acquire('a', { reentrant: outer }));
    const { signal } = inner;
    await world.advance(5000);
    expect([outer.held, inner.held, signal.aborted]).toEqual([false, false, true]);
    expect(cluster.sent('extend')).toEqual([]);
  });

  test('a re-entrant acquire expires with the lease of the outer acquire, even after that was released', async () => {
    const { world, client } = await connected();
    const outer = await soon(world, client.acquire('a', { lease: '5s' }));
    const inner = await soon(world, client.acquire('a', { reentrant: outer }));
    await soon(world, outer.release());
    expect([outer.state, inner.held]).toEqual(['released', true]);
    const { signal } = inner;
    await world.advance(5000);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
    expect(outer.signal.aborted).toBe(false);
  });

  test("a re-entrant acquire succeeds and inherits the outer lock's lease, even if the outer lock is released before the response arrives", async () => {
    const { world, client } = await connected();
    const outer = await soon(world, client.acquire('a', { lease: '5s' }));
    world.delayMs = 50;
    const entering = client.acquire('a', { reentrant: outer });
    await world.advance(10);
    void outer.release();
    await world.advance(200);
    const inner = await entering;
    expect([inner.held, inner.holdCount]).toEqual([true, 1]);
    const { signal } = inner;
    await world.advance(4700);
    expect(signal.reason).toMatchObject({ reason: 'lease-expired' });
  });

  test('the client leaks no request state if a re-entered lock is stolen after its outer acquire was released', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a'));
    const inner = await soon(world, client.acquire('a', { reentrant: outer }));
    const { requests } = HeldLock.holdOf(inner).session;
    await soon(world, outer.release());
    cluster.take('a', 'stolen');
    await world.settle();
    expect([inner.held, requests.size]).toEqual([false, 0]);
  });

  test('a re-entrant acquire rejects with LOCKD_LOST if the outer lease expires while the request is in flight', async () => {
    const { world, cluster, client } = await connected();
    const outer = await soon(world, client.acquire('a', { lease: '5s' }));
    await world.advance(4750);
    world.delayMs = 50;
    const entering = outcome(client.acquire('a', { reentrant: outer }));
    await world.advance(300);
    expect(outer.held).toBe(false);
    expect(entering.error).toMatchObject({ code: 'LOCKD_LOST', reason: 'lease-expired', retryable: false });
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('acquire() with `reentrant: false` sends a plain request without options', async () => {
    const { world, cluster, client } = await connected();
    await soon(world, client.acquire('a', { reentrant: false }));
    expect(cluster.sent('acquire')[0]?.[7]).toBeNull();
  });

  test('acquire() rejects a `reentrant` lock that has another name or is already released', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await expect(client.acquire('b', { reentrant: lock })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await soon(world, lock.release());
    await expect(client.acquire('a', { reentrant: lock })).rejects.toMatchObject({ code: 'LOCKD_NOT_HELD' });
  });
});

describe('a held lock', () => {
  test('a second lock.release() rejects with LOCKD_NOT_HELD', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await soon(world, lock.release());
    await expect(lock.release()).rejects.toMatchObject({ code: 'LOCKD_NOT_HELD' });
    expect(() => lock.assertHeld()).toThrow(LockdError);
  });

  test('lock.signal returns the same AbortSignal on every access', async () => {
    const { world, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    expect(lock.signal).toBe(lock.signal);
    expect(lock.signal.aborted).toBe(false);
  });

  test('lock.signal aborts with the reason `forced` after an operator force-releases the lock', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.take('a', 'forced');
    await world.settle();
    expect(lock.signal.reason).toMatchObject({ reason: 'forced', lockName: 'a', token: lock.token });
  });

  test('lock.upgrade() gives the lock a new fencing token, and lock.downgrade() keeps it', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a', { mode: 'shared' }));
    const { token } = lock;
    await soon(world, lock.upgrade());
    expect(lock.token).toBeGreaterThan(token);
    const upgraded = lock.token;
    await soon(world, lock.downgrade());
    expect(lock.token).toBe(upgraded);
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'upgrade') return false;
      cluster.refuse(connection, message, 'LOCKD_CONFLICT', false);
      return true;
    };
    const conflict = outcome(lock.upgrade());
    await world.settle();
    expect(conflict.error).toMatchObject({ code: 'LOCKD_CONFLICT' });
    expect(lock.held).toBe(true);
  });

  test('disposing a lock sends no release if it was already disposed or is lost', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    await soon(world, lock[Symbol.asyncDispose]());
    await lock[Symbol.asyncDispose]();
    expect(cluster.sent('release')).toHaveLength(1);
    const lost = await soon(world, client.acquire('b'));
    cluster.take('b', 'stolen');
    await world.settle();
    await lost[Symbol.asyncDispose]();
    expect(cluster.sent('release')).toHaveLength(1);
  });

  test('disposing a lock during an outage resolves after `releaseTimeout`, and calls onReleaseError instead of throwing', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({
      onReleaseError: (error) => reported.push(error),
      releaseTimeout: '2s',
    });
    const lock = await soon(world, client.acquire('a'));
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const disposing = outcome(lock[Symbol.asyncDispose]());
    await world.advance(1900);
    expect(disposing.state).toBe('pending');
    await world.advance(200);
    expect(disposing.state).toBe('fulfilled');
    expect(reported).toMatchObject([{ code: 'LOCKD_OUTCOME_UNKNOWN' }]);
    // The release continues in the background.
    for (const endpoint of cluster.endpoints) cluster.start(endpoint);
    cluster.elect('fake://n1');
    await world.advance(3000);
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('disposing a lock does not throw even if onReleaseError throws', async () => {
    const { world, cluster, client } = await connected({
      onReleaseError: () => {
        throw new Error('hook');
      },
      releaseTimeout: '1s',
    });
    const lock: HeldLock = await soon(world, client.acquire('a'));
    cluster.isDeaf = true;
    const disposing = outcome(lock[Symbol.asyncDispose]());
    await world.advance(1100);
    expect(disposing.state).toBe('fulfilled');
  });
});

describe('acquireAll, semaphores and once', () => {
  test('acquireAll sends all names in one operation, without duplicates', async () => {
    const { world, cluster, client } = await connected();
    const both = await soon(world, client.acquireAll(['a', 'b', 'a']));
    expect(both.names).toEqual(['a', 'b']);
    expect(cluster.sent('acquire-all')[0]?.[4]).toEqual(['a', 'b']);
    expect(cluster.holder('b')?.token).toBe(both.token);
    await soon(world, both.release());
    expect(cluster.holder('a')).toBeUndefined();
  });

  test('a semaphore grants permits with slot numbers, up to its limit', async () => {
    const { world, cluster, client } = await connected();
    const semaphore = client.semaphore('api', 2 as never);
    const first = await soon(world, semaphore.acquire());
    const second = await soon(world, semaphore.tryPermit());
    const third = await soon(world, semaphore.tryPermit({ minHold: '1s' }));
    expect(first.slot).toBe(1);
    expect([second?.held, third]).toEqual([true, undefined]);
    expect(cluster.sent('acquire')[2]?.[7]).toEqual({ permits: 2, minHoldMs: 1000, confirms: true });
    const running = semaphore.withPermit(() => 'ran');
    await soon(world, first.release());
    expect(await running).toBe('ran');
    await soon(world, semaphore.setLimit(5));
    expect(cluster.sent('set-limit')[0]?.slice(4)).toEqual(['api', 5]);
  });

  test('a semaphore uses the limit of its last setLimit() for later acquires, even if it had no holders then', async () => {
    const { world, cluster, client } = await connected();
    const semaphore = client.semaphore('api', { limit: 2 });
    for (const limit of [3, 4]) {
      await soon(world, semaphore.setLimit(limit));
      const permit = await soon(world, semaphore.acquire());
      expect(semaphore.limit).toBe(limit);
      await soon(world, permit.release());
    }
    expect(cluster.sent('acquire').map((message) => message[7])).toEqual([{ permits: 3 }, { permits: 4 }]);
  });

  test('once() records the job and releases the lock in one operation, and skips a second call with the same key', async () => {
    const { world, cluster, client } = await connected();
    const first = client.once('nightly', { key: 'monday', keep: '1h' }, () => 'ran');
    await world.settle();
    expect(await first).toEqual({ ran: true, value: 'ran' });
    expect([cluster.sent('release'), cluster.holder('nightly')]).toEqual([[], undefined]);
    expect(cluster.sent('complete')[0]?.slice(4)).toEqual([1, 'monday', 3_600_000, true]);
    const second = client.once('nightly', { key: 'monday', keep: '1d' }, () => 'again');
    await world.settle();
    expect(await second).toEqual({ ran: false });
  });

  test('once() accepts a `keep` of up to 366 days, for yearly jobs', async () => {
    const { world, cluster, client } = await connected();
    await soon(
      world,
      client.once('report', { key: '2026', keep: '8784h' }, () => {}),
    );
    expect(cluster.sent('complete')[0]?.[6]).toBe(366 * 24 * 3600 * 1000);
    await expect(client.once('report', { key: '2027', keep: '8785h' }, () => {})).rejects.toMatchObject({
      code: 'LOCKD_INVALID',
      message: expect.stringContaining('`keep`'),
    });
  });

  test('once() does not record the job as done if its callback throws', async () => {
    const { world, cluster, client } = await connected();
    const failing = outcome(
      client.once('nightly', { key: 'monday', keep: '1d' }, () => Promise.reject(new Error('no'))),
    );
    await world.settle();
    expect(failing.state).toBe('rejected');
    expect(cluster.sent('complete')).toEqual([]);
  });

  test('once() rejects with a non-retryable LOCKD_LOST if it loses its lock before the job is recorded as done', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (_connection, message) => {
      if (message[0] !== 'complete') return false;
      cluster.endSession(message[1], true);
      return true;
    };
    const paying = outcome(client.once('pay', { key: 'order 7', keep: '1d' }, () => 'paid'));
    await world.settle();
    expect(paying.error).toMatchObject({ code: 'LOCKD_LOST', retryable: false });
  });

  test('once() resolves if its lock is lost right after the job is recorded as done', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'complete') return false;
      const [, session, seq, , handle] = message;
      connection.push(['ok', session, seq, null], ['ended', session, handle, 'stolen']);
      return true;
    };
    const paying = outcome(client.once('pay', { key: 'order 7', keep: '1d' }, () => 'paid'));
    await world.settle();
    expect(paying.value).toEqual({ ran: true, value: 'paid' });
  });

  test('a waiting once() does not run its callback if another client finishes the job with the same key', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('nightly');
    const waiting = outcome(client.once('nightly', { key: 'monday', keep: '1d' }, () => 'ran'));
    await world.settle();
    cluster.complete('nightly', 'monday');
    free();
    await world.settle();
    expect(waiting.value).toEqual({ ran: false });
  });

  test('a waiting once() does not run its callback if another client finished the job and the notification was lost', async () => {
    const { world, cluster, client } = await connected();
    const free = cluster.occupy('nightly');
    const waiting = outcome(client.once('nightly', { key: 'monday', keep: '1d' }, () => 'ran'));
    await world.settle();
    cluster.isMute = true;
    cluster.complete('nightly', 'monday');
    free();
    cluster.isMute = false;
    cluster.breakConnections();
    await world.settle();
    expect(waiting.value).toEqual({ ran: false });
  });

  test('acquire options are sent to the server, with durations in milliseconds', async () => {
    const { world, cluster, client } = await connected();
    const lock = client.acquire('a', {
      mode: 'shared',
      maxHold: '1m',
      minHold: '10ms',
      lockDelay: '2s',
      metadata: { why: 'test' },
      lease: '10s',
      wait: '3s',
    });
    const stolen = client.acquire('b', { steal: true });
    await world.settle();
    await Promise.all([lock, stolen]);
    expect(cluster.sent('acquire')[0]?.slice(4)).toEqual([
      'a',
      3000,
      10_000,
      {
        mode: 'shared',
        maxHoldMs: 60_000,
        minHoldMs: 10,
        lockDelayMs: 2000,
        confirms: true,
        metadata: { why: 'test' },
      },
    ]);
    expect(cluster.sent('acquire')[1]?.slice(4)).toEqual(['b', 30_000, null, { steal: true }]);
  });
});

describe('reads', () => {
  test('inspect() and list() return a lock name with a lone surrogate exactly as the application wrote it', async () => {
    const { world, client } = await connected();
    const odd = 'x\ud800\ufdd0';
    const lock = client.acquire(odd);
    await world.settle();
    await lock;
    expect(await soon(world, client.inspect(odd))).toMatchObject({ name: odd, holders: [{ handle: 1 }] });
    expect((await soon(world, client.list('x'))).map((row) => row.name)).toEqual([odd]);
  });

  test('list() fetches more than 1,000 locks in several pages', { tags: 'thorough' }, async () => {
    const { world, cluster, client } = await connected();
    const locks = Promise.all(
      Array.from({ length: 1500 }, (_, index) => client.acquire(`n${String(index).padStart(5, '0')}`)),
    );
    await world.settle();
    await locks;
    const rows = client.list('n', { limit: 10_000 });
    await world.settle();
    expect(await rows).toHaveLength(1500);
    expect(cluster.sent('list').map((message) => message[4])).toEqual([null, 'n00999']);
  });

  test("a client throttles 1,000 concurrent inspect() calls to stay below the server's limit of requests in flight", async () => {
    const { world, cluster, client } = await connected();
    let unanswered = 0;
    let most = 0;
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'inspect') return false;
      most = Math.max(most, ++unanswered);
      world.clock.after(10, () => {
        unanswered--;
        connection.push(['result', message[1], null]);
      });
      return true;
    };
    const reading = outcome(Promise.all(Array.from({ length: 1000 }, (_, index) => client.inspect(`n${index}`))));
    await world.settle();
    // After a reconnect, unanswered reads are resent within the same limit.
    unanswered = 0;
    cluster.breakConnections();
    await world.advance(200);
    expect(reading.state).toBe('fulfilled');
    expect(most).toBeLessThan(256);
  });
});

describe('closing', () => {
  test('client.close({ force: true }) ends the session, aborts the signals of held locks, rejects pending calls, and leaves no timer', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    cluster.occupy('b');
    const waiting = outcome(client.acquire('b'));
    const reading = outcome(client.inspect('a'));
    await world.settle();
    const pending = outcome(client.inspect('a'));
    const closing = client.close({ force: true });
    expect(lock.signal.reason).toMatchObject({ reason: 'client-closed' });
    await world.settle();
    await closing;
    expect(reading.state).toBe('fulfilled');
    expect(pending.error).toMatchObject({ code: 'LOCKD_CLOSED' });
    expect(waiting.error).toMatchObject({ code: 'LOCKD_CLOSED' });
    expect(cluster.sessions.size).toBe(0);
    expect(cluster.holder('a')).toBeUndefined();
    expect(cluster.connections.size).toBe(0);
    expect(world.clock.timers.size).toBe(0);
    await expect(client.acquire('c')).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
    await expect(client.inspect('c')).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
    await client.close();
  });

  test('client.close() rejects unsent acquires with LOCKD_CLOSED and the outcome `not-applied`', async () => {
    const { world, cluster, client } = await connected();
    const calls = [outcome(client.acquire('a'))];
    void client.close();
    calls.push(outcome(client.acquire('b')));
    await world.settle();
    for (const { error } of calls) expect(error).toMatchObject({ code: 'LOCKD_CLOSED', outcome: 'not-applied' });
    expect(cluster.sent('acquire')).toEqual([]);
  });

  test('client.close() lets a pending release finish before it ends the session', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    const releasing = outcome(lock.release());
    const closing = client.close();
    await world.settle();
    await closing;
    expect(releasing.state).toBe('fulfilled');
    const kinds = cluster.frames.at(-2)?.messages.map((message) => message[0]);
    expect(kinds).toEqual(['release', 'close']);
  });

  test('a release that is still unacknowledged when client.close() times out rejects with LOCKD_OUTCOME_UNKNOWN', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('a'));
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const releasing = outcome(lock.release());
    void client.close();
    await world.advance(5100);
    expect(releasing.error).toMatchObject({ code: 'LOCKD_OUTCOME_UNKNOWN', outcome: 'unknown' });
  });

  test('client.close() resolves if the server reports that the session has ended instead of responding', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (_connection, message) => {
      if (message[0] !== 'close') return false;
      cluster.endSession(message[1], true);
      return true;
    };
    const closing = outcome(client.close());
    await world.settle();
    expect(closing.state).toBe('fulfilled');
  });

  test('client.close() resolves after 5 s if no node is reachable', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    for (const endpoint of cluster.endpoints) cluster.kill(endpoint);
    const closing = outcome(client.close());
    await world.advance(4900);
    expect(closing.state).toBe('pending');
    await world.advance(200);
    expect(closing.state).toBe('fulfilled');
    expect(reported).toMatchObject([{ code: 'LOCKD_OUTCOME_UNKNOWN' }]);
    expect(world.clock.timers.size).toBe(0);
  });
});

describe('invalid arguments are rejected with a helpful message', () => {
  test.each([
    ['', {}, /empty/],
    ['x'.repeat(600), {}, /512/],
    [7, {}, /string/],
    ['a', { wait: -1 }, /`wait`/],
    ['a', { wait: '5 parsecs' }, /ms, s, m, h, d, such as '5s'/],
    ['a', { wait: Number.NaN }, /`wait`/],
    ['a', { lease: 100 }, /250/],
    ['a', { mode: 'both' }, /exclusive/],
    ['a', { metadata: { a: 1 } }, /strings/],
    ['a', { metadata: { a: 'x'.repeat(5000) } }, /4096/],
    ['a', { metadata: 'worker 7' }, /an object/],
    ['a', { metadata: ['worker 7'] }, /an object/],
    ['a', { metadata: new Map([['worker', '7']]) }, /an object/],
    ['a', { maxHold: '1000000h' }, /`maxHold`/],
    ['a', { wait: Number.NEGATIVE_INFINITY }, /not -Infinity/],
    ['a', { timeout: 0 }, /`timeout` must be from 1/],
    ['a', { timeout: Number.POSITIVE_INFINITY }, /not Infinity/],
    ['a', { signal: new AbortController() }, /controller\.signal/],
    ['a', { reentrant: {} }, /`reentrant`/],
    ['a', 5000, /options must be an object/],
  ])(
    'acquire() with the lock name %j and the options %j rejects with LOCKD_INVALID and a message that names the problem',
    async (name, options, message) => {
      const { client } = await connected();
      await expect(client.acquire(name as string, options as never)).rejects.toMatchObject({
        code: 'LOCKD_INVALID',
        outcome: 'not-applied',
      });
      await expect(client.acquire(name as string, options as never)).rejects.toThrow(message);
    },
  );

  test('semaphore and latch calls reject options that are not an object', async () => {
    const { world, cluster, client } = await connected();
    const [semaphore, latch] = [client.semaphore('api', { limit: 5 }), client.latch('import', { count: 2 })];
    const calls = [
      semaphore.acquire(3 as never),
      semaphore.tryPermit('5s' as never),
      semaphore.withPermit(() => 1, 3 as never),
      latch.wait('1h' as never),
    ].map((call: Promise<unknown>) => outcome(call));
    const misspelt = outcome(latch.wait({ timeout: '1h' } as never));
    await world.settle();
    for (const call of calls)
      expect(call.error).toMatchObject({ message: expect.stringMatching(/options must be an object/) });
    expect(misspelt.error).toMatchObject({ message: expect.stringMatching(/did you mean `wait`/) });
    expect(cluster.sent('acquire')).toEqual([]);
  });

  test('the error for an invalid key, prefix or number of permits names the argument', async () => {
    const { client } = await connected();
    const run = (): number => 1;
    const latch = client.latch('import', { count: 2 });
    await expect(client.once('job', { key: '', keep: '1d' }, run)).rejects.toThrow('`key` must not be empty');
    await expect(client.cronJob('job', { key: 'x'.repeat(600) }, run)).rejects.toThrow(
      /^`key` must be at most 512 bytes/,
    );
    await expect(latch.countDown(1 as never)).rejects.toThrow('a key must be a string, not number');
    await expect(client.semaphore('api', { limit: 5 }).acquire({ permits: '3' as never })).rejects.toThrow('not "3"');
    await expect(connected({ prefix: 7 as never })).rejects.toThrow('`prefix` must be a string, not number');
  });

  test('the LOCKD_SELF_DEADLOCK error suggests `reentrant: lock`, and no other value', async () => {
    const { world, cluster, client } = await connected();
    cluster.intercept = (connection, message) => {
      if (message[0] !== 'acquire') return false;
      cluster.refuse(connection, message, 'LOCKD_SELF_DEADLOCK', false);
      return true;
    };
    const inner = outcome(client.acquire('a'));
    await world.settle();
    expect(inner.error).toMatchObject({ message: expect.stringMatching(/`reentrant: lock`(?!.*reentrant)/) });
  });

  test('API calls with a missing or invalid name, limit, lease or key fail with a message that names the problem', async () => {
    const { world, client } = await connected();
    await expect(client.acquireAll([])).rejects.toThrow(/at least one/);
    expect(() => client.semaphore('a', { limit: 0 })).toThrow(/must be an integer/);
    const lock = await soon(world, client.acquire('a'));
    await expect(lock.extend('0s')).rejects.toThrow(/lease/);
    await expect(lock.extend('5s')).rejects.toThrow(/"a" was acquired without `lease`/);
    await expect(client.once('job', {} as never, async () => 1)).rejects.toThrow(/needs a `key`/);
    await expect(client.acquire('b', { wait: 5n as never })).rejects.toThrow(/not bigint/);
  });

  test('connect() rejects if no endpoints are given', async () => {
    for (const options of [undefined, {}, { endpoints: '' }, { endpoints: [] }, { endpoints: 7 }])
      await expect(connect(options as never)).rejects.toThrow(/connect needs `endpoints`/);
  });

  test('connect() rejects with a hint if webSocketTransport is passed without being called', async () => {
    const connecting = connect({ endpoints: ['ws://127.0.0.1:7101'], transport: webSocketTransport as never });
    await expect(connecting).rejects.toMatchObject({
      code: 'LOCKD_INVALID',
      message: expect.stringMatching(/webSocketTransport\(\)/),
    });
  });

  test('list() rejects a prefix that is not a string or is too long, without sending it', async () => {
    const { world, cluster, client } = await connected();
    for (const prefix of [null, 7, 'x'.repeat(600)]) {
      const listing = outcome(client.list(prefix as string));
      await world.settle();
      expect(listing.error).toMatchObject({ code: 'LOCKD_INVALID' });
    }
    expect(cluster.sent('list')).toEqual([]);
  });

  test('withLock(), once() and withPermit() reject a missing callback before they acquire a lock', async () => {
    const { world, cluster, client } = await connected();
    const semaphore = client.semaphore('api', { limit: 2 });
    const calls = [
      client.once('a', { key: 'monday', keep: '1d' }, undefined as never),
      client.withLock('a', undefined as never),
      semaphore.withPermit({ wait: 0 }, undefined as never),
    ].map(outcome);
    await world.settle();
    for (const call of calls) expect(call.error).toMatchObject({ code: 'LOCKD_INVALID' });
    expect(cluster.sent('acquire')).toEqual([]);
  });
});

test('acquire() copies its `metadata` option, so later changes to the object have no effect', async () => {
  const { world, cluster, client } = await connected();
  const metadata: Record<string, unknown> = { worker: '7' };
  const acquiring = outcome(client.acquire('a', { metadata: metadata as Record<string, string> }));
  metadata['worker'] = 8;
  await world.settle();
  expect(acquiring.state).toBe('fulfilled');
  expect(cluster.sent('acquire')[0]?.[7]).toEqual({ metadata: { worker: '7' } });
});

test('an error of a client event listener goes to onListenerError, and a removed listener is not called', async () => {
  const errors: unknown[] = [];
  const { world, cluster, client } = await connected({ onListenerError: (error) => errors.push(error) });
  const seen: string[] = [];
  const off = client.on('disconnected', () => seen.push('disconnected'));
  client.on('connected', () => {
    throw new Error('listener');
  });
  cluster.breakConnections();
  await world.settle();
  expect(seen).toEqual(['disconnected']);
  expect(errors).toHaveLength(1);
  off();
  cluster.breakConnections();
  await world.settle();
  expect(seen).toHaveLength(1);
});

test('a client event listener that removes and re-adds itself is called only once per event', async () => {
  const { world, cluster, client } = await connected();
  let heard = 0;
  const listen = (): void => {
    const off = client.on('disconnected', () => {
      off();
      if (++heard < 100) listen();
    });
  };
  listen();
  cluster.breakConnections();
  await world.settle();
  expect(heard).toBe(1);
});

test('a client emits `disconnected` and `connected` alternately, however many reconnect attempts fail', async () => {
  const { world, cluster, client } = await connected();
  const events: string[] = [];
  client.on('connected', () => events.push('connected'));
  client.on('disconnected', () => events.push('disconnected'));
  // Make the client attach its session again on the same connection, which must emit no event.
  cluster.session.connection?.push(['reattach', cluster.session.id]);
  await world.settle();
  // These connections close before the session is attached.
  cluster.isMute = true;
  for (let round = 0; round < 3; round++) {
    cluster.breakConnections();
    await world.advance(200);
  }
  cluster.isMute = false;
  cluster.breakConnections();
  await world.advance(1000);
  expect(events).toEqual(['disconnected', 'connected']);
});

test('a client emits `lost` once when its session expires, and `opened` once when the cluster has a leader again', async () => {
  const { world, cluster, client } = await connected();
  const events: string[] = [];
  client.on('lost', () => events.push('lost'));
  client.on('opened', () => events.push('opened'));
  cluster.acknowledgesRenewals = false;
  cluster.intercept = (connection, message) => {
    if (message[0] !== 'open') return false;
    connection.push(['error', 0, message[1], 'LOCKD_NO_QUORUM', 'no leader', 'not-applied', true, null]);
    return true;
  };
  await world.advance(40_000);
  expect(events).toEqual(['lost']);
  cluster.intercept = undefined;
  cluster.acknowledgesRenewals = true;
  await world.advance(5000);
  expect(events).toEqual(['lost', 'opened']);
});

test('an error thrown by onListenerError becomes an uncaught exception, and the client keeps working', async () => {
  const thrown: (() => void)[] = [];
  vi.stubGlobal('queueMicrotask', (callback: () => void) => thrown.push(callback));
  const { world, cluster, client } = await connected({
    onListenerError: (error) => {
      throw error;
    },
  });
  client.on('connected', () => {
    throw new Error('listener');
  });
  cluster.breakConnections();
  const acquiring = outcome(client.acquire('a', { wait: '2s' }));
  await world.advance(2100);
  expect(acquiring.value?.held).toBe(true);
  expect(thrown).toHaveLength(1);
  expect(thrown[0]).toThrow('listener');
});
