import type { Limiter, LimiterOptions, Period } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ignore, range } from '../each/each-fixture.ts';
import { open } from './limiter-fixture.ts';

const tokensOf = (rate: number, per: Period): LimiterOptions => ({ rates: { tokens: { rate, per } } });
const isFree = (limiter: Limiter, tokens: number): Promise<boolean> =>
  limiter
    .run({ cost: { tokens }, wait: 0 }, ({ setCost }) => setCost({ tokens: 0 }))
    .then(
      () => true,
      (error) => error.code !== 'LOCKD_BUSY' && expect.unreachable(error.message),
    );

describe('a backlog with costs on two instances', () => {
  test.each([
    ['exact estimates', 2_000_000, 1, 0.9],
    ['a rate whose permits are no whole numbers', 15_001, 1, 0.9],
    ['a small rate', 900, 1, 0.9],
    ['estimates that are four times too high', 2_000_000, 4, 0.8],
  ])('keeps the quota, and uses most of it, with %s', async (_, rate, factor, share) => {
    const { cluster, a, b, api } = await open();
    const fromMs = cluster.date.getTime();
    for (const n of range(500)) {
      const tokens = Math.ceil((rate * (1 + ((n * 7) % 20))) / 1000);
      const limiter = (n % 2 ? a : b).limiter('model', tokensOf(rate, '2s'));
      limiter
        .run({ cost: { tokens: factor * tokens } }, ({ setCost }) =>
          api.call(40, 0, tokens).then(() => setCost({ tokens })),
        )
        .catch(ignore);
    }
    await cluster.advance('10s');
    expect(api.mostIn(2000)).toBeLessThanOrEqual(rate);
    expect(api.costIn(fromMs + 2000, 8000) / 4 / rate).toBeGreaterThan(share);
  });

  test('keeps two rates at once, also after an outage', async () => {
    const { cluster, a, b, api, cutOff } = await open();
    const limits = { rate: 2, per: '1s', rates: { minute: { rate: 20, per: '1m', defaultCost: 1 } } } as const;
    for (const n of range(60))
      (n % 2 ? a : b)
        .limiter('api', limits)
        .run(() => api.call(1))
        .catch(ignore);
    await cluster.advance('3s');
    const mends = [a, b].map(cutOff);
    await cluster.advance('25s');
    for (const mend of mends) mend();
    await cluster.advance('70s');
    expect([api.mostIn(1000), api.mostIn(60_000)]).toEqual([2, 20]);
  });

  test('keeps the larger of two rates whose permits are shares, and the smaller once it is alone', async () => {
    const { cluster, a, b, api } = await open();
    for (const [locks, rate] of [
      [a, 800_000],
      [b, 200_000],
    ] as const)
      for (const _ of range(200))
        locks
          .limiter('model', tokensOf(rate, '2s'))
          .run({ cost: { tokens: 10_000 } }, () => api.call(1, 0, 10_000))
          .catch(ignore);
    await cluster.advance('5s');
    await cluster.advanceUntil(a.close());
    expect(api.mostIn(2000)).toBeLessThanOrEqual(800_000);
    api.arrivals.length = 0;
    await cluster.advance('8s');
    expect(api.mostIn(2000)).toBe(200_000);
    expect((await b.inspect('model/lockd:pause')).latch).toBeUndefined();
  });

  test('speeds up when `setLimits` raises such a rate', async () => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('model', tokensOf(50_000, '2s'));
    for (const _ of range(200)) limiter.run({ cost: { tokens: 10_000 } }, () => api.call(1)).catch(ignore);
    await cluster.advance('3s');
    await limiter.setLimits(tokensOf(200_000, '2s'));
    await cluster.advance('8s');
    expect(api.mostIn(2000)).toBe(20);
  });
});

describe('a daily quota', () => {
  test('counts light traffic to the call, although a permit is worth many', async () => {
    const { cluster, a, b } = await open();
    const [one, two] = [a, b].map((locks) => locks.limiter('model', tokensOf(1e6, '1d'))) as [Limiter, Limiter];
    for (const _ of range(150)) {
      await one.run({ cost: { tokens: 7 } }, ignore);
      await cluster.advance('2.5s');
    }
    await cluster.advanceUntil(a.close());
    expect([await isFree(two, 1e6 - 1100), await isFree(two, 1e6 - 1000)]).toEqual([true, false]);
  });

  test('counts each of many short processes as one call, up to a rate of 10,000', async () => {
    const { cluster, connect, b } = await open();
    for (const _ of range(5)) {
      const locks = await connect();
      await locks.limiter('model', tokensOf(10_000, '1d')).run({ cost: { tokens: 1 } }, ignore);
      await cluster.advanceUntil(locks.close());
    }
    const limiter = b.limiter('model', tokensOf(10_000, '1d'));
    expect([await isFree(limiter, 9995), await isFree(limiter, 9996)]).toEqual([true, false]);
  });

  test('gets the rest of each estimate back, and leaves nothing in the session', async () => {
    const { cluster, a } = await open();
    const limiter = a.limiter('model', tokensOf(1e6, '1d'));
    for (const _ of range(21))
      await limiter.run({ cost: { tokens: 40_000 } }, ({ setCost }) => setCost({ tokens: 10_000 }));
    await cluster.advance('11s');
    expect(await a.inspect('model/rate/tokens')).toMatchObject({ holderCount: 0, semaphore: { taken: 2100 } });
  });

  test('is counted as closely, and left to the leader, while calls keep overlapping', async () => {
    const { cluster, a } = await open();
    const limiter = a.limiter('model', tokensOf(1e6, '1d'));
    for (const _ of range(60)) {
      void limiter.run({ cost: { tokens: 400 } }, ({ setCost }) =>
        cluster.sleep('5s').then(() => setCost({ tokens: 130 })),
      );
      await cluster.advance('3s');
    }
    expect((await a.inspect('model/rate/tokens')).reservationCount).toBeGreaterThan(10);
    await cluster.advance('20s');
    expect(await a.inspect('model/rate/tokens')).toMatchObject({ holderCount: 0, semaphore: { taken: 78 } });
  });
});

test('a client keeps the spare permits of only the latest 1,000 daily limiters', { tags: 'thorough' }, async () => {
  const { cluster, a } = await open();
  const call = (user: number) =>
    a.limiter(`user:${user}`, tokensOf(1e6, '1d')).run({ cost: { tokens: 7 }, wait: 0 }, ignore);
  for (const first of range(12)) await cluster.advanceUntil(Promise.all(range(100).map((n) => call(100 * first + n))));
  await cluster.advanceUntil(Promise.all([call(200), call(1200)]));
  await cluster.advance(100);
  const states = await Promise.all(range(1201).map((user) => a.inspect(`user:${user}/rate/tokens`)));
  expect(range(1201).filter((user) => states[user]!.holderCount === 0)).toEqual([...range(200), 201]);
  expect(states.filter(({ semaphore }) => semaphore?.taken !== 1)).toEqual([]);
});

describe.each([0, 2000])('the `retryAfterMs` of a long period, after a wait of %i ms,', (wait) => {
  // A cost that is no multiple of 5 leaves a permit with spare room in the session.
  test.each([
    ['even costs', [300, 150]],
    ['uneven costs', [301, 150]],
    ['a single uneven cost', [451, 0]],
  ])('is the time until the first call stops counting, with %s', async (_, costs) => {
    const { cluster, a } = await open();
    const limiter = a.limiter('user', tokensOf(50_000, '6m'));
    const run = (tokens: number) => cluster.advanceUntil(limiter.run({ cost: { tokens }, wait }, () => 'ran'));
    for (const tokens of costs) await run(tokens).then(() => cluster.advance('2m'));
    const { retryAfterMs } = await run(49_700).catch((error) => error);
    expect(retryAfterMs + wait).toBeGreaterThanOrEqual(120_000);
    expect(retryAfterMs + wait).toBeLessThan(135_000);
    await cluster.advance(retryAfterMs);
    expect(await run(49_700)).toBe('ran');
  });
});

test('`retryAfterMs` is short if the rate frees while the call is refused', async () => {
  const { cluster, a, b, lag } = await open();
  const limits = tokensOf(100, '1d');
  await a.limiter('user', limits).run({ cost: { tokens: 10 } }, ignore);
  void a.limiter('user', limits).run({ cost: { tokens: 90 } }, async ({ setCost }) => {
    await cluster.sleep(200);
    setCost({ tokens: 0 });
  });
  await cluster.advance(100);
  lag(b, 200);
  const refused = b.limiter('user', limits).run({ cost: { tokens: 1 }, wait: 0 }, ignore);
  await expect(cluster.advanceUntil(refused)).rejects.toMatchObject({ code: 'LOCKD_BUSY', retryAfterMs: 1000 });
});

describe('while calls wait for a used-up rate, a call that takes none of it', () => {
  const limits = { rate: 5, per: '1s', rates: { images: { rate: 3, per: '1d', defaultCost: 0 } } } as const;

  async function withoutImages() {
    const scene = await open();
    const limiter = scene.a.limiter('model', limits);
    for (const _ of range(5)) limiter.run({ cost: { images: 1 } }, ignore).catch(ignore);
    await scene.cluster.advance('3s');
    return { ...scene, limiter };
  }

  test('starts, within the other rates', async () => {
    const { cluster, limiter, api } = await withoutImages();
    for (const _ of range(12)) limiter.run(() => api.call(1)).catch(ignore);
    expect(limiter.backlog).toBe(14);
    await cluster.advance('3s');
    expect([api.arrivals.length, api.mostIn(1000), limiter.backlog]).toEqual([12, 5, 2]);
  });

  test('is never told to wait for that rate', async () => {
    const { cluster, limiter } = await withoutImages();
    const calls = range(12).map((n) => limiter.run({ wait: 1 + (n % 3) }, ignore).catch((error) => error.message));
    const refusals = (await cluster.advanceUntil(Promise.all(calls))).filter(Boolean);
    expect(refusals.length).toBeGreaterThan(0);
    expect(refusals.filter((message) => message.includes('images'))).toEqual([]);
  });
});

describe('setCost', () => {
  test.each(['1m', '1d'] as const)(
    'gives most of a large estimate for %s back at once, also on an instance that then idles',
    async (per) => {
      const { cluster, a, b } = await open();
      const limits = tokensOf(30_000, per);
      await a.limiter('model', limits).run({ cost: { tokens: 16_000 } }, ({ setCost }) => setCost({ tokens: 200 }));
      await cluster.advance(10);
      const other = b.limiter('model', limits);
      expect([await isFree(other, 29_700), await isFree(other, 29_900)]).toEqual([true, false]);
    },
  );

  test('delays the calls whose estimate is 0, once their excess has used the rate up', async () => {
    const { cluster, a } = await open();
    const limiter = a.limiter('model', { rates: { tokens: { rate: 1000, per: '1m', defaultCost: 0 } } });
    let count = 0;
    const loop = async () => {
      while (count < 30) await limiter.run(({ setCost }) => (count++, setCost({ tokens: 100 })));
    };
    loop().catch(ignore);
    await cluster.advance('30s');
    expect([count, limiter.backlog]).toEqual([11, 1]);
    await cluster.advance('40s');
    expect(count).toBeGreaterThan(19);
  });

  test.each(['in the function', 'after the function'])('counts an excess that is reported %s', async (when) => {
    const { cluster, a, b } = await open();
    const limits = tokensOf(100, '1m');
    const { setCost } = await a.limiter('model', limits).run({ cost: { tokens: 1 } }, (permit) => {
      if (when === 'in the function') permit.setCost({ tokens: 90 });
      return permit;
    });
    if (when === 'after the function') await (setCost({ tokens: 90 }), cluster.advance(10));
    await cluster.advanceUntil(a.close());
    const other = b.limiter('model', limits);
    expect([await isFree(other, 10), await isFree(other, 11)]).toEqual([true, false]);
  });

  test.each([0, 50])('rounds a fraction up, after an estimate of %i', async (tokens) => {
    const { cluster, a, b, warnings } = await open();
    const limits = tokensOf(100, '1d');
    await a.limiter('model', limits).run({ cost: { tokens } }, ({ setCost }) => setCost({ tokens: 12.4 }));
    await cluster.advanceUntil(a.close());
    const other = b.limiter('model', limits);
    expect([await isFree(other, 88), await isFree(other, 84), warnings()]).toEqual([false, true, []]);
  });

  test.each(['1m', '1d'] as const)('after the function gives nothing of a rate for %s back, and warns', async (per) => {
    const { cluster, a, warnings } = await open();
    const limiter = a.limiter('model', tokensOf(100, per));
    const { setCost } = await limiter.run({ cost: { tokens: 60 } }, (permit) => permit);
    setCost({ tokens: 60 });
    expect(warnings()).toEqual([]);
    for (const tokens of [10, 50]) setCost({ tokens });
    await cluster.advance(10);
    expect([await isFree(limiter, 40), await isFree(limiter, 41)]).toEqual([true, false]);
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_UNAWAITED_WORK .*"model" gives nothing back/)]);
  });

  test('with a wrong argument keeps the result and the estimate, and warns', async () => {
    const { a, warnings } = await open();
    const limiter = a.limiter('model', tokensOf(100, '1m'));
    for (const cost of [{ tokens: undefined }, { tokens: Number.NaN }, { tokens: -0.5 }, { token: 1 }, 5, undefined])
      expect(await limiter.run({ cost: { tokens: 10 } }, ({ setCost }) => (setCost(cost as never), 'paid'))).toBe(
        'paid',
      );
    expect([await isFree(limiter, 40), await isFree(limiter, 41)]).toEqual([true, false]);
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_INVALID .*"model" keeps an estimate.*not undefined/)]);
  });
});

test.each<[unknown, string]>([
  [undefined, 'give that rate a `defaultCost`'],
  [5, 'such as { tokens: 500 }'],
  [{ token: 1 }, 'the limiter\'s `rates` are ["tokens"]'],
  [{ tokens: 0.002 }, 'round it up'],
  [{ tokens: -1 }, 'at least 0'],
  [{ tokens: 101 }, 'can never start'],
])('the cost %j is refused', async (cost, message) => {
  const { a } = await open();
  await expect(a.limiter('model', tokensOf(100, '1m')).run({ cost } as never, ignore)).rejects.toThrow(message);
});

describe('a call that waits for one limit', () => {
  const rates = { long: { rate: 1, per: '20s' }, short: { rate: 1, per: '10s' } } as const;

  test('keeps nothing of a later rate, for which another call may wait', async () => {
    const { cluster, a, b } = await open();
    await a.limiter('api', { rates }).run({ cost: { long: 1, short: 0 } }, ignore);
    a.limiter('api', { rates })
      .run({ cost: { long: 1, short: 1 } }, ignore)
      .catch(ignore);
    await cluster.advance(100);
    expect(await b.limiter('api', { rates }).run({ cost: { long: 0, short: 1 }, wait: 0 }, () => 'ran')).toBe('ran');
  });

  test('keeps nothing of a rate while it waits for the concurrency', async () => {
    const { cluster, a, b } = await open();
    const limits = { concurrency: 1, rates };
    void a.limiter('api', limits).run({ cost: { long: 0, short: 0 } }, () => cluster.sleep('1s'));
    await cluster.advance(100);
    b.limiter('api', limits)
      .run({ cost: { long: 1, short: 1 } }, ignore)
      .catch(ignore);
    await cluster.advance(100);
    expect(await a.list('api/rate')).toEqual([]);
  });

  test.each(['close', 'crash'])(
    'has its share of an earlier rate counted from its start, also after a %s',
    async (end) => {
      const { cluster, a, b, api } = await open();
      await b.limiter('api', { rates }).run({ cost: { long: 0, short: 1 } }, ignore);
      await cluster.advanceUntil(a.limiter('api', { rates }).run({ cost: { long: 1, short: 1 } }, () => api.call(1)));
      if (end === 'close') await cluster.advanceUntil(a.close());
      else void cluster.crash(a);
      await cluster.advanceUntil(b.limiter('api', { rates }).run({ cost: { long: 1, short: 0 } }, () => api.call(1)));
      expect(api.mostIn(20_000)).toBe(1);
    },
  );
});
