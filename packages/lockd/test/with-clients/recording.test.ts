/** Tests when `once` and `cronJob` record a job as completed. */
import type { HeldLock, LockClient } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

type Body = (lock: HeldLock) => Promise<unknown>;

let cluster: TestCluster;
let client: LockClient;
let other: LockClient;
let testCount = 0;

// The tests share a cluster, and each has a prefix.
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.close());

/** Each way to run a body under a lock on the name `x`. */
const LOCKS: Readonly<Record<string, (body: Body) => Promise<unknown>>> = {
  lock: (body) => client.withLock('x', body),
  're-entry': async (body) => {
    await using outer = await client.acquire('x');
    return await client.withLock('x', { reentrant: outer }, body);
  },
  permit: (body) => client.semaphore('x', { limit: 1 }).withPermit(body),
  'lock on two names': (body) => client.withAll(['x', 'y'], body),
  term: (body) => {
    // A leader that has lost its term is elected again.
    let terms = 0;
    return client.election('x').run((term) => (++terms === 1 ? body(term) : undefined));
  },
};

/** Works for 2 s, or until `signal` aborts. */
async function work(signal?: AbortSignal): Promise<void> {
  for (let step = 0; step < 4 && signal?.aborted !== true; step++) await cluster.sleep(500);
}

async function takeAway(name: string): Promise<void> {
  const [holder] = (await other.inspect(name)).holders;
  if (holder?.mode === 'permit') await other.revokePermit(name, holder, { lockDelay: 0 });
  else await (await other.acquire(name, { steal: true })).release();
}

const drain = (): Promise<void> => client.close({ drain: '20s' });
const close = (): Promise<void> => client.close();
const ignore = (): void => {};

describe.each([
  [true, 'once'],
  [true, 'cronJob'],
  [false, 'once'],
  [false, 'cronJob'],
] as const)('with trackHolding: %s, %s', (trackHolding, call) => {
  /** How each job has ended: `recorded`, the reason of a `LockLost`, or another error's code. */
  let outcomes: Record<string, string>;
  let started: string[];

  beforeEach(async () => {
    const prefix = `${++testCount}:`;
    client = await cluster.connect({ prefix, trackHolding, onReleaseError: ignore });
    other = await cluster.connect({ prefix });
    [outcomes, started] = [{}, []];
    return () => cluster.advanceUntil(Promise.all([client.close(), other.close()])).then(ignore);
  });

  async function job(body: Body, key = 'job', name = key): Promise<void> {
    try {
      await client[call](name, { key }, (lock) => (started.push(key), body(lock)));
      outcomes[key] = 'recorded';
    } catch (error) {
      const { reason, code } = error as { readonly reason?: string; readonly code: string };
      outcomes[key] = reason ?? code;
    }
  }

  /**
   * Calls `event` while the program runs. Checks the outcomes against the cluster's completions, and resolves to them.
   */
  async function run(program: Promise<unknown>, event: () => Promise<unknown>): Promise<Record<string, string>> {
    await cluster.advanceUntil(Promise.all([program.catch(ignore), cluster.sleep(700).then(event)]));
    const recorded = await Promise.all(Object.keys(outcomes).map((name) => other.inspect(name)));
    expect(recorded.flatMap(({ completions = [] }) => completions.map(({ key }) => key)).toSorted()).toEqual(
      Object.keys(outcomes)
        .filter((key) => outcomes[key] === 'recorded')
        .toSorted(),
    );
    return outcomes;
  }

  describe.each(Object.entries(LOCKS))('and a %s', (kind, under) => {
    const loss = kind === 'permit' ? 'forced' : 'stolen';
    const lose = (): Promise<void> => takeAway('x');
    const inside = () => under(({ signal }) => job(() => work(signal)));
    const around = () => job(() => under(({ signal }) => work(signal)).catch(ignore));

    test.each<[string, () => Promise<unknown>, () => Promise<unknown>, string]>([
      ['enclosing, its signal is read, and the job ends within the drain', inside, drain, 'recorded'],
      [
        'enclosing, its signal is not read, and the job ends within the drain',
        () => under(() => job(() => work())),
        drain,
        'recorded',
      ],
      // A leadership term waits only for the jobs inside it, so its signal aborts immediately.
      [
        'nested, its signal is read, and the job ends within the drain',
        around,
        drain,
        kind === 'term' && trackHolding ? 'client-closed' : 'recorded',
      ],
      [
        'enclosing, its signal is not read, and the client closes',
        () => under(() => job(() => work())),
        close,
        'recorded',
      ],
      [
        'nested, its signal is not read, and the client closes',
        () => job(() => under(() => work())),
        close,
        'recorded',
      ],
      ['enclosing, its signal is read, and the client closes', inside, close, 'client-closed'],
      [
        'enclosing, and its signal is first read after close() has aborted it',
        () => under((lock) => job(() => work().then(() => lock.signal))),
        close,
        'client-closed',
      ],
      [
        'enclosing, its signal is read, and the drain times out',
        inside,
        () => client.close({ drain: 500 }),
        'client-closed',
      ],
      ['nested, its signal is read, and the client closes', around, close, 'client-closed'],
      ['enclosing and lost, and its signal is read', inside, lose, trackHolding ? loss : 'recorded'],
      ['enclosing and lost, and its signal is not read', () => under(() => job(() => work())), lose, 'recorded'],
      [
        'enclosing and lost before an intermediate lock is acquired, and its signal is read',
        () => under(({ signal }) => work(signal).then(() => client.withLock('z', () => job(() => work(signal))))),
        lose,
        trackHolding ? loss : 'recorded',
      ],
      ['nested and lost, and its signal is read', around, lose, 'recorded'],
      [
        'unrelated and lost, and its signal is read',
        () => Promise.all([under(({ signal }) => work(signal)).catch(ignore), job(() => work())]),
        lose,
        'recorded',
      ],
    ])('is recorded or rejected as expected if the other lock is %s', async (_what, program, event, outcome) => {
      expect(await run(program(), event)).toEqual({ job: outcome });
    });
  });

  const untilFree = async (): Promise<void> => {
    for await (const { holders } of client.watch('taken')) if (holders.length === 0) break;
  };
  const lead = (body: Body): Promise<unknown> => client.election('x').run(body);

  test.each<[string, () => Promise<unknown>, () => Promise<unknown>, string]>([
    ['it reads its own signal, and ends within the drain', () => job(({ signal }) => work(signal)), drain, 'recorded'],
    ['it reads its own signal, and the client closes', () => job(({ signal }) => work(signal)), close, 'client-closed'],
    ['its own lock is lost', () => job(() => work()), () => takeAway('job'), 'stolen'],
    [
      '`wanted` aborts',
      () => job(({ wanted }) => work(wanted)),
      () => other.acquire('job', { steal: '10s' }),
      'recorded',
    ],
    [
      'an unrelated signal is aborted by close()',
      () => Promise.all([client.withLock('x', ({ signal }) => work(signal)), job(() => work())]),
      close,
      trackHolding ? 'recorded' : 'client-closed',
    ],
    [
      'it ends within the drain while an unrelated election leader runs',
      () => Promise.all([lead(({ signal }) => work(signal)), job(() => work())]),
      drain,
      'recorded',
    ],
    [
      'it starts during the drain, after an unrelated leader has returned',
      () =>
        Promise.all([
          lead(({ signal }) => work(signal)),
          client.withLock('z', () => work().then(() => job(() => work()))),
        ]),
      drain,
      'recorded',
    ],
    [
      'it starts from a timer of a body that has lost its lock and returned',
      () =>
        new Promise((resolve) => {
          const body: Body = ({ signal }) => (void work().then(() => resolve(job(() => work()))), work(signal));
          client.withLock('x', body).catch(ignore);
        }),
      () => takeAway('x'),
      'recorded',
    ],
    ['its watch is ended by close()', () => job(untilFree), close, 'client-closed'],
    [
      'its watch in a term is ended by a drain',
      () => lead(() => job(untilFree)),
      () => client.close({ drain: '3s' }),
      'client-closed',
    ],
    [
      'an earlier, unrelated watch is ended by close()',
      () => Promise.all([untilFree(), cluster.sleep(100).then(() => job(() => work()))]),
      close,
      'recorded',
    ],
  ])('is recorded or rejected as expected if %s', async (_what, program, event, outcome) => {
    await other.acquire('taken');
    expect(await run(program(), event)).toEqual({ job: outcome });
  });

  test('does not start if close() has already aborted an enclosing signal', async () => {
    const program = client.withLock('x', ({ signal }) => work(signal).then(() => job(() => work(signal))));
    expect([await run(program, close), started]).toEqual([{ job: 'client-closed' }, []]);
  });

  describe('in a leadership term whose signal was read, a drain', () => {
    test('aborts the signal as soon as the running jobs and their nested jobs have ended', async () => {
      let atAbort: unknown;
      const finished: string[] = [];
      const program = lead(({ signal }) => {
        signal.addEventListener('abort', () => (atAbort = [...finished]));
        const nested = (): Promise<void> => job(() => work(signal).then(() => finished.push('nested')), 'nested');
        return Promise.all([
          job(() => work(signal).then(() => finished.push('short')), 'short'),
          job(() => work(signal).then(nested), 'long'),
        ]);
      });
      expect(await run(program, drain)).toEqual({ short: 'recorded', nested: 'recorded', long: 'recorded' });
      expect(atAbort).toEqual(['short', 'nested']);
    });

    // oxlint-disable-next-line vitest/no-conditional-tests -- This needs tracking, and CI counts a skipped test as failed.
    if (trackHolding)
      test('a drain of another client waits for this client’s job', async () => {
        const leader = await cluster.connect();
        const program = leader.election('x').run(({ signal }) => job(() => work(signal)));
        expect(await run(program, () => leader.close({ drain: '20s' }))).toEqual({ job: 'recorded' });
      });

    test('a drain with `force` records a job only if it ends in time', async () => {
      const program = lead(({ signal }) =>
        Promise.all([job(() => cluster.sleep('1s'), 'short'), job(() => work(signal))]),
      );
      const event = (): Promise<void> => client.close({ drain: 500, force: true });
      expect(await run(program, event)).toEqual({ short: 'recorded', job: 'client-closed' });
    });

    test('aborts the signal at once if no job runs', async () => {
      let signal: AbortSignal | undefined;
      const program = lead((term) => work((signal = term.signal)).then(() => job(() => work())));
      const event = (): Promise<unknown> => {
        const closed = drain();
        expect(signal?.aborted).toBe(true);
        return closed;
      };
      expect([await run(program, event), started]).toEqual([{ job: 'LOCKD_CLOSED' }, []]);
    });

    test('does not start the jobs that are queued behind a running one', async () => {
      const program = lead(({ signal }) =>
        Promise.all(['a', 'b', 'c'].map((key) => job(() => work(signal), key, 'a'))),
      );
      expect(await run(program, drain)).toEqual({ a: 'recorded', b: 'LOCKD_CLOSED', c: 'LOCKD_CLOSED' });
      expect(started).toEqual(['a']);
    });

    test.each([
      ['a drain', drain, 'recorded', 2000],
      ['no drain', close, 'client-closed', 1000],
    ])('cancels a job that waits for its lock when the signal aborts, with %s', async (_how, event, outcome, ms) => {
      await other.acquire('taken');
      const startMs = cluster.date.getTime();
      const program = lead(({ signal }) => Promise.all([job(() => work(signal)), job(() => work(), 'taken')]));
      expect(await run(program, event)).toEqual({ job: outcome, taken: 'LOCKD_CLOSED' });
      expect(cluster.date.getTime() - startMs).toBeLessThanOrEqual(ms);
      expect(await other.inspect('x')).toMatchObject({ holderCount: 0 });
    });

    test('cancels a waiting job of another client, and one whose own signal aborts', async () => {
      await other.acquire('taken');
      const controller = new AbortController();
      const wait = (each: LockClient, signal?: AbortSignal): Promise<unknown> =>
        each[call]('taken', { key: 'k', signal }, ignore).catch((error: { code?: string }) => error.code ?? error);
      let results: unknown;
      const program = lead(async ({ signal }) => {
        const waits = [wait(client, controller.signal), wait(trackHolding ? other : client), work(signal)];
        await cluster.sleep(100);
        controller.abort('enough');
        results = await Promise.all(waits);
      });
      await run(program, drain);
      expect(results).toEqual(['enough', 'LOCKD_CLOSED', undefined]);
    });

    test('ends overlapping loops of jobs, and records every job that has started', async () => {
      let count = 0;
      const loop = async (signal: AbortSignal, afterMs: number): Promise<void> => {
        await cluster.sleep(afterMs);
        while (!signal.aborted) await job(() => work(signal), `job ${++count}`);
      };
      const program = lead(({ signal }) => Promise.all([0, 300, 600].map((afterMs) => loop(signal, afterMs))));
      await run(program, drain);
      expect(started.map((key) => outcomes[key])).toEqual(Array(trackHolding ? 3 : 5).fill('recorded'));
    });

    // oxlint-disable-next-line vitest/no-conditional-tests -- This needs tracking, and CI counts a skipped test as failed.
    if (trackHolding)
      test.each([
        ['20s', 'recorded'],
        ['1s', 'client-closed'],
      ] as const)('a drain of %s rejects a new job only when the signal aborts', async (time, outcome) => {
        let wasAborted: boolean | undefined;
        const program = lead(({ signal }) => {
          const late = cluster.sleep('1s').then(() => job(() => work(), 'late'));
          return Promise.all([
            job(() => work()),
            late.then(() => (wasAborted = signal.aborted && !('job' in outcomes))),
          ]);
        });
        expect(await run(program, () => client.close({ drain: time }))).toEqual({ job: outcome, late: 'LOCKD_CLOSED' });
        expect([wasAborted, started]).toEqual([true, ['job']]);
      });
  });

  test('in a leadership term whose signal was not read, a drain lets new jobs run', async () => {
    const program = lead(() => job(() => work(), 'first').then(() => job(() => work(), 'second')));
    expect(await run(program, drain)).toEqual({ first: 'recorded', second: 'recorded' });
  });

  test('a waiting call rejects at close()', async () => {
    await other.acquire('job');
    expect(
      await run(
        job(() => work()),
        drain,
      ),
    ).toEqual({ job: 'LOCKD_CLOSED' });
  });
});
