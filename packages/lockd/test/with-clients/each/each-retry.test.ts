import type { EachFailure, Tick } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { MINUTELY } from '../schedule/schedule-fixture.ts';
import { id, ignore, range, shutDown, start } from './each-fixture.ts';

const RETRY = { attempts: 3, delay: '1s' } as const;
const failure = (code: string) => Object.assign(new Error(`secret ${code}`), { code });
const failuresOf = (error: unknown) => (error as { failures: EachFailure[] }).failures;
const countOf = (sent: readonly unknown[], item: unknown) => sent.filter((each) => each === item).length;

describe('retry on each', () => {
  test('runs a failed item again after the list, with its idempotency key, and the tick succeeds', async () => {
    const keys: string[] = [];
    const { cluster, sent, errors, outcome } = await start(({ each }, { send }) =>
      each('send', range(3), { id, retry: RETRY }, async (item, { idempotencyKey }) => {
        await send(item);
        if (item === 0 && keys.push(idempotencyKey) < 3) throw failure('E503');
      }),
    );
    await cluster.advance('10s');
    expect([sent, new Set(keys).size, errors, await outcome()]).toEqual([[0, 1, 2, 0, 0], 1, [], 'succeeded']);
  });

  test('names each item with its own last error, and does not retry what shouldRetry rules out', async () => {
    const retry = { ...RETRY, shouldRetry: async ({ code }: { code: string }) => code !== 'E402' };
    const { cluster, sent, errors } = await start(({ each }, { send }) =>
      each('send', range(4), { id, retry }, async (item) => {
        await send(item);
        if (item > 0) throw Object.assign(failure(item === 3 ? 'E402' : 'E503'), { item });
      }),
    );
    await cluster.advance('10s');
    expect(range(4).map((item) => countOf(sent, item))).toEqual([1, 3, 3, 1]);
    expect(failuresOf(errors[0])).toMatchObject([
      { ids: ['3'], errors: [{ item: 3 }], isPermanent: true },
      { ids: ['1', '2'], errors: [{ item: 1 }, { item: 2 }], isPermanent: false },
    ]);
  });

  test('skips no tick for an item that fails slowly', async () => {
    const { cluster, sent } = await start(
      ({ each }, { send }) =>
        each('send', range(2), { id, concurrency: 2, retry: { attempts: 5 } }, async (item) => {
          await send(item, item === 0 ? 30_000 : 10);
          if (item === 0) throw failure('E504');
        }),
      { pattern: MINUTELY },
    );
    await cluster.advance('230s');
    expect(countOf(sent, 1)).toBe(4);
  });

  test.each([
    ['lets the next step run', 40_000, [1]],
    ['ends the run if it hangs', 600_000, []],
  ])('an attempt that is still running at maxHold %s', async (_, secondMs, later) => {
    const { cluster, sent, outcome } = await start(
      async ({ each }, { send }) => {
        const retry = { attempts: 2 };
        let attempts = 0;
        await each('first', [0], { id, retry }, async (item) => {
          await send(item, ++attempts === 1 ? 10 : secondMs);
          throw failure('E504');
        }).catch(ignore);
        await each('second', [1], { id }, (item) => send(item, 10));
      },
      { schedule: { maxHold: '30s' } },
    );
    await cluster.advance('70s');
    expect([sent, await outcome()]).toEqual([[0, 0, ...later], 'failed']);
  });

  test('holds the list back in an outage, and finishes it afterwards', async () => {
    let isDown = true;
    const { cluster, sent, outcome } = await start(({ each }, { send }) =>
      each('send', range(100), { id, retry: { attempts: 5, delay: '2s' } }, async (item) => {
        await send(item, 10);
        if (isDown) throw failure('E503');
      }),
    );
    await cluster.advance('5s');
    expect(sent.length).toBeLessThan(15);
    isDown = false;
    await cluster.advance('15s');
    expect([new Set(sent).size, await outcome()]).toEqual([100, 'succeeded']);
  });

  test.each([
    ['a long maxHold', { schedule: { maxHold: '1h' } }],
    ['a maxHold that its pauses would use up', { schedule: { maxHold: '5s' } }],
    ['a frequent pattern', { pattern: MINUTELY }],
  ] as const)('lets the good items run behind a stretch of bad ones, with %s', async (_, settings) => {
    const { cluster, sent, errors } = await start(
      ({ each }, { send }) =>
        each('send', range(60), { id, retry: { attempts: 3, delay: '2s' } }, async (item) => {
          await send(item, 20);
          if (item < 30) throw failure('E400');
        }),
      settings,
    );
    await cluster.advance('30s');
    expect(range(60).filter((item) => item >= 30 && countOf(sent, item) !== 1)).toEqual([]);
    expect(failuresOf(errors[0])).toMatchObject([{ count: 30 }]);
  });

  test('ends a pause at close(), and the next instance finishes the tick', async () => {
    const { cluster, sent, errors, deploy, outcome } = await start(({ each }, { send, isFirst }) =>
      each('send', range(2), { id, retry: { attempts: 2, delay: '1m' } }, async (item) => {
        await send(item, 10);
        if (item === 0 && isFirst) throw failure('E503');
      }),
    );
    expect(await deploy({ drain: '30s' })).toBeLessThan(500);
    await cluster.advance('1s');
    expect([sent, errors, await outcome()]).toEqual([[0, 1, 0], [], 'succeeded']);
  });

  test('goes on while createShutdown stops the workers, and the next instance finishes the tick', async () => {
    const { cluster, locks, sent, errors, startSecond, outcome } = await start(({ each }, { send, isFirst }) =>
      each('send', range(2), { id, retry: RETRY }, async (item) => {
        await send(item, 10);
        if (item === 0 && isFirst) throw failure('E503');
      }),
    );
    await shutDown(cluster, locks, 2000);
    expect(sent).toEqual([0, 1, 0]);
    await startSecond();
    await cluster.advance('1s');
    expect([sent, errors, await outcome()]).toEqual([[0, 1, 0, 0], [], 'succeeded']);
  });

  test('refuses a wrong rule before any item', async () => {
    const { sent, errors } = await start(({ each }, { send }) =>
      each('send', [0], { id, retry: { attempts: 0 } }, (item) => send(item)),
    );
    expect([sent, errors]).toMatchObject([[], [{ code: 'LOCKD_INVALID' }]]);
  });
});

describe('retry on schedule', () => {
  const settings = { schedule: { retry: RETRY } };

  test('reads a broken list again, and skips the finished items', async () => {
    let reads = 0;
    function* list() {
      yield 0;
      if (++reads === 1) throw failure('ECONNRESET');
      yield 1;
    }
    const { cluster, sent, errors, outcome } = await start(
      ({ each }, { send }) => each('send', list(), { id }, (item) => send(item)),
      settings,
    );
    await cluster.advance('5s');
    expect([sent, errors, await outcome()]).toEqual([[0, 1], [], 'succeeded']);
  });

  test.each([
    ['returns the rejection', (step: Promise<unknown>) => step],
    ['throws its own summary', (step: Promise<unknown>) => step.catch(() => Promise.reject(failure('SUMMARY')))],
  ])('gives an item its attempts only once, if the function %s', async (_, around) => {
    const { cluster, sent, errors } = await start(
      ({ each }, { send }) =>
        around(each('send', [0], { id }, (item) => send(item).then(() => Promise.reject(failure('E503'))))),
      settings,
    );
    await cluster.advance('1m');
    expect([sent, errors.length]).toEqual([[0, 0, 0], 1]);
  });

  test('makes no attempt that would displace the next tick', async () => {
    const { cluster, starts, errors } = await start(() => Promise.reject(failure('E503')), {
      pattern: MINUTELY,
      schedule: { retry: { attempts: 10, delay: '25s' } },
    });
    await cluster.advance('65s');
    expect([starts, errors.length]).toEqual([['01T03:00', '01T03:00', '01T03:01'], 1]);
  });
});

describe('a step that has rejected', () => {
  const twice = (second: number[]) => {
    let calls = 0;
    return start(async ({ each }: Tick, { send }) => {
      const step = (items: number[]) =>
        each('send', items, { id }, async (item) => {
          await send(item, 1);
          if (item === 0 && ++calls === 1) throw failure('E503');
        });
      await step([0, 1]).catch(ignore);
      await step(second);
    });
  };

  test('can be called again, which makes its failure good', async () => {
    const { sent, errors, outcome } = await twice([0, 1]);
    expect([sent, errors, await outcome()]).toEqual([[0, 1, 0], [], 'succeeded']);
  });

  test('still fails its tick if the second list lacks the failed item', async () => {
    const { sent, outcome } = await twice([2]);
    expect([sent, await outcome()]).toEqual([[0, 1, 2], 'failed']);
  });
});
