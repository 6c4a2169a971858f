/** Tests the jobs inside a lock or a tick that `close()` or `maxHold` interrupts. */
import type { CloseOptions, HeldLock, LockdError, OnceOptions } from '@lockd/client';
import type { TestConnectOptions } from 'lockd/testing';
import { describe, expect, test, vi } from 'vitest';
import { DAILY, never, setUp } from '../schedule/schedule-fixture.ts';

const codeOf = (error: unknown) => (error as LockdError).code;

describe('close({ drain })', () => {
  /** A batch whose first item starts 0.5 s from now. `events` have the seconds from now. */
  async function batchOf(itemMs: number, options?: TestConnectOptions, inItem = async (): Promise<unknown> => 0) {
    const scene = await setUp();
    const { cluster } = scene;
    const client = await scene.connect(options);
    const startMs = cluster.date.getTime();
    const events: string[] = [];
    const note = (what: string) => void events.push(`${(cluster.date.getTime() - startMs) / 1000} ${what}`);
    const job = (name: string, body: (lock: HeldLock) => unknown, more?: Partial<OnceOptions>) =>
      client.once(name, { key: 'k', keep: '1d', ...more }, body).then(
        () => note(`${name} recorded`),
        (error) => note(`${name} ${codeOf(error)}`),
      );
    void client.withLock('batch', async ({ signal }) => {
      signal.addEventListener('abort', () => note('abort'));
      await cluster.sleep(500);
      for (let id = 0; !signal.aborted; id++) await job(`item ${id}`, () => cluster.sleep(itemMs).then(inItem));
    });
    /** Calls `action` in another lock, 0.1 s after the drain. */
    const beside = (action: (lock: HeldLock) => unknown) =>
      void client.withLock('request', (lock) => cluster.sleep(1100).then(() => action(lock)));
    const close = async (given: CloseOptions = { drain: '1s' }) => {
      await cluster.advance(0);
      await cluster.advanceUntil(client.close(given).then(() => note('closed')));
      return events;
    };
    return { ...scene, client, job, beside, close };
  }

  test('aborts when the running item has ended, and records it', async () => {
    const { close, warnings } = await batchOf(900);
    expect([await close(), warnings()]).toEqual([['1.4 abort', '1.4 item 0 recorded', '1.4 closed'], []]);
  });

  test('records that item across a failover', async () => {
    const { cluster, close, warnings } = await batchOf(900);
    const failover = cluster.sleep(1300).then(() => cluster.killLeader());
    expect([(await close()).join(), warnings()]).toEqual([expect.stringContaining('item 0 recorded'), []]);
    await failover;
  });

  test.each([
    ['`drain`', '4s', ['2 abort', '5 closed']],
    ['half of `releaseTimeout`', '1s', ['1.5 abort', '2 closed']],
  ] as const)('waits for a slow item at most for %s, and keeps its deadline', async (_, releaseTimeout, expected) => {
    expect(await (await batchOf(60_000, { releaseTimeout })).close()).toEqual(expected);
  });

  test('does not wait for an item that was running before it', async () => {
    const { cluster, close } = await batchOf(2000);
    await cluster.advance(600);
    expect(await close()).toEqual(['1.6 abort', '2.5 item 0 LOCKD_LOST', '2.5 closed']);
  });

  test('does not wait for the job of a lock whose signal was never read', async () => {
    const { cluster, client, job, close } = await batchOf(600);
    void client.withLock('blind', () => cluster.sleep(900).then(() => job('other', () => cluster.sleep(900))));
    expect(await close()).toEqual(['1.1 abort', '1.1 item 0 recorded', '1.8 other recorded', '1.8 closed']);
  });

  test('with `force` gives an item no more time', async () => {
    expect(await (await batchOf(900)).close({ drain: '1s', force: true })).toEqual(['1 abort', '1 closed']);
  });

  test.each<[CloseOptions, string]>([
    [{}, '1.1 abort'],
    [{ drain: '1s', force: true }, '1.1 abort'],
    [{ drain: 100 }, '1.2 abort'],
    [{ drain: '1m' }, '2 abort'],
  ])('can be shortened, but not prolonged, by a second close(%j)', async (options, expected) => {
    const { cluster, client, close } = await batchOf(2000);
    void cluster.sleep(1100).then(() => client.close(options));
    expect((await close())[0]).toBe(expected);
  });

  test('lets the running item start a job, even on the name of a waiting one', async () => {
    const scene = await batchOf(900, {}, (): Promise<void> => scene.job('receipt', () => {}));
    scene.beside(() => scene.client.once('receipt', { key: 'other', keep: '1d' }, () => {}));
    expect(await scene.close()).toEqual(['1.4 receipt recorded', '1.4 abort', '1.4 item 0 recorded', '1.4 closed']);
  });

  test.each([true, false])('runs the job of a request after the item (awaited: %s)', async (isAwaited) => {
    const { cluster, job, beside, close } = await batchOf(900);
    beside(() => {
      const mail = job('mail', ({ signal }) => cluster.sleep(200).then(() => signal.throwIfAborted()), {
        maxHold: 400,
      });
      return isAwaited && mail;
    });
    expect((await close()).slice(-2)).toEqual(['1.6 mail recorded', '1.6 closed']);
  });

  test('does not block the job of a request with its own `minHold`', async () => {
    const { job, beside, close } = await batchOf(900);
    beside(() => job('mail', () => {}, { minHold: '1m' }));
    expect((await close()).slice(-2)).toEqual(['1.4 mail recorded', '1.4 closed']);
  });

  test('takes the lock from a job that gets it after the drain, so that the running item can have it', async () => {
    const scene = await batchOf(900, {}, (): Promise<void> => scene.job('receipt', () => {}));
    const { cluster, client, a } = scene;
    void a.withLock('receipt', () => cluster.sleep(1100));
    const other = vi.fn<() => void>();
    void client.withLock('request', () =>
      cluster.sleep(100).then(() => client.once('receipt', { key: 'x', keep: '1d' }, other)),
    );
    void cluster.sleep(1300).then(() => other.mockClear());
    expect(await scene.close()).toEqual(['1.4 receipt recorded', '1.4 abort', '1.4 item 0 recorded', '1.4 closed']);
    expect(other).toHaveBeenCalledOnce();
  });

  test('rejects a waiting item only after the abort, and without waiting for its own `minHold`', async () => {
    const { job, beside, close } = await batchOf(900);
    const body = vi.fn<() => void>();
    beside(({ signal }) => signal.aborted || job('next', body, { minHold: '1m' }));
    expect((await close()).slice(0, 2)).toEqual(['1.4 abort', '1.4 next LOCKD_LOST']);
    expect(body).not.toHaveBeenCalled();
  });

  test('ends the wait of a job when its `signal` option aborts', async () => {
    const { cluster, job, beside, close } = await batchOf(900);
    const controller = new AbortController();
    beside(() => job('mail', () => {}, { signal: controller.signal }));
    void cluster.sleep(1200).then(() => controller.abort({ code: 'cancelled' }));
    expect((await close())[0]).toBe('1.2 mail cancelled');
  });

  test('still refuses a job from outside at once', async () => {
    const { cluster, job, close } = await batchOf(900);
    void cluster.sleep(1100).then(() => job('mail', () => {}));
    expect((await close())[0]).toBe('1.1 mail LOCKD_CLOSED');
  });
});

describe('a tick whose item runs on after the drain', () => {
  test.each([
    ['throws', {}, () => Promise.reject(new Error('the pool has ended'))],
    ['reaches its `maxHold`', { maxHold: 1700 }, never],
  ])('is handed over if it %s meanwhile', async (_, options, fault) => {
    const { cluster, a, b, schedule, starts, errors } = await setUp();
    const batch = async ({ signal }: HeldLock) => {
      signal.throwIfAborted();
      await cluster.sleep(1000);
      await Promise.race([
        a.once('item', { key: 'k', keep: '1d' }, () => cluster.sleep(900)),
        cluster.sleep(700).then(fault),
      ]);
    };
    schedule(a, DAILY, batch, options);
    await cluster.advance('2.5s');
    schedule(b, DAILY);
    await cluster.advanceUntil(a.close({ drain: '1s' }));
    await cluster.advance('1s');
    expect([starts, errors]).toEqual([['01T03:00', '01T03:00'], []]);
  });
});

describe('a tick that outlasts `maxHold`', () => {
  test.each([
    ['was never read, records its nested jobs after it is abandoned', false, [0, 1, 2, 3], []],
    ['was read, reports the nested job that it cannot record', true, [], [/UNRECORDED `once` "mail 0".*`maxHold`/]],
  ])('and whose signal %s', async (_, isRead, expected, warned) => {
    const { cluster, connect, schedule, warnings } = await setUp();
    const client = await connect({ releaseTimeout: '1s' });
    const recorded: number[] = [];
    const sendAll = async (tick: HeldLock) => {
      if (isRead) tick.signal.throwIfAborted();
      for (const id of [0, 1, 2, 3]) {
        await client.once(`mail ${id}`, { key: 'k', keep: '1d' }, () => cluster.sleep(1200));
        recorded.push(id);
      }
    };
    schedule(client, DAILY, sendAll, { maxHold: '1s' });
    await cluster.advance('7s');
    expect([recorded, warnings()]).toEqual([expected, warned.map((pattern) => expect.stringMatching(pattern))]);
  });

  // Vitest fails the run on an unhandled rejection.
  test.each([
    ['hangs', 3000, never],
    ['throws', 1500, () => Promise.reject(new Error('failed'))],
  ])('and %s causes no unhandled rejection, and the SDK does not read its signal', async (_, ms, end) => {
    const { cluster, connect, schedule } = await setUp();
    const client = await connect({ releaseTimeout: '1s' });
    const reads = vi.spyOn(Object.getPrototypeOf(await client.acquire('any')), 'signal', 'get');
    const work = async (tick: HeldLock) => {
      await cluster.sleep(ms);
      void client.withLock('job', { reentrant: tick }, () => {});
      await end();
    };
    void schedule(client, '@yearly', work, { maxHold: '1s' }).runNow();
    await cluster.advance('4s');
    expect(reads).not.toHaveBeenCalled();
  });
});
