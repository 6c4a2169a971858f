/** Tests `tick.each` by counting its effects. */

import { AsyncResource } from 'node:async_hooks';
import { Readable } from 'node:stream';
import type { CloseOptions, EachFailure, LockdError, Tick } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import type { TestConnectOptions } from 'lockd/testing';
import { describe, expect, test } from 'vitest';
import { DAILY, never, setUp } from '../schedule/schedule-fixture.ts';
import { type Instance, id, ignore, like, range, sendAll, start } from './each-fixture.ts';

const outside = AsyncResource.bind(<Value>(action: () => Value) => action());

describe('a run', () => {
  test('takes one item for each free place, and resolves with the counts', async () => {
    const events: string[] = [];
    function* items() {
      for (const item of range(4)) yield (events.push(`take ${item}`), item);
    }
    const { cluster } = await start(async ({ each }, { sleep }) => {
      const work = (item: number) => sleep(item === 0 ? 250 : 100).then(() => events.push(`end ${item}`));
      events.push(JSON.stringify(await each('send', items(), { id, concurrency: 2 }, work)));
    });
    await cluster.advance(500);
    expect(events.join()).toBe('take 0,take 1,end 1,take 2,end 2,take 3,end 0,end 3,{"ran":4,"skipped":0}');
  });

  test('locks each item under the schedule and the prefix, and derives its key from both', async () => {
    const seen: string[] = [];
    const options = { id, key: '2027-01', keep: '62d' } as const;
    const { cluster, connect } = await setUp();
    (await connect({ prefix: 'shop/' })).schedule('invoices', DAILY, { timeZone: 'UTC' }, ({ each }) =>
      each('send', [7n], options, (_, lock) => seen.push(`${lock.prefix}${lock.name} ${lock.idempotencyKey}`)),
    );
    await cluster.advance('3s');
    expect(seen).toEqual(['shop/invoices/each/send/7 d16bf5f0-9a5b-447d-a9bb-7e1deedbd85f']);
  });

  test('of the next tick runs the items again, and runNow() only new ones', async () => {
    const items = [1, 2];
    const { sent, runNow, jumpTo } = await start(sendAll(items, {}, 1));
    items.push(3);
    expect(await runNow()).toEqual({ ran: 1, skipped: 2 });
    await jumpTo('02T02:59:59');
    expect(sent).toEqual([1, 2, 3, 1, 2, 3]);
  });

  test('has separate items for each step and each key', async () => {
    const { sent, errors } = await start(async ({ each }, { send }) => {
      for (const [step = '', key] of ['a 1', 'b 1', 'a 2'].map((text) => text.split(' ')))
        await each(step, [0], { id, key, keep: '1h' }, () => send(`${step}${key}`, 1));
    });
    expect([sent, errors]).toEqual([['a1', 'b1', 'a2'], []]);
  });

  test('waits for both steps of a helper that the tick does not await', async () => {
    const { cluster, sent, outcome } = await start(({ each }, { send }) => {
      void (async () => {
        for (const step of ['a', 'b']) await each(step, range(2), { id }, (item) => send(`${step}${item}`));
      })();
    });
    await cluster.advance(400);
    expect([sent, await outcome()]).toEqual([['a0', 'a1', 'b0'], 'running']);
    await cluster.advance(400);
    expect([sent, await outcome()]).toEqual([['a0', 'a1', 'b0', 'b1'], 'succeeded']);
  });

  test('leaves the tick cloneable', async () => {
    const { runNow } = await start((tick) => structuredClone(tick));
    expect(await runNow()).toEqual({ scheduledAt: new Date('2027-03-01T03:00:00Z') });
  });

  test('without `each` has succeeded if close() follows two microtasks after its function', async () => {
    const { outcome } = await start(async ({ signal }, { locks, sleep }) => {
      await sleep(50);
      signal.throwIfAborted();
      queueMicrotask(() => queueMicrotask(() => queueMicrotask(() => void locks.close())));
    });
    expect(await outcome()).toBe('succeeded');
  });

  test('goes on across a failover', async () => {
    const { cluster, sent, outcome, warnings } = await start(sendAll(range(9), { concurrency: 3 }), {
      connect: { sessionTtl: '15s' },
    });
    await cluster.killLeader();
    await cluster.advance('3s');
    expect([sent, await outcome(), warnings()]).toEqual([range(9), 'succeeded', []]);
  });
});

describe('a deploy', () => {
  test.each<[string, number, CloseOptions, TestConnectOptions?, boolean?]>([
    ['items that outlast the drain', 7000, { drain: '3s' }],
    ['no drain', 4000, {}],
    ['a signal that was read', 2000, { drain: '3s' }, {}, true],
    ['no async context', 4000, { drain: '3s' }, AS_IN_BROWSER],
    ['no async context, and a signal that was read', 2000, { drain: '3s' }, AS_IN_BROWSER, true],
  ])('with %s repeats nothing, and prints nothing', async (_, ms, close, connect = {}, readsSignal = false) => {
    const { deploy, sent, outcome, warnings, errors, locks, cluster } = await start(
      (tick, { locks: own, send }) => {
        if (readsSignal) tick.signal.throwIfAborted();
        return tick.each('send', range(6), { id, concurrency: 2 }, async (item) => {
          await own.once(`charge/${item}`, { key: 'k', keep: '1d' }, () => send(item, ms - 200));
          await own.once(`mail/${item}`, { key: 'k', keep: '1d' }, () => send(`mail ${item}`, 100));
        });
      },
      { connect },
    );
    const webhook = locks.once('webhook', { key: 'k', keep: '1d' }, () => cluster.sleep(2500));
    await cluster.advance(1);
    await deploy(close);
    expect(sent.map(String).toSorted()).toEqual([...range(6).map(String), ...range(6).map((item) => `mail ${item}`)]);
    expect([await outcome(), (await webhook).ran, warnings(), errors]).toEqual(['succeeded', true, [], []]);
  });

  test('awaits the running items, closes the list, aborts the signal, and rejects', async () => {
    const events: string[] = [];
    async function* items({ sleep }: Instance) {
      try {
        for (const item of range(9)) yield await sleep(60).then(() => (events.push(`take ${item}`), item));
      } finally {
        events.push('close');
      }
    }
    const { deploy } = await start(async ({ each, signal }, instance) => {
      if (!instance.isFirst) return;
      signal.addEventListener('abort', () => events.push('abort'));
      const work = (item: number) => instance.sleep(500).then(() => events.push(`end ${item}`));
      await each('send', items(instance), { id, concurrency: 5 }, work).catch(({ reason }) => events.push(reason));
    });
    expect(await deploy()).toBe(520);
    expect(events).toEqual(['take 0', 'take 1', 'end 0', 'end 1', 'close', 'abort', 'client-closed']);
  });

  const run = sendAll(range(6));
  test.each<[string, (tick: Tick, instance: Instance) => unknown, RegExp?]>([
    ['catches the rejection', (tick, instance) => run(tick, instance).catch(ignore)],
    ['does not await `each`', (tick, instance) => void run(tick, instance)],
    [
      'catches it inside a job',
      (tick, own) => own.locks.once('month', { key: 'k', keep: '1d' }, () => run(tick, own).catch(ignore)),
      /^LOCKD_RESULT_UNRECORDED close\(\) has interrupted .*`once` "month"/,
    ],
    ['calls `each` without its async context', (tick, instance) => outside(() => run(tick, instance))],
    ['calls `each` only during the drain', (tick, instance) => instance.sleep(500).then(() => run(tick, instance))],
  ])('hands over a tick that %s', async (_, body, warning) => {
    const { deploy, sent, outcome, errors, warnings } = await start(body);
    await deploy();
    expect([sent, await outcome(), errors, warnings()]).toEqual([
      range(6),
      'succeeded',
      [],
      warning ? like(warning) : [],
    ]);
  });

  test('names a job beside `each` as soon as the tick is aborted, because the process may be killed', async () => {
    const { cluster, locks, warnings } = await start((tick, own) =>
      Promise.all([run(tick, own), own.locks.once('report', { key: 'k', keep: '1d' }, () => own.sleep(2500))]),
    );
    void locks.close({ drain: '3s' });
    await cluster.advance(200);
    expect(warnings()).toEqual(like(/^LOCKD_RESULT_UNRECORDED .*`once` "report"/));
  });

  test('names a job around `each` that is interrupted after the list', async () => {
    const { deploy, warnings } = await start((tick, own) =>
      own.locks.once('month', { key: 'k', keep: '1d' }, (lock) =>
        sendAll([1], {}, 1)(tick, own).then(() => own.sleep(lock.signal.aborted ? 0 : 4000)),
      ),
    );
    await deploy();
    expect(warnings()).toEqual(like(/^LOCKD_RESULT_UNRECORDED .*`once` "month"/));
  });

  test('destroys a stream that `each` gets during the drain', async () => {
    const stream = Readable.from(range(9));
    const { deploy } = await start(
      ({ each }, { isFirst, sleep }) => isFirst && sleep(500).then(() => each('send', stream, { id }, ignore)),
    );
    await deploy();
    expect(stream.destroyed).toBe(true);
  });

  test('without async context interrupts no other job, although a `catch` reads the signal', async () => {
    const { deploy, locks, cluster } = await start((tick, own) => run(tick, own).catch(() => tick.signal.aborted), {
      connect: AS_IN_BROWSER,
    });
    const webhook = locks.once('webhook', { key: 'k', keep: '1d' }, () => cluster.sleep(2000));
    await cluster.advance(1);
    await deploy();
    expect((await webhook).ran).toBe(true);
  });

  test('runs the item that a slow list yields during the drain, also without the async context', async () => {
    const unclaimed = range(3);
    async function* claim({ sleep }: Instance) {
      for (let row = unclaimed.shift(); row !== undefined; row = unclaimed.shift()) yield (await sleep(500), row);
    }
    const { deploy, sent } = await start((tick, own) =>
      outside(() => tick.each('send', claim(own), { id }, (item) => own.send(item))),
    );
    await deploy();
    expect(sent).toEqual(range(3));
  });

  test('hands over a list that ends without an error during the drain', async () => {
    async function* items({ sleep, isFirst }: Instance) {
      yield 0;
      await sleep(500);
      if (!isFirst) yield 1;
    }
    const { deploy, sent, outcome, warnings } = await start(async ({ each }, own) => {
      await each('send', items(own), { id }, (item) => own.send(item, 1));
      await own.send('after', 1);
    });
    await deploy();
    expect([sent, await outcome(), warnings()]).toEqual([[0, 1, 'after'], 'succeeded', []]);
  });

  test('leaves a job after a `catch` to the next run', async () => {
    const { deploy, sent } = await start(async (tick, instance) => {
      await run(tick, instance).catch(ignore);
      await instance.locks.once('summary', { key: 'k', keep: '1d' }, () => instance.send('summary'));
    });
    await deploy();
    expect(sent).toEqual([...range(6), 'summary']);
  });

  test.each([
    ['yields an item after the abort', ({ signal }: Tick) => signal.aborted],
    ['throws the abort', ({ signal }: Tick) => signal.throwIfAborted()],
  ])('prints nothing if the list %s', async (_, check) => {
    async function* items(tick: Tick, { sleep }: Instance) {
      for (const item of range(2)) yield (check(tick), await sleep(4000), check(tick), item);
    }
    const { deploy, sent, warnings } = await start((tick, own) =>
      tick.each('send', items(tick, own), { id }, (item) => own.send(item)),
    );
    await deploy();
    expect([sent, warnings()]).toEqual([range(2), []]);
  });

  test('does not count slow items as crashes', async () => {
    const { cluster, connect, schedule, errors, starts, warnings } = await setUp();
    const sent: number[] = [];
    await cluster.advance('1.9s');
    for (const _ of range(4)) {
      const locks = await connect();
      schedule(locks, DAILY, ({ each }) =>
        each('send', range(9), { id }, (item) => (sent.push(item), cluster.sleep(700))),
      );
      await cluster.advance(200);
      await cluster.advanceUntil(locks.close({ drain: 100 }));
    }
    expect([sent, starts.length, errors, warnings()]).toEqual([range(4), 4, [], []]);
  });

  test.each<[string, (tick: Tick, instance: Instance) => unknown, RegExp]>([
    [
      'outlasts the drain beside a signal that was read',
      (tick, instance) => (tick.signal, sendAll([1], {}, 4000)(tick, instance)),
      /^LOCKD_RESULT_UNRECORDED close\(\) has interrupted .*`each` "job\/each\/send\/1" .*`drain` that covers it$/,
    ],
    [
      'reads its signal after the abort',
      ({ each }, { send }) => each('send', [1], { id }, (item, lock) => send(item, 4000).then(() => lock.signal)),
      /^LOCKD_RESULT_UNRECORDED close\(\) has interrupted .*"job\/each\/send\/1"/,
    ],
    [
      'makes a call without its async context',
      ({ each }, { send, locks }) =>
        each('send', [1], { id }, (item) => send(item).then(() => outside(() => locks.withLock('x', ignore)))),
      /^LOCKD_RESULT_UNRECORDED .* failed during close\(\).*the client is closed.*as for a limiter.*instead of callbacks.*async context$/,
    ],
    [
      'fails during close()',
      ({ each }, { send, isFirst }) =>
        each('send', [1], { id }, (item) => send(item).then(() => isFirst && Promise.reject(new Error('no pool')))),
      /^LOCKD_RESULT_UNRECORDED `each` "job\/each\/send\/1" .* failed during close\(\).*no pool.*after lockd$/,
    ],
  ])('repeats an item that %s, with one warning', async (_, body, warning) => {
    const { deploy, sent, warnings, outcome } = await start(body);
    await deploy();
    expect([sent, warnings(), await outcome()]).toEqual([[1, 1], like(warning), 'succeeded']);
  });

  test('reports a list that hangs, and hands the tick over', async () => {
    async function* items(isFirst: boolean) {
      yield isFirst ? await never() : 1;
    }
    const { deploy, cluster, sent, warnings } = await start(({ each }, own) =>
      each('send', items(own.isFirst), { id }, (item) => own.send(item)),
    );
    await deploy({ drain: 100 });
    await cluster.advance('3s');
    expect([sent, warnings()]).toEqual([
      [1],
      like(/^LOCKD_WORK_UNFINISHED .*expires\. Give close\(\) a longer `drain`, or shorten/),
    ]);
  });
});

describe('an interruption', () => {
  test('by a crash repeats only the running items, with their earlier keys, and warns', async () => {
    const { cluster, locks, cutOff, startSecond, sent, warnings } = await start(({ each }, { send, isFirst }) =>
      each('send', range(4), { id, concurrency: 2 }, (item, { idempotencyKey }) =>
        send(idempotencyKey, 50).then(() => isFirst && item > 1 && never()),
      ),
    );
    cutOff(locks);
    await startSecond();
    await cluster.advance('3s');
    expect([new Set(sent).size, sent.slice(4)]).toEqual([4, sent.slice(2, 4)]);
    expect(warnings()).toEqual(like(/^LOCKD_LOST/, /^LOCKD_SCHEDULE_REPEATED/));
  });

  test('by an expired session names the item that is not recorded, and starts no other', async () => {
    const { cluster, locks, cutOff, sent, warnings } = await start(sendAll(range(4), {}, 2500));
    cutOff(locks);
    await cluster.advance('3s');
    expect(sent).toEqual([0]);
    expect(warnings()).toEqual(like(/^LOCKD_LOST/, /^LOCKD_RESULT_UNRECORDED "job\/each\/send\/0" .* has run, but/));
  });

  test('by an expired session gives a few lines, although fifty items then throw', async () => {
    const { cluster, locks, cutOff, warnings } = await start(({ each }, { sleep }) =>
      each('send', range(50), { id, concurrency: 50 }, () => sleep(2500).then(() => JSON.parse(''))),
    );
    cutOff(locks);
    await cluster.advance('3s');
    expect(warnings()).toHaveLength(4);
  });

  test('by an outage that the session survives fails no item', { tags: 'thorough' }, async () => {
    const { cluster, locks, cutOff, sent, errors } = await start(
      async (tick, own) => own.sleep(500).then(() => sendAll(range(2))(tick, own)),
      { connect: { sessionTtl: '90s' } },
    );
    const reconnect = cutOff(locks);
    await cluster.advance('35s');
    reconnect();
    await cluster.advance('15s');
    expect([sent, errors]).toEqual([range(2), []]);
  });

  test('by `maxHold` records the running item, and a retry goes on after it', async () => {
    const { cluster, sent, errors, runNow } = await start(sendAll(range(3)), { schedule: { maxHold: 300 } });
    await cluster.advance(500);
    expect([sent, errors]).toMatchObject([[0, 1], [{ reason: 'max-hold' }]]);
    expect(await runNow()).toEqual({ ran: 1, skipped: 2 });
  });

  test('by `maxHold` leaves a slow item its lock, so that a retry does not repeat it', async () => {
    const settings = { schedule: { maxHold: 300 }, connect: { releaseTimeout: 200 } };
    const { cluster, sent, runNow } = await start(sendAll([0], {}, 2000), settings);
    await cluster.advance('2s');
    expect([await runNow(), sent]).toEqual([{ ran: 0, skipped: 1 }, [0]]);
  });

  test('by the loss of a lock around `each` starts no further item', async () => {
    const { cluster, sent, errors } = await start((tick, instance) =>
      instance.locks.withLock('catalog', { maxHold: 1500 }, () => sendAll(range(9), {}, 900)(tick, instance)),
    );
    await cluster.advance('2s');
    expect([sent, errors]).toMatchObject([[0, 1], [{ lockName: 'catalog', reason: 'max-hold' }]]);
  });
});

describe('a failure', () => {
  test('of 300 items stops no other, gives a few lines, and fails the tick despite a `catch`', async () => {
    let isBroken = true;
    const { sent, errors, warnings, runNow, outcome } = await start(({ each }, { send }) =>
      each('send', range(302), { id, concurrency: 50 }, (item) =>
        isBroken && item < 300 ? Promise.reject(new Error(`no VAT ${item}`)) : send(item, 1),
      ).catch(ignore),
    );
    expect([sent, await outcome()]).toEqual([[300, 301], 'failed']);
    expect(warnings()).toEqual(
      range(3).map((item) => like(new RegExp(`^LOCKD_UNHANDLED_ERROR "job/each/send/${item}" .*no VAT ${item}`))[0]),
    );
    expect(errors).toMatchObject([
      {
        name: 'AggregateError',
        message: like(/300 errors, in "job\/each\/send\/0", .* and 290 others. See `errors`/)[0],
        errors: range(10).map((item) => ({ message: `no VAT ${item}` })),
      },
    ]);
    isBroken = false;
    await runNow();
    expect([sent.length, new Set(sent).size]).toEqual([302, 302]);
  });

  test('of one kind is reported among many of another, and `failures` has every ID', async () => {
    const { errors, warnings } = await start(({ each }) =>
      each('send', [...range(30), ''], { id }, (item) => {
        if (item === 20) throw new Error('bug');
        throw new Error(`declined ${item}`);
      }),
    );
    expect(warnings()).toEqual(like(/declined 0/, /declined 1/, /declined 2/, /send\/20".*bug/, /item number 31/));
    const [error] = errors as { failures: EachFailure[] }[];
    expect(error?.failures).toMatchObject([
      { error: new Error('declined 0'), count: 29, ids: range(30).toSpliced(20, 1).map(String) },
      { error: new Error('bug'), count: 1, ids: ['20'] },
      { error: expect.objectContaining({ code: 'LOCKD_INVALID' }), count: 1, ids: [] },
    ]);
    expect(JSON.stringify(error)).toBe('{}');
  });

  test('of many kinds in many steps does not hide that of a further step', async () => {
    const { warnings } = await start(async ({ each }) => {
      for (const step of range(11))
        await each(`${step}`, range(10), { id }, (code) =>
          Promise.reject(Object.assign(new Error('no'), { code })),
        ).catch(ignore);
    });
    expect(warnings()).toHaveLength(110);
  });

  test('before a deploy is reported at once, and the next instance retries the item', async () => {
    const { deploy, sent, warnings, outcome } = await start(({ each }, { send, isFirst }) =>
      each('send', range(3), { id }, (item) =>
        isFirst && item === 0 ? Promise.reject(new Error('declined')) : send(item),
      ),
    );
    expect(warnings()).toEqual(like(/^LOCKD_UNHANDLED_ERROR "job\/each\/send\/0"/));
    await deploy();
    expect([sent, await outcome()]).toEqual([[1, 0, 2], 'succeeded']);
  });

  test('of the list ends it, after the running items', async () => {
    function* items() {
      yield* range(2);
      throw new Error('cursor lost');
    }
    const { cluster, sent, errors, warnings } = await start(sendAll(items(), { concurrency: 9 }));
    expect([errors, warnings()]).toEqual([[], like(/the list of "job\/each\/send" .*cursor lost/)]);
    await cluster.advance(200);
    expect([sent, errors]).toMatchObject([[0, 1], [{ message: like(/not reach the end/)[0] }]]);
  });

  test('of an item whose lock stays taken stops no other', { tags: 'thorough' }, async () => {
    const { cluster, a, sent, errors } = await start(sendAll(range(3)));
    await a.acquire('job/each/send/1');
    await cluster.advance('31s');
    const [message, stack] = like(/held by .* until that process restarts: .* a timeout$/, /^(?!.*`wait`)/);
    expect([sent, errors]).toMatchObject([[0, 2], [{ errors: [{ code: 'LOCKD_WAIT_TIMEOUT', message, stack }] }]]);
  });

  test.each([
    [undefined, /not undefined: return the item's primary key/],
    ['', /not "": return/],
    [1.5, /not 1.5/],
    [2 ** 53, /safe integer/],
    [new Date(0), /not an object: convert it/],
    ['x'.repeat(100_000), /an ID, .* at most 512 bytes/],
    ['1', /already occurred/],
  ])('of a bad ID fails only that item (%#)', async (bad, message) => {
    const { sent, errors, warnings } = await start(sendAll([1, bad, 2], {}, 1));
    expect([sent, errors]).toMatchObject([
      [1, 2],
      [{ errors: [{ code: 'LOCKD_INVALID', message: like(message)[0] }] }],
    ]);
    expect(warnings().join().length).toBeLessThan(5000);
  });

  test('of a second call with the same step skips nothing silently', async () => {
    const { sent, errors } = await start(async (tick, instance) => {
      for (const _ of range(2)) await sendAll([1], {}, 1)(tick, instance);
    });
    expect([sent, errors]).toMatchObject([[1], [{ cause: { message: like(/each step its own name/)[0] } }]]);
  });

  test.each([1, undefined])('of 1,000 IDs in a row, all %s, ends an endless list', async (item) => {
    let count = 0;
    function* items() {
      for (yield 1; ; count++) yield item;
    }
    const { errors } = await start(sendAll(items(), {}, 1));
    expect([count, errors]).toMatchObject([999, [{ message: like(/^1000 items in a row/)[0] }]]);
  });

  test('of 1,000 duplicates that are not in a row does not end the list', async () => {
    const items = [1, ...range(999).fill(1), 2, ...range(999).fill(1), 3];
    expect((await start(sendAll(items, {}, 1))).sent).toEqual([1, 2, 3]);
  });
});

describe('a mistake', () => {
  const [options, body] = [{ id }, ignore];
  test.each<[unknown[], RegExp]>([
    [[[1], options, body], /name of its step first/],
    [['a/b', [1], options, body], /"a\/b" does/],
    [['x'.repeat(600), [1], options, body], /name of a step.*512 bytes/],
    [['s', Promise.resolve([1]), options, body], /a promise: await it/],
    [['s', function* () {}, options, body], /a function: call it/],
    [['s', { rows: [1] }, options, body], /`result.rows`/],
    [['s', 'abc', options, body], /needs an array/],
    [['s', undefined, options, body], /not undefined/],
    [['s', [1], body], /options with `id`, and then a function/],
    [['s', [1], body, options], /options with `id`, and then a function/],
    [['s', [1], { id: 'id' }, body], /`id` must be a function/],
    [['s', [1], { id, concurency: 2 }, body], /did you mean `concurrency`/],
    [['s', [1], { id, signal: 1 }, body], /options are id, concurrency, key, keep, retry \(in a call/],
    ...[0, 1.5, '10', Infinity].map((concurrency): [unknown[], RegExp] => [
      ['s', [1], { id, concurrency }, body],
      /positive integer/,
    ]),
    [['s', [1], { id, key: '2027-01' }, body], /`key` needs a `keep`/],
    [['s', [1], { id, key: new Date(0), keep: '1d' }, body], /toISOString/],
    [['s', [1], { id, key: null, keep: '1d' }, body], /`key` must be a string/],
    [['s', [1], { id, key: '', keep: '1d' }, body], /`key` must not be empty/],
    [['s', [], { id, keep: 'a month' }, body], /`keep` must be/],
  ])('in the arguments fails the tick, and names the fix (%#)', async (args, message) => {
    const { errors } = await start(({ each }) => void Reflect.apply(each, undefined, args));
    expect(errors).toMatchObject([{ code: 'LOCKD_INVALID', message: like(message)[0] }]);
  });

  test.each<[string, () => Iterable<number> | AsyncIterable<number>, boolean]>([
    ['a generator', () => range(1).values(), false],
    ['a stream', () => Readable.from(range(1)), false],
    ['a web stream', () => Readable.toWeb(Readable.from(range(1))), false],
    [
      'a cursor with `next`, as of MongoDB',
      () => ({ next: ignore, [Symbol.iterator]: () => range(1).values() }),
      false,
    ],
    ['a query with `read`, as of Mongoose', () => ({ read: ignore, [Symbol.iterator]: () => range(1).values() }), true],
    ['a collection with `pipe`, as of Effect', () => Object.assign(new Set([0]), { pipe: ignore }), true],
    ['an array', () => range(1), true],
    ['an iterable that starts afresh', () => ({ [Symbol.iterator]: () => range(1).values() }), true],
  ])('to use %s twice is an error unless it can be read again', async (_, create, isReusable) => {
    const items = create();
    const { sent, errors } = await start(async ({ each }, { send }) => {
      for (const step of ['a', 'b']) await each(step, items, { id }, () => send(step, 1));
    });
    const failure = { message: like(/earlier `each` has used/)[0] };
    expect([sent, errors]).toMatchObject(isReusable ? [['a', 'b'], []] : [['a'], [failure]]);
  });

  test('to share a generator does not end the list of its first user', async () => {
    const items = (function* () {
      yield* range(3);
    })();
    const { cluster, b, sent } = await start(sendAll(items));
    const other = b.schedule('other', '@yearly', { timeZone: 'UTC' }, ({ each }) =>
      each('send', items, { id }, ignore),
    );
    await expect(other.runNow()).rejects.toThrow('earlier `each` has used');
    await cluster.advance('1s');
    expect(sent).toEqual(range(3));
  });

  test('to use the generator of an earlier tick is an error', async () => {
    const { jumpTo, errors } = await start(sendAll(range(1).values(), {}, 1));
    await jumpTo('02T02:59:59');
    expect(errors).toMatchObject([{ message: like(/inside the scheduled function/)[0] }]);
  });

  test.each<[string, (tick: Tick, instance: Instance) => unknown, unknown[]]>([
    ['parallel', (tick, own) => Promise.allSettled([sendAll([1])(tick, own), sendAll([2])(tick, own)]), []],
    [
      'nested',
      (tick, own) => tick.each('outer', [1, 2], { id }, (item) => (void sendAll([3])(tick, own), own.send(item, 1))),
      [1],
    ],
  ])('of a %s call fails the tick', async (_, run, expected) => {
    const { sent, errors } = await start(run);
    expect([sent, errors]).toMatchObject([expected, [{ message: like(/one `each` at a time/)[0] }]]);
  });

  test('of a call after the tick, or on another lock, rejects', async () => {
    const ticks: Tick[] = [];
    const { locks } = await start((tick) => ticks.push(tick));
    const call = ({ each }: Tick) => each('send', [1], { id }, ignore).catch((error: LockdError) => error.message);
    expect([await call(ticks[0] as Tick), await call((await locks.acquire('x')) as Tick)]).toEqual(
      like(/after its tick had ended/, /only the tick of `schedule`/),
    );
  });

  test.each<[(...args: unknown[]) => unknown, RegExp[]]>([
    [(_item, _lock, _done) => {}, [/function of `each` for "job\/each\/send\/1" has a third parameter/]],
    [function* () {}, [/function of `each` .* returned a generator/]],
    [(_item, _lock) => {}, []],
  ])('of work that is not awaited is reported for the function of the application (%#)', async (work, expected) => {
    const { warnings } = await start(({ each }) => each('send', [1], { id }, work));
    expect(warnings()).toEqual(like(...expected));
  });
});

describe('retention', () => {
  test.each([
    ['0 3 1 * *', 32 * 24 * 60],
    [DAILY, 48 * 60],
    ['0 * * * *', 25 * 60],
    ['* * * * *', 101],
    ['0 3 1 3 *', 366 * 24 * 60],
  ])('of a job at "%s" lasts %i minutes', async (pattern, minutes) => {
    const { a } = await start(sendAll([1], {}, 1), { pattern });
    const { completions = [] } = await a.inspect('job/each/send/1');
    expect(completions.map(({ restMs }) => Math.round(restMs / 60_000))).toEqual([minutes]);
  });

  test.each([
    [undefined, '03T03:00:00'],
    ['1h', '01T04:00:00'],
  ] as const)('with `keep` %s fails a resume at %s, instead of repeating items', async (keep, time) => {
    const { cluster, locks, sent, errors, jumpTo, startSecond } = await start(sendAll(range(3), { keep }), {
      schedule: { catchUp: 0 },
    });
    await cluster.advanceUntil(locks.close());
    await jumpTo(`${time.slice(0, -2)}10`);
    await startSecond();
    await cluster.advance(500);
    expect(sent).toEqual([0]);
    expect(errors[0]).toMatchObject({ code: 'LOCKD_WAIT_TIMEOUT', message: like(/older than the `keep`/)[0] });
  });

  test('fails the resume of a run that has outlasted its records', { tags: 'thorough' }, async () => {
    const settings = { pattern: '@every 1s', connect: { sessionTtl: '15s' } };
    const { cluster, deploy, sent, errors } = await start(
      ({ each, scheduledAt }, { send }) =>
        each('send', range(100), { id }, (item) => send(`${scheduledAt.toISOString()} ${item}`, 2000)),
      settings,
    );
    await cluster.advance('150s');
    await deploy();
    expect(sent).toEqual([...new Set(sent)]);
    expect(errors).toMatchObject([{ message: like(/older than the `keep`/)[0] }]);
  });

  test.each([
    [{ key: '2027-03', keep: '62ms' }, [/^LOCKD_INVALID the `keep` of "job\/each\/a" is 62 ms, which ends before/]],
    [{ key: '2027-03', keep: '24h' }, []],
    [{ keep: '62ms' }, []],
  ] as const)('with %j warns once if it voids the key', async (options, expected) => {
    const { warnings } = await start(async ({ each }) => {
      for (const step of ['a', 'b']) await each(step, [1], { id, ...options }, ignore);
    });
    expect(warnings()).toEqual(like(...expected));
  });

  test.each([
    ['* * * * *', 991, undefined, [/^LOCKD_INVALID "job\/each\/send" .* 101 runs.* 100091 records/]],
    ['* * * * *', 990, undefined, []],
    ['* * * * *', 991, '101m', []],
  ] as const)(
    'at "%s" with %i items and `keep` %s warns of many records by default',
    { tags: 'thorough' },
    async (pattern, count, keep, expected) => {
      const { warnings, outcome } = await start(sendAll(range(count), { keep, concurrency: 500 }, 1), { pattern });
      expect([warnings(), await outcome()]).toEqual([like(...expected), 'succeeded']);
    },
  );

  test('fails a late runNow(), although a rarer pattern has replaced that of the tick', async () => {
    const { locks, schedule, jumpTo, cluster, sent } = await start(sendAll([1], {}, 1), { pattern: '* * * * *' });
    const job = schedule(locks, DAILY, ({ each }) => each('send', [1, 2], { id }, (item) => sent.push(item)));
    await jumpTo('01T05:00:00');
    await expect(cluster.advanceUntil(job.runNow())).rejects.toThrow('older than the `keep`');
    expect(sent).toEqual([1]);
  });

  test('fails a runNow() after `keep`, but not a first run that is late', async () => {
    const { cluster, sent, errors, runNow } = await start(sendAll(range(3), { keep: '300ms' }));
    await cluster.advance('2s');
    await expect(runNow()).rejects.toThrow('older than the `keep`');
    expect([sent, errors]).toEqual([range(3), []]);
  });
});
