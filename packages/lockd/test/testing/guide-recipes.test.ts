/**
 * Runs the programs and recipes of the guides, as they are printed there. A warning of unprotected work fails a test.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { runInNewContext } from 'node:vm';
import { type LockClient, LockdError, type ScheduledJob } from '@lockd/client';
import { type TestCluster, testCluster } from 'lockd/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { GUIDES, run, SNIPPETS } from '../support/guides.ts';

/** A database whose transactions become visible at their commit, which takes time. */
function database(cluster: TestCluster, rows = new Map<string, unknown>()) {
  const get = async (key: string) => rows.get(key);
  async function transaction(action: (tx: object) => Promise<unknown>): Promise<void> {
    const writes = new Map<string, unknown>();
    await action({ get, set: writes.set.bind(writes) });
    await cluster.sleep(100);
    for (const [key, value] of writes) rows.set(key, value);
  }
  return { get, transaction };
}

const twoClients = async (cluster: TestCluster) => [await cluster.connect(), await cluster.connect()] as const;

/** The complete programs that need nothing but lockd. */
const PROGRAMS = SNIPPETS.filter(
  ({ code }) =>
    /^const \w+ = await (?:embed|connect)\(/m.test(code) &&
    /^import /m.test(code) &&
    !/ from '(?!(?:lockd|lockd\/client|node:os|node:timers\/promises)')|^export /m.test(code),
);

test('the programs of the guides run without a warning', { tags: 'thorough' }, async () => {
  expect(PROGRAMS.length).toBeGreaterThan(5);
  const warn = vi.spyOn(process, 'emitWarning');
  for (const { page, code } of PROGRAMS) {
    await using cluster = await testCluster();
    const client = await cluster.connect();
    const running = run(code, {
      ...{ embed: () => client, connect: () => client, sleep: (ms: number) => cluster.sleep(ms) },
      ...{ hostname: () => 'web-1', console: { log() {} }, process: { argv: [], env: {} } },
    }).catch((error: unknown) => {
      // Some programs wait for a second process until their client closes.
      if (!(error instanceof LockdError && error.code === 'LOCKD_CLOSED')) throw error;
    });
    await Promise.all([
      running,
      cluster.advance(code.includes('.schedule(') ? '70s' : '10s').then(() => cluster.advanceUntil(client.close())),
    ]);
    expect([page, warn.mock.calls]).toEqual([page, []]);
  }
});

test('the transaction recipe loses no update', async () => {
  await using cluster = await testCluster();
  const db = database(cluster, new Map([['balance:7', 0]]));
  const clients = await twoClients(cluster);
  await cluster.advanceUntil(Promise.all(clients.map((client) => run('balance:7', { locks: client, db }))));
  expect(await db.get('balance:7')).toBe(20);
});

test('the recipe for a sync runs it a few times, one at a time, and once after the last change', async () => {
  await using cluster = await testCluster();
  const requests: ((sync: () => Promise<void>) => Promise<void>)[] = [];
  for (const client of await twoClients(cluster)) {
    // The program ends by closing its client, which this test still needs.
    const embed = () => ({ tryLock: client.tryLock.bind(client), withLock: client.withLock.bind(client), close() {} });
    requests.push(await run('requestSync', { embed, sleep: async () => {}, console: { log() {} } }, 'requestSync'));
  }
  const events: (number | 'end')[] = [];
  let version = 0;
  const sync = async () => {
    events.push(version);
    await cluster.sleep(1050);
    events.push('end');
  };
  const calls: Promise<void>[] = [];
  for (const request of Array.from({ length: 8 }, () => requests).flat()) {
    version++;
    calls.push(request(sync));
    await cluster.advance(100);
  }
  await cluster.advanceUntil(Promise.all(calls));
  expect(events).toEqual([1, 'end', 11, 'end', 16, 'end']);
});

test.each([
  ['take turns after one of them hangs', false, ['start', 'end', 'start', 'end'], 1],
  ['do not start after their ticks have failed', true, [], 2],
])('two jobs that share a lock %s', async (_, isBlocked, expected, failedCount) => {
  await using cluster = await testCluster({ startDate: '2027-03-01T02:59:59Z' });
  vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const clients = await twoClients(cluster);
  const blocker = isBlocked ? await clients[0].acquire('catalog') : undefined;
  const events: string[] = [];
  const sleep = async (ms: number, _value: undefined, { signal }: { signal: AbortSignal }) => {
    await (events.push('start') === 1 ? once(signal, 'abort') : cluster.sleep(ms));
    events.push('end');
  };
  for (const client of clients) await run('has the catalog', { embed: () => client, sleep, console: { log() {} } });
  await cluster.advance(isBlocked ? '53s' : '30s');
  await blocker?.release();
  await cluster.advance('1s');
  expect(events).toEqual(expected);
  expect((await clients[0].listSchedules()).filter(({ state }) => state === 'failed')).toHaveLength(failedCount);
});

test('the recipe for parallel work keeps the lock until its last branch has ended, and then throws', async () => {
  await using cluster = await testCluster();
  const [locks, other] = await twoClients(cluster);
  const events: string[] = [];
  const save = async (table: string) => {
    if (table === 'orders') throw new Error('failed');
    await cluster.sleep(100);
    events.push('saved');
  };
  const result = run('Promise.allSettled([save', { locks, save }).catch(String);
  await cluster.advance(10);
  await cluster.advanceUntil(other.withLock('import', () => events.push('next holder')));
  expect([events, await result]).toEqual([['saved', 'next holder'], 'Error: failed']);
});

test('the Express recipe runs one request for a seat at a time, however its ID is spelled', async () => {
  await using cluster = await testCluster();
  const events: unknown[] = [];
  const save = () => (events.push('start'), cluster.sleep(100).then(() => events.push('end')));
  const post = (_: string, route: (...args: unknown[]) => void) =>
    ['7', '07', 'seven'].map((id) =>
      route({ params: { id } }, { sendStatus() {} }, (error: unknown) => events.push(error)),
    );
  await run("app.post('/seats/:id', (request, response, next)", {
    locks: await cluster.connect(),
    app: { post },
    save,
  });
  await cluster.advance('1s');
  expect(events).toEqual(['start', 'end', 'start', 'end']);
});

test('the stream recipe holds the lock while it is read, and releases it if the reader stops early', async () => {
  await using cluster = await testCluster();
  const db = { rows: () => [1, 2, 3] };
  const seen: number[] = [];
  const read = async (client: LockClient): Promise<void> => {
    for await (const row of await run<AsyncIterable<number>>('exportRows', { locks: client, db }, 'exportRows()')) {
      seen.push(row);
      await cluster.sleep(100);
      if (row === 2) break;
    }
  };
  await cluster.advanceUntil(Promise.all((await twoClients(cluster)).map(read)));
  expect(seen).toEqual([1, 2, 1, 2]);
});

test('the migration recipe starts every replica after a migration that outlasts the default wait', async () => {
  await using cluster = await testCluster();
  const events: string[] = [];
  const db = { migrate: () => events.length > 0 || cluster.sleep('35s').then(() => events.push('migrated')) };
  const server = { listen: () => events.push('listening') };
  const clients = await twoClients(cluster);
  await cluster.advanceUntil(Promise.all(clients.map((client) => run('db.migrate', { locks: client, db, server }))));
  expect(events).toEqual(['migrated', 'listening', 'listening']);
});

test('the consumer recipe leaves one consumer, also if a term ends while its consumer starts', async () => {
  await using cluster = await testCluster();
  const clients = await twoClients(cluster);
  const consumers = new Set<number>();
  for (const [index, client] of clients.entries()) {
    const startConsumer = async () => {
      await cluster.sleep(500);
      consumers.add(index);
      return { stop: () => consumers.delete(index) };
    };
    void run('startConsumer', { locks: client, startConsumer });
  }
  await cluster.loseLock('orders');
  await cluster.advance('3s');
  expect([...consumers]).toEqual([1]);
  await clients[1].close();
  await cluster.advance('1s');
  expect([...consumers]).toEqual([0]);
});

test('the first program of the batch guide sends each invoice once, although a signal stops its first process', async () => {
  await using cluster = await testCluster({ startDate: '2027-03-01T02:59:59Z' });
  const sent: string[] = [];
  const handlers: (() => void)[] = [];
  for (const [pid, client] of (await twoClients(cluster)).entries()) {
    const exitOnSignals = (handler: () => void) => (handlers[pid] = handler);
    const sleep = (ms: number) => cluster.sleep(ms);
    await run('has sent invoice', {
      embed: () => client,
      sleep,
      exitOnSignals,
      process: { pid },
      console: { log: sent.push.bind(sent) },
    });
  }
  await cluster.advance('2.5s');
  const first = Number(sent[0]?.split(' ')[1]);
  handlers[first]?.();
  await cluster.advance('11s');
  expect(sent).toEqual(
    Array.from(
      { length: 100 },
      (_, index) => `process ${index < 20 ? first : 1 - first} has sent invoice ${index + 1}`,
    ),
  );
});

test('the recipe for a leader that hangs keeps a working leader, and then lets the next candidate lead', async () => {
  await using cluster = await testCluster();
  const polls: number[] = [];
  for (const [index, locks] of (await twoClients(cluster)).entries()) {
    const poll = (signal: AbortSignal) => (polls.push(index) < 3 ? cluster.sleep('16s') : once(signal, 'abort'));
    void run('term.extend', { locks, poll, console, sleep: (ms: number) => cluster.sleep(ms) });
  }
  await cluster.advance('70s');
  expect(polls).toEqual([0, 0, 0, 1]);
});

test('the recipe for a leader that hangs warns of a failed poll, and polls again', async () => {
  await using cluster = await testCluster();
  const poll = vi.fn<() => Promise<void>>().mockRejectedValueOnce('the database is down').mockResolvedValue();
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const sleep = (ms: number) => cluster.sleep(ms);
  void run('term.extend', { locks: await cluster.connect(), poll, sleep });
  await cluster.advance('2.5s');
  expect(poll).toHaveBeenCalledTimes(3);
  expect(warn.mock.calls.map(String)).toEqual([expect.stringContaining('the database is down')]);
});

/** Returns the guide's `monthOf` for a time zone. */
function monthIn(timeZone: string): (date: Date) => string {
  const [source] = SNIPPETS.flatMap(({ code }) => /^function monthOf.*?^}/ms.exec(code) ?? []);
  return runInNewContext(`(${source})`, { timeZone });
}

describe.each(['Europe/London', 'Europe/Berlin', 'Asia/Kolkata', 'Australia/Sydney', 'America/New_York'])(
  'the month key in %s',
  (timeZone) => {
    const monthOf = monthIn(timeZone);
    const oldMonthOf = (date: Date) => date.toISOString().slice(0, 7);

    test('is that of each of 13 months, at every hour of their first and last days', { tags: 'thorough' }, async () => {
      await using cluster = await testCluster();
      const locks = await cluster.connect();
      const patterns = Array.from({ length: 48 }, (_, index) => `0 ${index % 24} ${index < 24 ? 1 : 'L'} * *`);
      for (let month = 0; month < 13; month++) {
        const middles = [month + 1, month].map((index) => new Date(Date.UTC(2027, index, 15)));
        await cluster.setDate(middles[1] as Date);
        const jobs = patterns.map((pattern) => locks.schedule(pattern, pattern, { timeZone }, () => {}));
        const keys = jobs.map(({ next }) => monthOf(next as Date));
        await cluster.advanceUntil(Promise.all(jobs.map((job) => job.stop())));
        expect(keys).toEqual(middles.flatMap((date) => Array(24).fill(oldMonthOf(date))));
      }
    });

    test.each(['0 0 1 * *', '0 22 L * *', '0 0 1,2,9,L * *', '0 22 1,2,8,L * *'])(
      'bills once a month at "%s", through the switch that the changelog describes',
      { tags: 'thorough' },
      async (pattern) => {
        await using cluster = await testCluster({ startDate: '2027-01-10T00:00:00Z' });
        const locks = await cluster.connect();
        const charges = [0, 0, 0, 0];
        let [step, keyOf] = ['charge', oldMonthOf];
        const job = locks.schedule('billing', pattern, { timeZone }, ({ each, scheduledAt }) =>
          each(step, [1], { id: String, key: keyOf(scheduledAt), keep: '62d' }, () => (charges[month] as number)++),
        );
        let month = 0;
        for (; month < charges.length; month++) {
          if (month === 2)
            [step, keyOf] = [monthOf(cluster.date) === keyOf(cluster.date) ? step : 'charge-v2', monthOf];
          while (Number(job.next) < Date.UTC(2027, month + 1, 10)) {
            await cluster.setDate(job.next as Date);
            await cluster.advance('2s');
          }
        }
        // A frequent job also bills the month in which it is first deployed.
        expect(charges.slice(1)).toEqual([1, 1, 1]);
      },
    );
  },
);

test.each([
  ['Europe/London', '0 0 1 * *'],
  ['America/New_York', '0 19 L * *'],
  ['America/New_York', '0 20 28 * *'],
])(
  'the switch of the month key makes up a run that has skipped customers, in %s at "%s"',
  async (timeZone, pattern) => {
    await using cluster = await testCluster({ startDate: '2027-02-10T00:00:00Z' });
    const locks = await cluster.connect();
    const billed: string[] = [];
    let [step, keyOf, customers] = ['charge', (date: Date) => date.toISOString().slice(0, 7), ['old']];
    const job = locks.schedule('billing', pattern, { timeZone }, ({ each, scheduledAt }) =>
      each(step, customers, { id: String, key: keyOf(scheduledAt), keep: '62d' }, (customer) => billed.push(customer)),
    );
    const nextRun = async () => {
      await cluster.setDate(job.next as Date);
      await cluster.advance('2s');
      return billed.splice(0);
    };
    expect(await nextRun()).toEqual(['old']);
    customers = ['old', 'new'];
    expect(await nextRun()).toEqual(['new']);

    [step, keyOf, customers] = ['charge-v2', monthIn(timeZone), ['old']];
    await cluster.advanceUntil(job.runNow());
    expect(billed.splice(0)).toEqual(['old']);
    customers = ['old', 'new'];
    expect([await nextRun(), await nextRun()]).toEqual([customers, customers]);
  },
);

describe('the batch recipes', () => {
  /** Three customers. The first request of `failing` fails with this HTTP status. */
  async function shop(failing: string, status = 402) {
    const cluster = await testCluster({ startDate: '2027-03-01T02:59:59Z' });
    onTestFinished(() => cluster.close());
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() =>
      expect(warn.mock.calls.filter(([, options]) => options?.code === 'LOCKD_INVALID')).toEqual([]),
    );
    const logged: unknown[][] = [];
    const effects: string[] = [];
    const failures = new Set([failing]);
    const effect = async (what: string) => {
      if (failures.delete(what)) throw Object.assign(new Error('declined'), { status });
      effects.push(what);
    };
    const customers = [1, 2, 3].map((id) => ({ id }));
    const locks = await cluster.connect();
    const jobs: ScheduledJob[] = [];
    const globals = {
      locks: {
        once: locks.once.bind(locks),
        schedule(...args: Parameters<LockClient['schedule']>) {
          // A later recipe replaces an earlier one, as in a deploy.
          void jobs.findLast(({ name }) => name === args[0])?.stop();
          jobs.push(locks.schedule(...args));
        },
      },
      pool: { query: async (_: string, [after = 0] = []) => ({ rows: customers.filter(({ id }) => id > after) }) },
      ...{ timeZone: 'UTC', monthOf: monthIn('UTC'), onError() {} },
      activeCustomers: () => customers,
      payments: { charge: (id: number) => effect(`charge ${id}`) },
      sendReceipt: (id: number) => effect(`receipt ${id}`),
      allUsers: () => customers,
      db: { countDigests: () => effects.length },
      sendDigest: ({ id }: { id: number }) => effect(`digest ${id}`),
      sendSummary: (count: number) => effect(`summary ${count}`),
      console: { log() {}, error: (...args: unknown[]) => logged.push(args) },
    };
    const jumpTo = (date: string) => cluster.setDate(`2027-${date}Z`).then(() => cluster.advance('3s'));
    const start = (text: string, more = {}) => run(text, { ...globals, ...more }).then(() => cluster.advance('2s'));
    return {
      cluster,
      effects,
      effect,
      logged,
      start,
      jumpTo,
      retry: () => cluster.advanceUntil((jobs.at(-1) as ScheduledJob).runNow()),
    };
  }

  test('with PostgreSQL repeat only the declined charge in a retry after three weeks', async () => {
    const { effects, start, jumpTo, retry } = await shop('charge 2');
    await start('LIMIT 500');
    await jumpTo('03-22T12:00:00');
    await retry();
    expect(effects).toEqual(['charge 1', 'charge 3', 'charge 2']);
  });

  test('with PostgreSQL retry a charge that has met an outage', async () => {
    const { cluster, effects, logged, start } = await shop('charge 2', 503);
    await start('LIMIT 500');
    await cluster.advance('15s');
    expect([effects, logged]).toEqual([['charge 1', 'charge 3', 'charge 2'], []]);
  });

  test('with two actions send only the failed receipt on the next day', async () => {
    const { effects, start, jumpTo } = await shop('receipt 3');
    await start('sendReceipt');
    await jumpTo('03-02T02:59:59');
    expect(effects).toEqual([1, 2, 3].flatMap((id) => [`charge ${id}`, `receipt ${id}`]));
  });

  test('with two steps serve every user despite a failure, and send one summary after the retry', async () => {
    const { effects, start, jumpTo, retry } = await shop('digest 1');
    await start('allUsers');
    await jumpTo('03-01T05:59:59');
    await retry().then(retry);
    expect(effects).toEqual(['digest 2', 'digest 3', 'digest 1', 'summary 3']);
  });

  test('with PostgreSQL log a declined charge without retrying it, and charge again in April', async () => {
    const { effects, logged, start, jumpTo } = await shop('charge 2');
    await start('LIMIT 500');
    expect(logged).toMatchObject([[{ failures: [{ ids: ['2'], isPermanent: true }] }, { name: 'billing' }]]);
    await jumpTo('04-01T01:59:59');
    expect(effects).toEqual(['charge 1', 'charge 3', 'charge 1', 'charge 2', 'charge 3']);
  });

  test('for bulk calls send each row once, although one is deleted before the retry', async () => {
    const { effects, effect, start, jumpTo, retry } = await shop('50..99');
    const rows = Array.from({ length: 100 }, (_, index) => index + 1);
    const query = async (_: string, range?: [number, number]) => ({
      rows: range ? rows.filter((id) => id >= range[0] && id < range[1]) : [{ last: '100' }],
    });
    const sendMany = (ids: number[]) => effect(`${ids[0]}..${ids.at(-1)}`);
    await start('rangeStarts', { pool: { query }, mailer: { sendMany } });
    await jumpTo('03-01T08:59:59');
    rows.shift();
    await retry();
    expect(effects).toEqual(['1..49', '100..100', '50..99']);
  });

  test('for a run at start run the items once for each release', async () => {
    await using cluster = await testCluster();
    const indexed: string[] = [];
    for (const RELEASE of ['1.0', '1.0', '1.1']) {
      const globals = { process: { env: { RELEASE } }, allProducts: () => [{ id: 1 }] };
      const work = await run('allProducts', { ...globals, indexProduct: () => indexed.push(RELEASE) }, 'work');
      await run('search-index:start', { ...globals, work, locks: await cluster.connect() });
      await cluster.advance(100);
    }
    expect(indexed).toEqual(['1.0', '1.1']);
  });
});

test('the recipe for a file yields its lines, without the empty ones', async () => {
  const path = new URL('recipes.md', GUIDES);
  const lines = await run<AsyncIterable<string>>('linesOf', { open, path }, 'linesOf(path)');
  const read: string[] = [];
  for await (const line of lines) read.push(line);
  expect(read).toEqual(readFileSync(path, 'utf8').split('\n').filter(Boolean));
});

test('the helper with an optional lock takes the lock, or re-enters it', async () => {
  await using cluster = await testCluster();
  const save = vi.fn<(item: string) => void>();
  await run('addToCart', { locks: await cluster.connect(), save });
  expect(save.mock.calls.map(([item]) => item)).toEqual(['book', 'pen']);
});

test('the recipe for a lost lock repeats finished work with the same idempotency key', async () => {
  await using cluster = await testCluster();
  const keys: string[] = [];
  const charge = (_: number, { idempotencyKey }: { idempotencyKey: string }) =>
    keys.push(idempotencyKey) > 1 || cluster.loseLock('order:7');
  await cluster.advanceUntil(
    run('chargeOrder', { locks: await cluster.connect(), payments: { charge } }, 'chargeOrder(7)'),
  );
  expect(keys).toEqual(['order-7', 'order-7']);
});

async function orderRecipe(cluster: TestCluster) {
  let count = 0;
  const globals = { db: database(cluster), createOrder: () => `order ${++count}`, isDeepStrictEqual, JSON };
  return (locks: LockClient, args: string, body: object = { item: 'book', count: 1 }) =>
    run('placeOrder', { locks, body, ...globals }, `placeOrder(${args}, body)`);
}

test('the recipe for a retried request returns the first response, also if its run was not recorded', async () => {
  await using cluster = await testCluster();
  const clients = await twoClients(cluster);
  const place = await orderRecipe(cluster);
  const responses = await cluster.advanceUntil(Promise.all(clients.map((client) => place(client, "7, 'k'"))));
  expect(responses).toEqual(['order 1', 'order 1']);
  expect(await clients[0].resetCompletion('order:[7,"k"]', '[7,"k"]')).toBe(true);
  expect(await cluster.advanceUntil(place(clients[1], "7, 'k'"))).toBe('order 1');
});

test('the recipe for a retried request separates customers, and refuses a missing key', async () => {
  await using cluster = await testCluster();
  const [client, place] = [await cluster.connect(), await orderRecipe(cluster)];
  expect(await cluster.advanceUntil(place(client, "7, '1'"))).toBe('order 1');
  expect(await cluster.advanceUntil(place(client, "8, '1'"))).toBe('order 2');
  await expect(place(client, '7, undefined')).rejects.toMatchObject({ statusCode: 400 });
});

test('the recipe for a retried request answers another body with 422, whatever the order of its fields', async () => {
  await using cluster = await testCluster();
  const [client, place] = [await cluster.connect(), await orderRecipe(cluster)];
  expect(await cluster.advanceUntil(place(client, "7, 'k'"))).toBe('order 1');
  expect(await place(client, "7, 'k'", { count: 1, item: 'book' })).toBe('order 1');
  await expect(place(client, "7, 'k'", { item: 'lamp', count: 1 })).rejects.toMatchObject({ statusCode: 422 });
});

test('the recipe for notifying a holder stops its work when another client waits, and not before', async () => {
  await using cluster = await testCluster();
  const [client, other] = await twoClients(cluster);
  await run('untilWaiter', { locks: client, save: async () => {} });
  const holding = run('untilWaiter', {
    locks: client,
    save: ({ signal }: { signal: AbortSignal }) => once(signal, 'abort'),
  });
  await cluster.advance('1s');
  expect(await other.tryLock('upload:7')).toBeUndefined();
  await cluster.advanceUntil(Promise.all([other.acquire('upload:7', { wait: '1s' }), holding]));
});

test('the Web Locks recipe installs the client in place of a read-only navigator.locks', async () => {
  const globals = { navigator: Object.create(Object.freeze({ locks: 'native' })) };
  await using cluster = await testCluster();
  const client = await cluster.connect();
  const request = "navigator.locks.request('a', (lock) => lock.token)";
  expect(await run('defineProperty(navigator', { locks: client, ...globals }, request)).toBeGreaterThan(0);
});

test('the recipe for a busy lock hides neither the timeout of an inner lock nor an outage', async () => {
  await using cluster = await testCluster();
  const [client, other] = await twoClients(cluster);
  const work = () => client.acquire('ledger', { wait: '1s' });
  const report = () => cluster.advanceUntil(run('error.lockName', { locks: client, work }));
  await other.acquire('ledger');
  await expect(report()).rejects.toMatchObject({ lockName: 'ledger' });
  await other.acquire('report');
  await report();
  await cluster.killLeader();
  await cluster.killLeader();
  await expect(report()).rejects.toMatchObject({ cause: { code: 'LOCKD_NO_QUORUM' } });
});

test('calls fail in an outage as the guide to connecting states', { tags: 'thorough' }, async () => {
  await using cluster = await testCluster();
  const [client, holder] = await twoClients(cluster);
  const codesOf = (call: Promise<unknown>) =>
    call.catch(({ code, cause }: LockdError) => (cause instanceof LockdError ? [code, cause.code] : [code]));
  await holder.acquire('report');
  const queued = codesOf(client.acquire('report'));
  await cluster.advance('1s');
  await cluster.killLeader();
  await cluster.killLeader();
  const later = [
    client.tryLock('report'),
    client.acquire('report'),
    client.acquire('report', { wait: '5m', timeout: '2s' }),
    client.keyed.acquire('report', { lease: '1m' }),
  ];
  expect(await cluster.advanceUntil(Promise.all([queued, ...later.map(codesOf)]))).toEqual([
    ['LOCKD_SESSION_EXPIRED'],
    ['LOCKD_NO_QUORUM'],
    ['LOCKD_WAIT_TIMEOUT', 'LOCKD_NO_QUORUM'],
    ['LOCKD_NO_QUORUM'],
    ['LOCKD_NO_QUORUM'],
  ]);
});
