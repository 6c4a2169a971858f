/** Tests when `once` and `cronJob` record a job as completed. */

import type { HeldLock, LockClient } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { type TestCluster, testCluster } from 'lockd/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';

type Body = (lock: HeldLock) => Promise<unknown>;

let cluster: TestCluster;
let client: LockClient;
let other: LockClient;
let testCount = 0;

// The tests share a cluster, and each test uses its own name prefix.
beforeAll(async () => {
  cluster = await testCluster();
});
afterAll(() => cluster.close());

/** Each way to run a callback while holding the lock `x`. */
const LOCKS: Readonly<Record<string, (body: Body) => Promise<unknown>>> = {
  lock: (body) => client.withLock('x', body),
  're-entry': async (body) => {
    await using outer = await client.acquire('x');
    return await client.withLock('x', { reentrant: outer }, body);
  },
  permit: (body) => client.semaphore('x', { limit: 1 }).withPermit(body),
  'lock on two names': (body) => client.withAll(['x', 'y'], body),
  term: (body) => {
    // `run` calls the callback again after a lost leadership, so run `body` only in the first term.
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

const VARIANTS = [
  [true, 'once'],
  [true, 'cronJob'],
  [false, 'once'],
  [false, 'cronJob'],
] as const;
const variants = process.env['QUICK_TESTS'] === '1' ? VARIANTS.slice(0, 1) : VARIANTS;

describe.each(variants)('with async context: %s, %s', (isTracked, call) => {
  /** How each job has ended: `recorded`, the reason of a `LockLost`, or another error's code. */
  let outcomes: Record<string, string>;
  let started: string[];

  beforeEach(async () => {
    const prefix = `${++testCount}:`;
    vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    client = await cluster.connect({ prefix, ...(!isTracked && AS_IN_BROWSER), onReleaseError: ignore });
    other = await cluster.connect({ prefix });
    [outcomes, started] = [{}, []];
    return () => cluster.advanceUntil(Promise.all([client.close(), other.close()])).then(ignore);
  });

  async function job(body: Body, key = 'job', name = key): Promise<void> {
    try {
      await client[call](name, { key, keep: '1d' }, (lock) => (started.push(key), body(lock)));
      outcomes[key] = 'recorded';
    } catch (error) {
      const { reason, code } = error as { readonly reason?: string; readonly code: string };
      outcomes[key] = reason ?? code;
    }
  }

  /**
   * Calls `event` while `program` runs. Checks the jobs' outcomes against the cluster's completion records, and
   * resolves to the outcomes.
   */
  async function run(program: Promise<unknown>, event: () => Promise<unknown>): Promise<Record<string, string>> {
    await cluster.advanceUntil(Promise.all([program.catch(ignore), cluster.sleep(700).then(event)]));
    const recorded = await Promise.all(Object.keys(outcomes).map((name) => other.inspect(name)));
    expect(recorded.flatMap(({ completions = [] }) => completions.map(({ key }) => key)).toSorted()).toEqual(
      Object.keys(outcomes)
        .filter((key) => outcomes[key] === 'recorded')
        .toSorted(),
    );
    const warned = JSON.stringify(vi.mocked(process).emitWarning.mock.calls);
    expect(Object.keys(outcomes).filter((key) => outcomes[key] === 'recorded' && warned.includes(`(${key})`))).toEqual(
      [],
    );
    return outcomes;
  }

  describe.each(Object.entries(LOCKS))('and a %s', (kind, under) => {
    const loss = kind === 'permit' ? 'forced' : 'stolen';
    const lose = (): Promise<void> => takeAway('x');
    const inside = () => under(({ signal }) => job(() => work(signal)));
    const around = () => job(() => under(({ signal }) => work(signal)).catch(ignore));

    test.each<[string, () => Promise<unknown>, () => Promise<unknown>, string]>([
      ['encloses the job, its signal is read, and the job ends within the drain', inside, drain, 'recorded'],
      [
        'encloses the job, its signal is not read, and the job ends within the drain',
        () => under(() => job(() => work())),
        drain,
        'recorded',
      ],
      // An election leader's signal is delayed during a drain only for jobs that run inside the leader's callback. Here
      // the election runs inside the job, so the signal aborts immediately.
      [
        'is held inside the job, its signal is read, and the job ends within the drain',
        around,
        drain,
        kind === 'term' && isTracked ? 'client-closed' : 'recorded',
      ],
      [
        'encloses the job, its signal is not read, and the client closes',
        () => under(() => job(() => work())),
        close,
        'recorded',
      ],
      [
        'is held inside the job, its signal is not read, and the client closes',
        () => job(() => under(() => work())),
        close,
        'recorded',
      ],
      ['encloses the job, its signal is read, and the client closes', inside, close, 'client-closed'],
      [
        'encloses the job, and its signal is first read after close() has aborted it',
        () => under((lock) => job(() => work().then(() => lock.signal))),
        close,
        'client-closed',
      ],
      [
        'encloses the job, its signal is read, and the drain times out',
        inside,
        () => client.close({ drain: 500 }),
        'client-closed',
      ],
      ['is held inside the job, its signal is read, and the client closes', around, close, 'client-closed'],
      ['encloses the job and is lost, and its signal is read', inside, lose, isTracked ? loss : 'recorded'],
      [
        'encloses the job and is lost, and its signal is not read',
        () => under(() => job(() => work())),
        lose,
        'recorded',
      ],
      [
        'encloses the job and is lost before an intermediate lock is acquired, and its signal is read',
        () => under(({ signal }) => work(signal).then(() => client.withLock('z', () => job(() => work(signal))))),
        lose,
        isTracked ? loss : 'recorded',
      ],
      ['is held inside the job and lost, and its signal is read', around, lose, 'recorded'],
      [
        'is unrelated and lost, and its signal is read',
        () => Promise.all([under(({ signal }) => work(signal)).catch(ignore), job(() => work())]),
        lose,
        'recorded',
      ],
    ])(
      'a once() or cronJob() job is recorded as done only if no abort signal may have interrupted it (case: a second lock %s)',
      async (_what, program, event, outcome) => {
        expect(await run(program(), event)).toEqual({ job: outcome });
      },
    );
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
      'a steal with a notice period aborts its `wanted` signal',
      () => job(({ wanted }) => work(wanted)),
      () => other.acquire('job', { steal: '10s' }),
      'recorded',
    ],
    [
      'an unrelated signal is aborted by close()',
      () => Promise.all([client.withLock('x', ({ signal }) => work(signal)), job(() => work())]),
      close,
      isTracked ? 'recorded' : 'client-closed',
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
      'it starts from a timer of a callback that has lost its lock and returned',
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
      'its watch inside an election leader’s callback is ended by a drain',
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
  ])(
    'a once() or cronJob() job is recorded as done only if nothing may have interrupted it (case: %s)',
    async (_what, program, event, outcome) => {
      await other.acquire('taken');
      expect(await run(program(), event)).toEqual({ job: outcome });
    },
  );

  test('a once() or cronJob() job does not start if close() has already aborted the signal of an enclosing lock', async () => {
    const program = client.withLock('x', ({ signal }) => work(signal).then(() => job(() => work(signal))));
    expect([await run(program, close), started]).toEqual([{ job: 'client-closed' }, []]);
  });

  describe('in a leadership term whose signal was read, a drain', () => {
    test('close({ drain }) aborts an election leader’s signal as soon as its running jobs and their nested jobs have ended', async () => {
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
    if (isTracked)
      test('close({ drain }) of an election leader waits for a job that its callback runs on another client', async () => {
        const leader = await cluster.connect();
        const program = leader.election('x').run(({ signal }) => job(() => work(signal)));
        expect(await run(program, () => leader.close({ drain: '20s' }))).toEqual({ job: 'recorded' });
      });

    test('close({ drain, force }) marks an election leader’s job as done only if the job ends within the drain', async () => {
      const program = lead(({ signal }) =>
        Promise.all([job(() => cluster.sleep('1s'), 'short'), job(() => work(signal))]),
      );
      const event = (): Promise<void> => client.close({ drain: 500, force: true });
      expect(await run(program, event)).toEqual({ short: 'recorded', job: 'client-closed' });
    });

    test('close({ drain }) aborts an election leader’s signal at once if the leader runs no job', async () => {
      let signal: AbortSignal | undefined;
      const program = lead((term) => work((signal = term.signal)).then(() => job(() => work())));
      const event = (): Promise<unknown> => {
        const closed = drain();
        expect(signal?.aborted).toBe(true);
        return closed;
      };
      expect([await run(program, event), started]).toEqual([{ job: 'LOCKD_CLOSED' }, []]);
    });

    test('close({ drain }) does not start an election leader’s jobs that are queued behind a running job', async () => {
      const program = lead(({ signal }) =>
        Promise.all(['a', 'b', 'c'].map((key) => job(() => work(signal), key, 'a'))),
      );
      expect(await run(program, drain)).toEqual({ a: 'recorded', b: 'LOCKD_CLOSED', c: 'LOCKD_CLOSED' });
      expect(started).toEqual(['a']);
    });

    test.each([
      ['a drain', drain, 'recorded', 2000],
      ['no drain', close, 'client-closed', 1000],
    ])(
      'close() cancels an election leader’s job that still waits for its lock (close() with %s)',
      async (_how, event, outcome, ms) => {
        await other.acquire('taken');
        const startMs = cluster.date.getTime();
        const program = lead(({ signal }) => Promise.all([job(() => work(signal)), job(() => work(), 'taken')]));
        expect(await run(program, event)).toEqual({ job: outcome, taken: 'LOCKD_CLOSED' });
        expect(cluster.date.getTime() - startMs).toBeLessThanOrEqual(ms);
        expect(await other.inspect('x')).toMatchObject({ holderCount: 0 });
      },
    );

    test('close({ drain }) cancels an election leader’s waiting job on another client, and a waiting job’s own signal still aborts it', async () => {
      await other.acquire('taken');
      const controller = new AbortController();
      const wait = (each: LockClient, signal?: AbortSignal): Promise<unknown> =>
        each[call]('taken', { key: 'k', keep: '1d', signal }, ignore).catch(
          (error: { code?: string }) => error.code ?? error,
        );
      let results: unknown;
      const program = lead(async ({ signal }) => {
        const waits = [wait(client, controller.signal), wait(isTracked ? other : client), work(signal)];
        await cluster.sleep(100);
        controller.abort('enough');
        results = await Promise.all(waits);
      });
      await run(program, drain);
      expect(results).toEqual(['enough', 'LOCKD_CLOSED', undefined]);
    });

    test('close({ drain }) ends an election leader’s concurrent job loops, and marks every started job as done', async () => {
      let count = 0;
      const loop = async (signal: AbortSignal, afterMs: number): Promise<void> => {
        await cluster.sleep(afterMs);
        while (!signal.aborted) await job(() => work(signal), `job ${++count}`);
      };
      const program = lead(({ signal }) => Promise.all([0, 300, 600].map((afterMs) => loop(signal, afterMs))));
      await run(program, drain);
      expect(started.map((key) => outcomes[key])).toEqual(Array(isTracked ? 3 : 5).fill('recorded'));
    });

    // oxlint-disable-next-line vitest/no-conditional-tests -- This needs tracking, and CI counts a skipped test as failed.
    if (isTracked)
      test.each([
        ['20s', 'recorded'],
        ['1s', 'client-closed'],
      ] as const)(
        'during close() with a drain of %s, a job that an election leader starts is rejected only after the leader’s signal has aborted',
        async (time, outcome) => {
          let wasAborted: boolean | undefined;
          const program = lead(({ signal }) => {
            const late = cluster.sleep('1s').then(() => job(() => work(), 'late'));
            return Promise.all([
              job(() => work()),
              late.then(() => (wasAborted = signal.aborted && !('job' in outcomes))),
            ]);
          });
          expect(await run(program, () => client.close({ drain: time }))).toEqual({
            job: outcome,
            late: 'LOCKD_CLOSED',
          });
          expect([wasAborted, started]).toEqual([true, ['job']]);
        },
      );
  });

  test('close({ drain }) lets an election leader start new jobs if its callback never read `signal`', async () => {
    const program = lead(() => job(() => work(), 'first').then(() => job(() => work(), 'second')));
    expect(await run(program, drain)).toEqual({ first: 'recorded', second: 'recorded' });
  });

  test('close({ drain }) rejects a job that still waits for its lock', async () => {
    await other.acquire('job');
    expect(
      await run(
        job(() => work()),
        drain,
      ),
    ).toEqual({ job: 'LOCKD_CLOSED' });
  });
});
