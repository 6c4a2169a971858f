import type { HeldLock, LockClient } from '@lockd/client';
import { describe, expect, test, vi } from 'vitest';
import { AS_IN_BROWSER } from '../../src/api/holding.ts';
import { Hold } from '../../src/locks/hold.ts';
import { connected, outcome, soon } from '../support/setup.ts';

/** Returns a lock callback that resolves when the test calls `finish`, and exposes its lock. */
function work(): { readonly body: (lock: HeldLock) => Promise<string>; readonly finish: () => void; lock?: HeldLock } {
  let finish = (): void => {};
  const done = new Promise<string>((resolve) => {
    finish = () => resolve('done');
  });
  const made: { body: (lock: HeldLock) => Promise<string>; finish: () => void; lock?: HeldLock } = {
    body: (lock) => {
      made.lock = lock;
      return done;
    },
    finish,
  };
  return made;
}

/** Every API call that runs a callback under a lock, and the name that it locks in the cluster. */
const CALLS: readonly [string, string, (client: LockClient, body: (lock: HeldLock) => unknown) => Promise<unknown>][] =
  [
    ['withLock', 'a', (client, body) => client.withLock('a', body)],
    ['withPermit', 'a', (client, body) => client.semaphore('a', { limit: 1 }).withPermit(body)],
    ['once', 'a', (client, body) => client.once('a', { key: 'monday', keep: '1d' }, body)],
    ['election.run', 'a', (client, body) => client.election('a').run(body)],
    ['locks.request', 'web-locks:a', (client, body) => client.locks.request('a', body as () => unknown)],
  ];

describe('close()', () => {
  test.each(CALLS)(
    'close() keeps the lock of a running callback of the method %s() until that callback returns',
    async (kind, name, call) => {
      vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
      const { world, cluster, client } = await connected();
      const job = work();
      const running = outcome(call(client, job.body));
      await world.settle();
      const closing = outcome(client.close());
      await world.advance(1000);
      expect([job.lock?.signal.aborted, cluster.holder(name) !== undefined, closing.state]).toEqual([
        true,
        true,
        'pending',
      ]);
      job.finish();
      await world.advance(100);
      expect(running.state).toBe(kind === 'once' ? 'rejected' : 'fulfilled');
      expect([cluster.holder(name), closing.state]).toEqual([undefined, 'fulfilled']);
      expect(cluster.sessions.size).toBe(0);
    },
  );

  test('during close(), a running once() callback can still make calls and is recorded as done, but other calls are rejected', async () => {
    const { world, cluster, client } = await connected();
    const charged = work();
    const running = outcome(
      client.once('order:7', { key: 'charge', keep: '1d' }, async (lock) => {
        await charged.body(lock);
        return client.withLock('ledger', async () => (await client.inspect('ledger')).name);
      }),
    );
    await world.settle();
    void client.close();
    const calls: readonly Promise<unknown>[] = [
      client.acquire('b'),
      client.inspect('b'),
      client.status(),
      client.tryLock('b'),
    ];
    const outside = calls.map((call) => outcome(call));
    charged.finish();
    await world.advance(100);
    expect(running.value).toEqual({ ran: true, value: 'ledger' });
    expect(cluster.table.counters().completions).toBe(1);
    expect(cluster.sent('complete').map((message) => message[5])).toEqual(['charge']);
    for (const { error } of outside) expect(error).toMatchObject({ code: 'LOCKD_CLOSED', outcome: 'not-applied' });
  });

  test('close() aborts the signal of a lock from a plain acquire(), and resolves when its holder has released it', async () => {
    const { world, cluster, client } = await connected();
    const lock = await soon(world, client.acquire('bare'));
    const closing = outcome(client.close());
    await world.advance(2400);
    expect([lock.signal.aborted, lock.held, closing.state]).toEqual([true, true, 'pending']);
    expect(cluster.holder('bare')).toBeDefined();
    await soon(world, lock.release());
    expect([closing.state, cluster.sessions.size]).toEqual(['fulfilled', 0]);
  });

  test.each(['outside', 'inside'])(
    'close() ends after half of `releaseTimeout`, and keeps a lock from a plain acquire() %s a finished callback',
    async (where) => {
      const onReleaseError = vi.fn<() => void>();
      const { world, cluster, client } = await connected({ onReleaseError });
      await soon(
        world,
        where === 'inside' ? client.withLock('a', () => client.acquire('bare')) : client.acquire('bare'),
      );
      const closing = outcome(client.close());
      await world.advance(2499);
      expect(closing.state).toBe('pending');
      await world.advance(1);
      expect([closing.state, cluster.holder('bare'), cluster.sessions.size]).toEqual([
        'fulfilled',
        expect.anything(),
        1,
      ]);
      expect(onReleaseError.mock.calls).toMatchObject([
        [{ code: 'LOCKD_CLOSED', message: expect.stringContaining('"bare" did not finish within 2500 ms') }],
      ]);
    },
  );

  test.each([
    [100, 2400],
    [3000, 0],
  ])(
    'close() keeps a plain lock beside a callback that ends after %i ms, and ends %i ms later',
    async (workMs, restMs) => {
      const { world, cluster, client } = await connected({ onReleaseError: () => {} });
      const job = work();
      await soon(world, client.acquire('bare'));
      void client.withLock('a', job.body);
      await world.settle();
      const closing = outcome(client.close());
      await world.advance(workMs);
      expect(closing.state).toBe('pending');
      job.finish();
      await world.settle();
      await world.advance(restMs);
      expect([closing.state, cluster.holder('a'), cluster.holder('bare')]).toEqual([
        'fulfilled',
        undefined,
        expect.anything(),
      ]);
    },
  );

  test('close() leaves the lock held, and calls onReleaseError, if a withLock() callback outlasts `releaseTimeout`', async () => {
    const reported: unknown[] = [];
    const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    void client.withLock('a', work().body);
    await world.settle();
    const closing = outcome(client.close());
    await world.advance(4900);
    expect(closing.state).toBe('pending');
    await world.advance(200);
    expect(closing.state).toBe('fulfilled');
    expect(cluster.holder('a')).toBeDefined();
    expect(reported).toMatchObject([{ code: 'LOCKD_CLOSED', message: expect.stringContaining('"a"') }]);
    expect(world.clock.timers.size).toBe(0);
  });

  test('close() cancels the waiting acquires of a withLock() callback that outlasts `releaseTimeout`', async () => {
    const { world, cluster, client } = await connected({ onReleaseError: () => {} });
    cluster.occupy('b');
    void client.withLock('a', () => client.acquire('b').catch(() => new Promise(() => {})));
    await world.settle();
    void client.close();
    await world.advance(4900);
    expect(cluster.waiters('b')).toBe(1);
    await world.advance(200);
    expect([cluster.holder('a') !== undefined, cluster.waiters('b')]).toEqual([true, 0]);
  });

  test('close() does not wait for the withLock() callback from which it is called', async () => {
    const { world, cluster, client } = await connected();
    const running = outcome(
      client.withLock('a', async () => {
        await client.close();
        return cluster.holder('a') !== undefined;
      }),
    );
    await world.advance(100);
    expect(running).toEqual({ state: 'fulfilled', value: true });
    expect([cluster.holder('a'), cluster.sessions.size]).toEqual([undefined, 0]);
  });

  test('several withLock() callbacks that call close() wait for the other callbacks, but not for each other', async () => {
    const { world, cluster, client } = await connected();
    const [job, step] = [work(), work()];
    const last = outcome(client.withLock('a', job.body));
    const closing = ['b', 'c'].map((name) =>
      outcome(
        client.withLock(name, async (lock) => {
          await step.body(lock);
          await client.close();
        }),
      ),
    );
    await world.settle();
    step.finish();
    await world.advance(1000);
    expect(closing.map(({ state }) => state)).toEqual(['pending', 'pending']);
    job.finish();
    await world.advance(100);
    expect([last, ...closing].map(({ state }) => state)).toEqual(['fulfilled', 'fulfilled', 'fulfilled']);
    expect(cluster.sessions.size).toBe(0);
  });

  test('a withLock() callback that outlasts close() is reported to onReleaseError only once, even if it throws later', async () => {
    const reported: unknown[] = [];
    const { world, client } = await connected({ onReleaseError: (error) => reported.push(error) });
    const job = work();
    const running = outcome(
      client.withLock('a', async (lock) => {
        await job.body(lock);
        throw new Error('too late');
      }),
    );
    await world.settle();
    void client.close();
    await world.advance(5100);
    expect(reported).toHaveLength(1);
    job.finish();
    await world.settle();
    expect(running.error).toMatchObject({ message: 'too late' });
    expect(reported).toHaveLength(1);
  });
});

describe('close({ drain })', () => {
  test('close({ drain }) lets running withLock() callbacks continue, and rejects waiting and new acquires', async () => {
    const { world, cluster, client } = await connected();
    const job = work();
    cluster.occupy('busy');
    const running = outcome(client.withLock('a', job.body));
    const waiting = outcome(client.acquire('busy'));
    await world.settle();
    const closing = outcome(client.close({ drain: '20s' }));
    const refused = outcome(client.acquire('b'));
    await world.advance(15_000);
    expect([waiting.error, refused.error]).toMatchObject([{ code: 'LOCKD_CLOSED' }, { code: 'LOCKD_CLOSED' }]);
    expect([job.lock?.held, job.lock?.signal.aborted, closing.state]).toEqual([true, false, 'pending']);
    job.finish();
    await world.advance(100);
    expect([running.value, closing.state, cluster.sessions.size]).toEqual(['done', 'fulfilled', 0]);
  });

  test('close({ drain }) aborts lock signals when the drain time ends, and later calls can only shorten that time', async () => {
    for (const shorter of [undefined, { drain: '3s' } as const]) {
      const { world, client } = await connected();
      const job = work();
      void client.withLock('a', job.body);
      await world.settle();
      void client.close({ drain: '20s' });
      void client.close({ drain: '30s' });
      await world.advance(10_000);
      expect(job.lock?.signal.aborted).toBe(false);
      void client.close(shorter);
      await world.advance(3100);
      expect(job.lock?.signal.aborted).toBe(true);
      job.finish();
      await world.advance(100);
    }
  });

  test('close({ drain }) does not scan all held locks on each release', async () => {
    const { world, client } = await connected();
    const names = Array.from({ length: 200 }, (_, position) => `lock ${position}`);
    const locks = await soon(world, Promise.all(names.map((name) => client.acquire(name))));
    const closing = outcome(client.close({ drain: '20s' }));
    const looks = vi.spyOn(Hold.prototype, 'isHeld');
    for (const lock of locks) await soon(world, lock.release());
    expect(looks.mock.calls.length).toBeLessThan(20 * locks.length);
    looks.mockRestore();
    await world.advance(100);
    expect(closing.state).toBe('fulfilled');
  });

  test('close({ drain }) waits for the release of a lock from a plain acquire()', async () => {
    const { world, cluster, client } = await connected();
    const acquired = outcome(client.acquire('bare'));
    await world.settle();
    const closing = outcome(client.close({ drain: '20s' }));
    await world.advance(21_000);
    const lock = acquired.value as HeldLock;
    expect([lock.held, lock.signal.aborted, closing.state]).toEqual([true, true, 'pending']);
    void lock.release();
    await world.advance(100);
    expect([closing.state, cluster.sessions.size]).toEqual(['fulfilled', 0]);
  });

  test('close({ drain }) aborts the signal of an election leader immediately, but keeps its lock until its callback returns', async () => {
    const { world, cluster, client } = await connected();
    const term = work();
    const election = client.election('cron');
    const running = outcome(election.run(term.body));
    await world.settle();
    expect(election.isLeader).toBe(true);
    const closing = outcome(client.close({ drain: '20s' }));
    await world.settle();
    expect([term.lock?.signal.aborted, client.election('cron').isLeader]).toEqual([true, true]);
    expect(cluster.holder('cron')).toBeDefined();
    term.finish();
    await world.advance(100);
    expect([election.isLeader, running.state, closing.state]).toEqual([false, 'fulfilled', 'fulfilled']);
  });

  test('close() rejects an invalid `drain` duration, and the client stays open', async () => {
    const { world, client } = await connected();
    await expect(client.close({ drain: 'soon' as never })).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    const acquired = outcome(client.acquire('a'));
    await world.settle();
    expect(acquired.state).toBe('fulfilled');
  });
});

describe('close({ force: true })', () => {
  test.each(CALLS)(
    'close({ force: true }) marks the lock of a running callback of the method %s() as lost immediately, and releases it',
    async (_kind, name, call) => {
      const reported: unknown[] = [];
      const { world, cluster, client } = await connected({ onReleaseError: (error) => reported.push(error) });
      const job = work();
      void call(client, job.body);
      await world.settle();
      const closing = outcome(client.close({ force: true }));
      expect([job.lock?.signal.aborted, job.lock?.held === true]).toEqual([true, false]);
      expect(cluster.holder(name)).toBeDefined();
      await world.settle();
      expect([closing.state, cluster.holder(name), cluster.sessions.size]).toEqual(['fulfilled', undefined, 0]);
      job.finish();
      await world.settle();
      expect([reported, cluster.table.counters().completions]).toEqual([[], 0]);
    },
  );

  test('close({ force: true }) ends an earlier close() that waits for a Web Lock callback, and that request rejects', async () => {
    const { world, cluster, client } = await connected();
    const request = outcome(client.locks.request('a', () => new Promise(() => {})));
    await world.settle();
    const first = outcome(client.close());
    await world.advance(4999);
    await soon(world, client.close({ force: true }));
    expect([first.state, cluster.holder('web-locks:a')]).toEqual(['fulfilled', undefined]);
    expect(request.error).toMatchObject({ name: 'AbortError', cause: { reason: 'client-closed' } });
  });

  test('close({ force: true }) does not prolong an earlier close() if the cluster does not respond', async () => {
    const { world, cluster, client } = await connected({ onReleaseError: () => {} });
    void client.withLock('a', work().body);
    await world.settle();
    for (const endpoint of cluster.endpoints) cluster.stop(endpoint);
    const first = outcome(client.close());
    await world.advance(3000);
    void client.close({ force: true });
    await world.advance(2000);
    expect(first.state).toBe('fulfilled');
  });

  test('close() with both `drain` and `force` releases the locks of running callbacks when the drain time ends', async () => {
    const { world, cluster, client } = await connected();
    const job = work();
    void client.withLock('a', job.body);
    await world.settle();
    const closing = outcome(client.close({ drain: '20s', force: true }));
    await world.advance(19_999);
    expect(job.lock?.held).toBe(true);
    await world.advance(1);
    expect([job.lock?.held, cluster.holder('a'), closing.state]).toEqual([false, undefined, 'fulfilled']);
  });

  test('close({ force: true }) inside a withLock() callback resolves after that lock is released', async () => {
    const { world, cluster, client } = await connected();
    let holder: unknown = 'not checked';
    void client.withLock('a', async () => {
      await client.close({ force: true });
      holder = cluster.holder('a');
    });
    await world.settle();
    expect(holder).toBeUndefined();
  });
});

describe('a job that runs at close()', () => {
  type Body = (lock: HeldLock) => Promise<unknown>;
  /**
   * A test program that runs a `once` job inside or around other locks. `once` starts the job, and `step` is the job's
   * work, which ends after `close()`.
   */
  type Shape = (
    client: LockClient,
    once: (job: Body) => Promise<unknown>,
    step: () => Promise<unknown>,
  ) => Promise<unknown>;

  async function closeDuring(shape: Shape, isTracked: boolean): Promise<{ error: unknown; completions: number }> {
    const { world, cluster, client } = await connected(isTracked ? {} : AS_IN_BROWSER);
    const step = work();
    let result: ReturnType<typeof outcome> | undefined;
    const once = (job: Body): Promise<unknown> => {
      const running = client.once('job', { key: 'monday', keep: '1d' }, job);
      result = outcome(running);
      return running;
    };
    outcome(shape(client, once, () => step.body(undefined as never)));
    await world.settle();
    void client.close();
    await world.advance(3000);
    step.finish();
    await world.advance(100);
    expect(cluster.sessions.size).toBe(0);
    return { error: result?.error, completions: cluster.table.counters().completions };
  }

  const INTERRUPTED: Readonly<Record<string, Shape>> = {
    'its own signal': (_, once, step) => once(({ signal }) => step().then(() => signal.aborted)),
    'its own signal, after the abort': (_, once, step) => once((lock) => step().then(() => lock.signal.aborted)),
    'the signal of a nested withLock': (client, once, step) =>
      once(() => client.withLock('inner', ({ signal }) => step().then(() => signal.aborted))),
    'the signal of a nested Web Lock': (client, once, step) =>
      once(() => client.locks.request('inner', ({ signal }) => step().then(() => signal.aborted))),
    'the signal of a nested acquire, before many more locks': (client, once, step) =>
      once(async () => {
        const lock = await client.acquire('inner');
        await step();
        if (lock.signal.aborted) await lock.release();
        for (let count = 0; count < 200; count++) await client.withLock('next', () => {});
      }),
    'a signal that the enclosing withLock has read': (client, once, step) =>
      client.withLock('outer', ({ signal }) => once(() => step().then(() => signal.aborted))),
    'the signal of an earlier acquire': async (client, once, step) => {
      const lock = await client.acquire('outer');
      return once(() => step().then(() => lock.signal.aborted)).finally(() => lock.release());
    },
  };
  const UNDISTURBED: Readonly<Record<string, Shape>> = {
    'no signal': (client, once, step) => client.withLock('outer', () => once(() => client.withLock('inner', step))),
    'the signal of a lock that it released before': (client, once, step) =>
      once(() => client.withLock('inner', (lock) => lock.signal.aborted).then(step)),
  };

  describe.each([true, false])('async context: %s', (isTracked) => {
    test.each(Object.entries(INTERRUPTED))(
      'close() interrupts a running once() job, which is then not recorded as done, if the job uses an abort signal (%s)',
      async (_what, shape) => {
        vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
        expect(await closeDuring(shape, isTracked)).toMatchObject({
          error: { code: 'LOCKD_LOST', reason: 'client-closed', lockName: 'job' },
          completions: 0,
        });
      },
    );

    test.each(Object.entries(UNDISTURBED))(
      'a once() job that finishes during close() is still recorded as done (the job uses %s)',
      async (_what, shape) => {
        expect(await closeDuring(shape, isTracked)).toEqual({ error: undefined, completions: 1 });
      },
    );
  });

  test('a once() job that finishes during close() is recorded as done, even though close() aborts the lock signal of an unrelated callback', async () => {
    const shape: Shape = (client, once, step) =>
      Promise.all([once(step), client.withLock('other', ({ signal }) => step().then(() => signal.aborted))]);
    expect(await closeDuring(shape, true)).toEqual({ error: undefined, completions: 1 });
  });

  test('a cronJob() that reads its lock signal is recorded as done if it returns within the `drain` time of close()', async () => {
    const { world, client } = await connected();
    const step = work();
    const running = outcome(
      client.cronJob('job', { key: 'monday' }, (lock) => step.body(lock).then(() => lock.signal.aborted)),
    );
    await world.settle();
    void client.close({ drain: '20s' });
    await world.advance(19_000);
    step.finish();
    await world.advance(100);
    expect(running.value).toEqual({ ran: true, value: false });
  });
});

/** Vitest fails the run if a rejection is unhandled, which is what this test checks. */
test('calls that are not awaited cause no unhandled rejection on close() or when their signal aborts', async () => {
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const { world, cluster, client } = await connected();
  cluster.occupy('busy');
  void client.semaphore('full', { limit: 1 }).withPermit((permit) => untilTold(permit));
  const { signal } = new AbortController();
  const controller = new AbortController();
  const untilTold = (lock: HeldLock): Promise<void> =>
    new Promise((_, reject) => lock.signal.addEventListener('abort', () => reject(lock.signal.reason as Error)));
  for (const options of [{ signal }, { signal: controller.signal }, { wait: Number.POSITIVE_INFINITY }]) {
    void client.acquire('busy', options);
    void client.withLock('busy', options, () => {});
    void client.semaphore('full', { limit: 1 }).withPermit(() => {}, options);
    void client.once('busy', { keep: '1d', ...options, key: 'monday' }, () => {});
  }
  void client.election('busy').run(() => {});
  void client.election('cron').run(untilTold);
  void client.withLock('a', untilTold);
  void client.cronJob('job', { key: 'monday' }, (lock) => untilTold(lock).catch(() => {}));
  void client.locks.request('busy', () => {});
  void client.inspect('busy', { signal: AbortSignal.abort() });
  await world.settle();
  controller.abort();
  await world.settle();
  void client.close();
  void client.acquire('late');
  void client.election('late').run(() => {});
  void client.withLock('late', () => {});
  await world.advance(3000);
  await new Promise((resolve) => setTimeout(resolve));
  expect(cluster.sessions.size).toBe(0);
});
