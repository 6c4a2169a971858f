import type { LimiterOptions } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { ignore, range } from '../each/each-fixture.ts';
import { never, PREFIX } from '../schedule/schedule-fixture.ts';
import { open } from './limiter-fixture.ts';

const LIMITS = { concurrency: 5, rate: 20, per: '1s', maxHold: '3s' } as const;

describe('a backlog on two instances', () => {
  test.each<[string, LimiterOptions & { rate: number }, number, number, number]>([
    ['short calls', LIMITS, 1000, 30, 0],
    ['a slow network', LIMITS, 1000, 30, 4],
    ['slow calls', { rate: 10, per: '1s' }, 1000, 2500, 0],
    ['a quota for a minute', { ...LIMITS, rate: 10, per: '1m' }, 60_000, 200, 0],
  ])('uses at least 90 %% of the rate, and never more, with %s', async (_, limits, perMs, callMs, lagMs) => {
    const { cluster, a, b, api, lag } = await open();
    for (const locks of [a, b]) lag(locks, lagMs);
    const run = (n: number) => (n % 2 ? a : b).limiter('api', limits).run(() => api.call(callMs + (n % 7)));
    await cluster.advanceUntil(Promise.all(range(5 * limits.rate).map(run)));
    expect(api.mostIn(perMs)).toBe(limits.rate);
    expect(api.mostAtOnce).toBeLessThanOrEqual(limits.concurrency ?? Infinity);
    expect(api.use(limits.rate, perMs)).toBeGreaterThanOrEqual(0.9);
  });

  test('keeps the rate at the provider if requests travel for up to 90 ms', async () => {
    const { cluster, a, b, api } = await open();
    const run = (n: number) => (n % 2 ? a : b).limiter('api', LIMITS).run(() => api.call(1, n < 20 ? 90 : 0));
    await cluster.advanceUntil(Promise.all(range(60).map(run)));
    expect(api.mostIn(1000)).toBeLessThanOrEqual(20);
  });

  test('follows the smaller limits if the instances differ', async () => {
    const { cluster, a, b, api } = await open();
    const small = a.limiter('api', { concurrency: 2 });
    const first = small.run(() => api.call(1000));
    await cluster.advance(10);
    const others = range(4).map(() => b.limiter('api', { concurrency: 9 }).run(() => api.call(200)));
    await cluster.advanceUntil(Promise.all([first, ...others]));
    expect(api.mostAtOnce).toBe(2);
  });
});

describe.each([
  ['1s', 1000],
  ['1m', 60_000],
] as const)('the starts of a period of %s still count', (per, perMs) => {
  test.each(['a deploy', 'a crash', 'a failover'])('after %s', async (event) => {
    const { cluster, a, b, api } = await open();
    const burst = (locks = a) =>
      Promise.all(range(5).map(() => locks.limiter('api', { rate: 5, per }).run(() => api.call(1))));
    await cluster.advanceUntil(burst());
    if (event === 'a deploy') await cluster.advanceUntil(a.close());
    else if (event === 'a crash') void cluster.crash(a);
    else await cluster.killLeader();
    await cluster.advanceUntil(burst(b));
    expect([api.arrivals.length, api.mostIn(perMs)]).toEqual([10, 5]);
  });
});

test('a call does not start on a permit of the rate that has arrived late', async () => {
  const { cluster, a, b, api } = await open();
  const run = (locks = a) => locks.limiter('api', { rate: 1, per: '1s' }).run(() => api.call(1));
  await cluster.delayGrant(`${PREFIX}api/rate`, '2s');
  await cluster.advanceUntil(Promise.all([run(), cluster.sleep(50).then(() => run(b))]));
  expect(api.mostIn(1000)).toBe(1);
});

test('a small group does not wait for the backlog of another', async () => {
  const { cluster, a, api } = await open();
  const limiter = a.limiter('api', { concurrency: 2 });
  for (const _ of range(50)) limiter.run({ group: 'large' }, () => api.call(100)).catch(ignore);
  await cluster.advance(250);
  const place = await cluster.advanceUntil(limiter.run({ group: 'small' }, () => api.arrivals.length));
  expect(place).toBeLessThan(12);
});

test('a new group waits for only a few calls of a batch that has used up a rate that frees slowly', async () => {
  const { cluster, a } = await open();
  const limiter = a.limiter('api', { rate: 500, per: '5m' });
  for (const _ of range(500)) await Promise.all([limiter.run(ignore), cluster.advance(600)]);
  let batchCount = 0;
  for (const _ of range(200)) limiter.run({ group: 'batch' }, () => batchCount++).catch(ignore);
  await cluster.advance('10s');
  const before = batchCount;
  expect((await cluster.advanceUntil(limiter.run({ group: 'web' }, () => batchCount))) - before).toBeLessThan(4);
});

test('a call starts on a link whose round trip takes most of a second', async () => {
  const { cluster, connect, lag } = await open();
  const client = await connect({ sessionTtl: '1m' });
  lag(client, 700);
  const limiter = client.limiter('api', { rate: 1, per: '1s' });
  const calls = range(2).map(() => limiter.run({ wait: '10s' }, () => 'ran'));
  expect(await cluster.advanceUntil(Promise.all(calls))).toEqual(['ran', 'ran']);
});

test('a refused call has given the rate back, if its process ends at once', async () => {
  const { cluster, a, b, connect, cutOff } = await open();
  const limits = { concurrency: 1, rate: 2, per: '1d' } as const;
  const first = a.limiter('api', limits).run(() => cluster.sleep('1s'));
  await cluster.advance(10);
  const script = await connect();
  await expect(
    script
      .limiter('api', limits)
      .run({ wait: 0 }, ignore)
      .finally(() => cutOff(script)),
  ).rejects.toMatchObject({ code: 'LOCKD_BUSY' });
  await cluster.advanceUntil(first);
  expect(await b.limiter('api', limits).run({ wait: 0 }, () => 'ran')).toBe('ran');
});

test('groups with one call each start in their order of arrival, and cost no more than one group', async () => {
  const { cluster, a } = await open();
  const limiter = a.limiter('api', { rate: 10, per: '1s', maxHold: '3s' });
  const order: number[] = [];
  const first = (await a.status()).commitIndex;
  await cluster.advanceUntil(Promise.all(range(200).map((n) => limiter.run({ group: `${n}` }, () => order.push(n)))));
  expect(order).toEqual(range(200));
  expect(((await a.status()).commitIndex - first) / 200).toBeLessThan(5);
});

test('a group whose calls keep timing out does not lose its turns', async () => {
  const { cluster, a } = await open();
  const limiter = a.limiter('api', { rate: 10, per: '1s' });
  for (const _ of range(300)) limiter.run({ group: 'batch' }, ignore).catch(ignore);
  let served = 0;
  for (const _ of range(100)) {
    for (const _ of range(5)) limiter.run({ group: 'web', wait: '1.5s' }, () => served++).catch(ignore);
    await cluster.advance(100);
  }
  expect(served).toBeGreaterThan(35);
});

test('`backlog` counts the calls that wait', async () => {
  const { cluster, a, api } = await open();
  const limiter = a.limiter('api', { concurrency: 2 });
  const calls = Promise.all(range(7).map(() => limiter.run(() => api.call(1000))));
  await cluster.advance(500);
  expect(limiter.backlog).toBe(5);
  await cluster.advanceUntil(calls);
  expect(limiter.backlog).toBe(0);
});

describe('setLimits', () => {
  test.each(['10s', '1d'] as const)('raises a rate for %s at once, and the earlier starts still count', async (per) => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('api', { rate: 5, per });
    for (const _ of range(30)) limiter.run(() => api.call(1)).catch(ignore);
    await cluster.advance('1s');
    await limiter.setLimits({ rate: 20, per });
    await cluster.advance('3s');
    expect(api.arrivals).toHaveLength(20);
  });

  test('slows a backlog down', async () => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('api', { rate: 10, per: '1s' });
    for (const _ of range(100)) limiter.run(() => api.call(1)).catch(ignore);
    await cluster.advance('2.5s');
    await limiter.setLimits({ rate: 2, per: '1s' });
    api.arrivals.length = 0;
    await cluster.advance('10s');
    expect(api.mostIn(1000)).toBe(2);
  });

  test('frees the calls that wait for a rate which it removes', async () => {
    const { cluster, a } = await open();
    const limiter = a.limiter('api', { rate: 1, per: '1d' });
    const calls = Promise.all(range(3).map((n) => limiter.run(() => n)));
    await cluster.advance('1s');
    await limiter.setLimits({ concurrency: 5 });
    expect(await Promise.race([calls, cluster.advance('1s')])).toEqual([0, 1, 2]);
  });
});

describe('maxHold', () => {
  test('frees the permits of a crashed instance before its session expires', async () => {
    const { cluster, connect, b } = await open();
    const crashing = await connect({ sessionTtl: '30s' });
    for (const _ of range(5)) void crashing.limiter('api', LIMITS).run(never);
    await cluster.advance(100);
    void cluster.crash(crashing);
    await cluster.advance('2s');
    await expect(b.limiter('api', LIMITS).run({ wait: 0 }, ignore)).rejects.toMatchObject({ code: 'LOCKD_BUSY' });
    await cluster.advanceUntil(b.limiter('api', LIMITS).run({ wait: '4s' }, ignore));
  });

  test('counts from the start, and not from a long wait for the rate', async () => {
    const { cluster, a } = await open();
    const limiter = a.limiter('api', { rate: 1, per: '10s', maxHold: '2s' });
    await limiter.run(ignore);
    const aborted = limiter.run(async ({ signal }) => {
      await cluster.sleep(1900);
      const isEarly = signal.aborted;
      await cluster.sleep(200);
      return [isEarly, signal.reason.reason];
    });
    expect(await cluster.advanceUntil(aborted)).toEqual([false, 'max-hold']);
  });
});

test('a function whose permit is lost gives its result, and the loss goes to onReleaseError', async () => {
  const { cluster, connect } = await open();
  const losses: unknown[] = [];
  const locks = await connect({ onReleaseError: (error) => losses.push(error) });
  const paid = locks.limiter('api', LIMITS).run(() => cluster.sleep('1s').then(() => 'paid'));
  await cluster.advance(100);
  await cluster.loseLock(`${PREFIX}api`);
  expect(await cluster.advanceUntil(paid)).toBe('paid');
  expect(losses).toMatchObject([{ code: 'LOCKD_LOST', lockName: 'api' }]);
});

describe('a nested call', () => {
  test('without a `wait` is refused under a limiter with a rate, and runs under one without', async () => {
    const { a } = await open();
    const [rated, plain] = [a.limiter('rated', LIMITS), a.limiter('plain', { concurrency: 1 })];
    await expect(rated.run(() => plain.run(ignore))).rejects.toThrow('put all quotas into the `rates` of one limiter');
    expect(await plain.run(() => rated.run(() => 'ran'))).toBe('ran');
  });

  test.each<[LimiterOptions, number | undefined, string]>([
    [{ rate: 5, per: '1d' }, 864_000, 'ran'],
    [{ rate: 5, per: '1d' }, 864_001, 'a `wait` of at most 864000 ms'],
    [{ rate: 5, per: '1d' }, undefined, 'a `wait` of at most 864000 ms'],
    [{ rate: 5, per: '1d', rates: { burst: { rate: 2, per: '1m', defaultCost: 1 } } }, 601, 'at most 600 ms'],
    [{ rate: 5, per: '1s' }, 0, 'ran'],
  ])('under %j may wait for only a hundredth of the shortest period: %s ms', async (limits, wait, outcome) => {
    const { a } = await open();
    const nested = a.limiter('user', limits).run(() => a.limiter('api', LIMITS).run({ wait }, () => 'ran'));
    expect(await nested.catch((error) => error.message)).toContain(outcome);
  });

  test.each<LimiterOptions>([{ concurrency: 2 }, { rate: 2, per: '1s' }])(
    'of a small group of %j does not wait for the backlog of another, under the budget of each',
    async (limits) => {
      const { cluster, a, api } = await open();
      const ask = (group: string) =>
        a
          .limiter(`tenant:${group}`, { rate: 100, per: '1d' })
          .run(() => a.limiter('api', limits).run({ group, wait: '10m' }, () => api.call(1000)));
      for (const _ of range(40)) ask('busy').catch(ignore);
      await cluster.advance('2s');
      await cluster.advanceUntil(ask('quiet'));
      expect(api.arrivals.length).toBeLessThan(14);
    },
  );

  test('ends a deadlock of two limiters that have backlogs', async () => {
    const { cluster, a } = await open();
    const [one, two] = [a.limiter('one', { concurrency: 1 }), a.limiter('two', { concurrency: 1 })];
    const nest = (outer: typeof one, inner: typeof one) =>
      outer.run(() => cluster.sleep(10).then(() => inner.run(ignore)));
    const results = await cluster.advanceUntil(
      Promise.allSettled(range(5).flatMap(() => [nest(one, two), nest(two, one)])),
    );
    expect(results).toContainEqual({ status: 'rejected', reason: expect.objectContaining({ code: 'LOCKD_DEADLOCK' }) });
  });

  test('does not start after the lock around it is lost', async () => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('api', { concurrency: 1 });
    let calls: Promise<PromiseSettledResult<void>[]> | undefined;
    a.withLock('job', () => (calls = Promise.allSettled(range(3).map(() => limiter.run(() => api.call(1000)))))).catch(
      ignore,
    );
    await cluster.advance(100);
    await cluster.loseLock(`${PREFIX}job`);
    const lost = { reason: { code: 'LOCKD_LOST', lockName: 'job', outcome: 'not-applied' } };
    expect(await cluster.advanceUntil(calls!)).toMatchObject([{ status: 'fulfilled' }, lost, lost]);
    expect(api.arrivals).toHaveLength(1);
  });
});

describe('a waiting call', () => {
  test('does not start after the `maxHold` of its tick', async () => {
    const { cluster, a, api, schedule } = await open();
    const limiter = a.limiter('api', { rate: 3, per: '1s' });
    await limiter.pause('20s');
    schedule(a, '0 3 * * *', () => limiter.run(() => api.call(1)), { maxHold: '5s' });
    await cluster.advance('30s');
    expect(api.arrivals).toEqual([]);
  });

  test.each([
    ['does not start after the function around it has thrown', false, 1],
    ['with `background` starts all the same', true, 3],
  ])('%s', async (_, background, count) => {
    const { cluster, a, api, warnings } = await open();
    const limiter = a.limiter('api', { rate: 1, per: '1s' });
    const fail = () => limiter.run({ background }, () => api.call(1).then(() => Promise.reject(new Error('declined'))));
    await expect(cluster.advanceUntil(a.withLock('job', () => Promise.all(range(3).map(fail))))).rejects.toThrow(
      'declined',
    );
    await cluster.advance('5s');
    expect(api.arrivals).toHaveLength(count);
    expect(warnings()).toEqual(background ? [] : [expect.stringContaining('pass `background: true`')]);
  });

  test('starts after the function around it has returned without awaiting it', async () => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('api', { rate: 1, per: '1s' });
    await a.withLock('job', () => range(3).forEach(() => void limiter.run(() => api.call(1))));
    await cluster.advance('5s');
    expect(api.arrivals).toHaveLength(3);
  });

  test('outlasts lost replies', async () => {
    const { cluster, connect, api, blockResponses } = await open();
    const locks = await connect();
    const calls = Promise.all(range(15).map(() => locks.limiter('api', { rate: 5, per: '1s' }).run(() => api.call(1))));
    await cluster.advance(500);
    const mend = blockResponses(locks);
    await cluster.advance('6s');
    mend();
    await cluster.advanceUntil(calls);
    expect([api.arrivals.length, api.mostIn(1000)]).toEqual([15, 5]);
  });
});

test.each<LimiterOptions>([{ concurrency: 3 }, { rate: 10, per: '1s' }])(
  'with `background`, a call under %j can queue further calls',
  async (limits) => {
    const { cluster, a, api } = await open();
    const crawl = (depth: number): Promise<void> =>
      a.limiter('site', limits).run({ background: true }, () => {
        if (depth < 2) for (const _ of range(3)) void crawl(depth + 1);
        return api.call(4000);
      });
    void crawl(0);
    await cluster.advance('30s');
    expect(api.arrivals).toHaveLength(13);
  },
);

describe('a call that does not start', () => {
  test.each<[LimiterOptions, number]>([
    [{ concurrency: 3 }, 100],
    [{ rate: 3, per: '20s' }, 5000],
  ])('has a `cause` under %j in an outage, and none at the limit', async (limits, wait) => {
    const { cluster, connect } = await open();
    const limiter = (await connect()).limiter('api', limits);
    const errors = () =>
      cluster.advanceUntil(Promise.all(range(3).map(() => limiter.run({ wait }, ignore).catch((error) => error))));
    for (const _ of range(3)) limiter.run(() => cluster.sleep('10s')).catch(ignore);
    await cluster.advance(100);
    expect((await errors()).map(({ code, cause }) => [code, cause])).toEqual(
      range(3).map(() => ['LOCKD_WAIT_TIMEOUT', undefined]),
    );
    await cluster.killLeader();
    await cluster.killLeader();
    expect(await errors()).toMatchObject(range(3).map(() => ({ cause: { code: 'LOCKD_NO_QUORUM' } })));
  });

  test.each(['10s', '1h'] as const)('succeeds after the `retryAfterMs` of a rate for %s', async (per) => {
    const { cluster, a } = await open();
    const run = () => cluster.advanceUntil(a.limiter('api', { rate: 1, per }).run({ wait: 0 }, () => 'ran'));
    await run();
    await cluster.advance(await run().catch((error) => error.retryAfterMs));
    expect(await run()).toBe('ran');
  });

  test.each([0, 2000])(
    'after %i ms names the rate and its rest, if calls that wait for it hold all permits',
    async (wait) => {
      const { cluster, a, b } = await open();
      const limits = { concurrency: 1, rate: 1, per: '3m' } as const;
      for (const _ of range(2)) a.limiter('api', limits).run(ignore).catch(ignore);
      await cluster.advance('150s');
      const error = await cluster.advanceUntil(
        b
          .limiter('api', limits)
          .run({ wait }, ignore)
          .catch((thrown) => thrown),
      );
      expect(error.message).toContain('its rate is used up');
      expect(error.retryAfterMs).toBeLessThan(60_000);
    },
  );

  test.each<[LimiterOptions, string]>([
    [{ concurrency: 1 }, 'its concurrency is used up'],
    [{ rate: 1, per: '10s' }, 'its rate is used up'],
    [{ rate: 1, per: '1h' }, 'its rate is used up'],
  ])('names the limit of %j', async (limits, cause) => {
    const { cluster, a, api } = await open();
    const limiter = a.limiter('api', limits);
    void limiter.run(never);
    await cluster.advance(10);
    const refusal = { message: expect.stringContaining(cause), lockName: 'api', outcome: 'not-applied' };
    const run = (wait: number) => cluster.advanceUntil(limiter.run({ wait }, () => api.call(1)));
    await expect(run(0)).rejects.toMatchObject({ ...refusal, code: 'LOCKD_BUSY' });
    await expect(run(2000)).rejects.toMatchObject({ ...refusal, code: 'LOCKD_WAIT_TIMEOUT' });
    expect(api.arrivals).toEqual([]);
  });

  test('rejects at its signal, at maxPending and at close(), which drains the running call', async () => {
    const { cluster, connect, api } = await open();
    const locks = await connect({ maxPending: 2 });
    const stop = new AbortController();
    const limiter = locks.limiter('api', { concurrency: 1 });
    const run = (signal?: AbortSignal) =>
      limiter
        .run({ signal }, () => api.call(1000))
        .then(
          () => 'ok',
          (error) => error.code ?? error,
        );
    const running = run();
    await cluster.advance(10);
    const waiting = [run(), run(), run(stop.signal), run()];
    stop.abort('cancelled');
    await cluster.advance(10);
    await cluster.advanceUntil(locks.close({ drain: '3s' }));
    expect(await Promise.all([running, ...waiting])).toEqual([
      'ok',
      'LOCKD_CLOSED',
      'LOCKD_CLOSED',
      'cancelled',
      'LOCKD_OVERLOADED',
    ]);
    expect(api.arrivals).toHaveLength(1);
  });
});

test.each<[object | undefined, string]>([
  [undefined, 'a limiter needs'],
  [{ rate: 40 }, 'a limiter needs'],
  [{ concurrency: 5, per: '1s' }, 'a limiter needs'],
  [{ concurency: 5, rate: 40, per: '1s' }, 'concurrency'],
  [{ concurrency: '5' }, '`concurrency` must be an integer'],
  [{ rate: 10, per: 60 }, "write '60s' for seconds"],
  [{ concurrency: 5, maxHold: 3 }, "write '3s' for seconds"],
  [{ rate: 1001, per: '1s' }, 'at most 1000 calls a second'],
  [{ rate: 10_001, per: '1d' }, "{ rates: { requests: { rate: 10001, per: '1d', defaultCost: 1 } } }"],
  [{ rates: {} }, 'a limiter needs'],
  [{ rates: [{ rate: 5, per: '1s' }] }, 'a name for each rate'],
  [{ rates: { tokens: 500 } }, '`rates.tokens` must be an object'],
  [{ rates: { 'a/b': { rate: 5, per: '1s' } } }, 'no "/"'],
  [{ rates: { tokens: { rate: 5, per: 60 } } }, "write '60s' for seconds"],
  [{ rates: { tokens: { rate: 5, per: '100ms' } } }, 'at least a second'],
  [{ rates: { tokens: { rate: 2e12, per: '1d' } } }, '`rates.tokens.rate` must be an integer'],
  [{ rates: { tokens: { rate: 5, per: '1s', cost: 1 } } }, 'defaultCost'],
  [{ rates: { tokens: { rate: 5, per: '1s', defaultCost: 6 } } }, 'from 0 to 5'],
  [{ rate: 0.5, per: '1s' }, '`rate` must be an integer'],
  [{ rate: 40, per: '2d' }, '`per`'],
])('the options %j are refused', async (options, message) => {
  const { connect } = await open();
  const locks = await connect();
  expect(() => locks.limiter('api', options as never)).toThrow(message);
});
