import { AsyncLocalStorage } from 'node:async_hooks';
import type { ScheduledJob, Tick } from '@lockd/client';
import { AS_IN_BROWSER } from '@lockd/client/for-embed';
import { ticksOf } from '@lockd/client/schedule-format';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { DAILY, MINUTELY, PREFIX, setUp, untilAborted } from './schedule-fixture.ts';

describe('ticks', () => {
  test('schedule() runs each tick on one client despite clock skew, with the scheduled time as the job key', async () => {
    const { cluster, connect, a, starts, schedule, states } = await setUp();
    const tokens: number[] = [];
    for (const client of [a, await connect({ clockOffset: '1s' }), await connect({ clockOffset: '-20s' })])
      schedule(client, MINUTELY, ({ token }) => tokens.push(token));
    await cluster.advance('90s');
    expect(starts).toEqual(['01T03:00', '01T03:01']);
    expect(tokens[1]).toBeGreaterThan(tokens[0] as number);
    expect(await states()).toEqual(['01T03:01 finished', '01T03:00 finished']);
    expect((await a.inspect('job')).completions?.[1]?.key).toBe('2027-03-01T03:01:00.000Z');
  });

  test('schedule() follows `timeZone`, whatever the machine’s time zone', async () => {
    vi.stubEnv('TZ', 'Asia/Tokyo');
    const { a, schedule } = await setUp();
    expect(schedule(a, DAILY).next).toEqual(new Date('2027-03-01T03:00Z'));
    expect(schedule(a, DAILY, undefined, { timeZone: 'Europe/Berlin' }).next).toEqual(new Date('2027-03-02T02:00Z'));
  });

  test('schedule() skips ticks that fall due during a run, also on a client with a slow clock and on a newly started client', async () => {
    const { cluster, connect, a, b, schedule } = await setUp();
    const slow = await connect({ clockOffset: '-4s' });
    const seconds: number[] = [];
    const body = ({ scheduledAt }: Tick): unknown =>
      seconds.push(scheduledAt.getUTCSeconds()) > 1 || cluster.sleep('12.5s');
    for (const client of [a, b, slow]) schedule(client, '*/6 * * * * *', body);
    await cluster.advance('15s');
    schedule(await connect(), '*/6 * * * * *', body);
    await cluster.advance('5.5s');
    expect(seconds).toEqual([0, 18]);
    const ticks = ticksOf(await a.inspect('job')).map(
      ({ scheduledAt, state }) => `${new Date(scheduledAt).getUTCSeconds()} ${state}`,
    );
    expect(ticks).toEqual(['18 finished', '12 skipped', '0 finished']);
  });

  test('a client whose clock is a day ahead does not keep other clients from running their scheduled ticks', async () => {
    const { cluster, connect, a, starts, schedule } = await setUp();
    schedule(await connect({ clockOffset: '1d' }), MINUTELY);
    await cluster.advance('1s');
    schedule(a, MINUTELY);
    await cluster.advance('3s');
    expect(starts.toSorted()).toEqual(['01T03:00', '02T03:00']);
  });

  test('schedule() repeats no tick if the clock is set back', async () => {
    const { cluster, a, starts, schedule, jumpTo } = await setUp();
    schedule(a, MINUTELY);
    await cluster.advance('3s');
    await cluster.setClockOffset(a, '-10s');
    await cluster.advance('15s');
    await jumpTo('01T03:01:09');
    expect(starts).toEqual(['01T03:00', '01T03:01']);
  });

  test('schedule() misses no tick if the clock jumps a day ahead during a run, and then jumps back', async () => {
    const { cluster, a, starts, schedule, jumpTo } = await setUp();
    schedule(a, DAILY, () => cluster.sleep('3s'));
    await cluster.advance('3s');
    await cluster.setClockOffset(a, '26h');
    await cluster.advance('3s');
    await cluster.setClockOffset(a, 0);
    await cluster.advance('61s');
    await jumpTo('02T03:00');
    // The jump looks like a suspended machine, so the first run loses its lock.
    expect(starts).toEqual(['01T03:00', '01T03:00', '02T03:00']);
  });

  test('a scheduled run that lasts longer than its history is kept is not overlapped, and the schedule continues afterwards', async () => {
    const { cluster, a, b, errors } = await setUp();
    const seconds: number[] = [];
    const body = ({ scheduledAt }: Tick): unknown =>
      seconds.push(scheduledAt.getTime() / 1000) > 1 || cluster.sleep('200.5s');
    for (const client of [a, b])
      client.schedule('job', '* * * * * *', { onError: (error) => errors.push(error) }, body);
    await cluster.advance('203.5s');
    expect([seconds.map((second) => second - (seconds[0] as number)), errors]).toEqual([[0, 201, 202], []]);
  });

  test('a scheduled callback runs outside the async context and the held locks of the code that called schedule()', async () => {
    const { cluster, a, errors, schedule } = await setUp();
    const request = new AsyncLocalStorage<string>();
    onTestFinished(() => request.disable());
    const seen: unknown[] = [];
    const body = (): Promise<unknown> => a.withLock('outer', () => seen.push(request.getStore()));
    const outer = a.withLock('outer', () =>
      request.run('request', () => schedule(a, DAILY, body) && cluster.sleep('5s')),
    );
    await cluster.advanceUntil(outer);
    expect([seen, errors]).toEqual([[undefined], []]);
  });

  test('schedules with the same name on clients with different prefixes are independent', async () => {
    const { cluster, connect, starts, schedule } = await setUp();
    for (const prefix of ['x:', 'x:', 'y:']) schedule(await connect({ prefix }), DAILY);
    await cluster.advance('3s');
    expect(starts).toHaveLength(2);
    expect((await (await connect({ prefix: '' })).inspect('x:job')).completionCount).toBe(3);
  });

  test('cronJob() with the scheduled time as its key and schedule() with the same name do not both run a tick', async () => {
    const { cluster, a, b, starts, schedule, jumpTo } = await setUp();
    schedule(a, DAILY);
    await b.cronJob('job', { key: '2027-03-01T03:00:00.000Z' }, () => {});
    await cluster.advance('3s');
    await jumpTo('02T03:00');
    expect(await b.cronJob('job', { key: '2027-03-02T03:00:00.000Z' }, () => {})).toEqual({ ran: false });
    expect(starts).toEqual(['02T03:00']);
  });

  test.each([
    ['* * * * * *', 120_000],
    [MINUTELY, 6_000_000],
    ['0 3 1 * *', 366 * 86_400_000],
  ])('schedule() with the cron pattern %j remembers its completed runs for %d ms', async (pattern, restMs) => {
    const { cluster, a, schedule } = await setUp();
    schedule(a, pattern);
    await cluster.advance('2.5s');
    expect((await a.inspect('job')).completions?.slice(1, 3)).toMatchObject([{ restMs }, { restMs }]);
  });
});

describe('failures', () => {
  test('if a scheduled callback throws, the tick is recorded as failed and not retried, and onError is called once', async () => {
    const { cluster, a, b, starts, schedule, jumpTo } = await setUp();
    const failure = new Error('no database');
    const seen: unknown[] = [];
    const onError = async (...args: unknown[]) => seen.push([...args, ticksOf(await b.inspect('job'))[0]?.state]);
    for (const client of [a, b])
      schedule(client, DAILY, () => starts.length > 1 || Promise.reject(failure), { onError });
    await cluster.advance('30s');
    await jumpTo('02T03:00');
    expect(seen).toEqual([[failure, { name: 'job', scheduledAt: new Date('2027-03-01T03:00Z') }, 'failed']]);
    expect(starts).toEqual(['01T03:00', '02T03:00']);
  });

  test.each([
    [undefined, /tick 2027-03-01T03:00:00.000Z of the schedule "job" has failed.*`onError`.*no database/],
    [() => Promise.reject(new Error('no pager')), /`onError` threw.*no pager/],
  ])('a failed scheduled run causes a process warning if onError is missing or throws', async (onError, message) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const { cluster, a, schedule } = await setUp();
    schedule(a, DAILY, () => Promise.reject(new Error('no database')), { onError });
    await cluster.advance('3s');
    expect(warn.mock.calls).toEqual([
      [expect.stringMatching(message), { type: 'LockdWarning', code: 'LOCKD_UNHANDLED_ERROR' }],
    ]);
  });

  test('another client reruns a scheduled tick whose client crashed, even many hours later', async () => {
    const { cluster, a, b, starts, errors, schedule, cutOff, states, jumpTo } = await setUp();
    schedule(a, DAILY, untilAborted);
    await cluster.advance('3s');
    cutOff(a);
    await jumpTo('01T20:00');
    schedule(b, DAILY, undefined, { catchUp: 0 });
    await cluster.advance('10s');
    expect([starts, errors, await states()]).toEqual([['01T03:00', '01T03:00'], [], ['01T03:00 finished']]);
  });

  test.each([
    ['throws', untilAborted],
    ['returns', (tick: Tick) => untilAborted(tick).catch(() => {})],
  ])('a scheduled run is repeated if its callback loses the lock and then ends (the callback %s)', async (_, body) => {
    const { cluster, a, starts, errors, schedule, states } = await setUp();
    schedule(a, DAILY, (tick) => starts.length > 1 || body(tick));
    await cluster.advance('3s');
    await cluster.loseLock(`${PREFIX}job`);
    await cluster.advance('1s');
    expect([starts.length, errors, await states()]).toEqual([2, [], ['01T03:00 finished']]);
  });

  test('a scheduled tick is recorded as crashed after two clients crash while running it, and the next tick runs', async () => {
    const { cluster, connect, a, b, starts, errors, schedule, cutOff, states, jumpTo } = await setUp();
    for (const client of [a, b, await connect({ sessionTtl: '4s' })])
      schedule(client, DAILY, (tick) => starts.length > 2 || (cutOff(client) && untilAborted(tick)));
    await cluster.advance('20s');
    expect(errors).toMatchObject([{ code: 'LOCKD_LOST', message: expect.stringContaining('2 runs') }]);
    await jumpTo('02T03:00');
    expect(starts).toEqual(['01T03:00', '01T03:00', '02T03:00']);
    expect(await states()).toEqual(['02T03:00 finished', '01T03:00 crashed']);
  });

  test('a leader failover does not interrupt a scheduled run', async () => {
    const { cluster, connect, starts, schedule, states } = await setUp();
    for (const client of [await connect(), await connect()]) schedule(client, DAILY, () => cluster.sleep('10s'));
    await cluster.advance('3s');
    await cluster.killLeader();
    await cluster.advance('20s');
    expect([starts, await states()]).toEqual([['01T03:00'], ['01T03:00 finished']]);
  });

  test('a scheduled run that ends during a loss of quorum is recorded as finished afterwards', async () => {
    const { cluster, connect, starts, errors, schedule, states } = await setUp();
    for (const client of [await connect({ sessionTtl: '2m' }), await connect({ sessionTtl: '2m' })])
      schedule(client, DAILY, () => cluster.sleep('3s'));
    await cluster.advance('3s');
    await cluster.killLeader();
    await cluster.killLeader();
    await cluster.advance('50s');
    await cluster.restartNodes();
    await cluster.advance('20s');
    expect([starts, errors, await states()]).toEqual([['01T03:00'], [], ['01T03:00 finished']]);
  });

  test('a scheduled callback can re-enter its own lock, and run nested once() jobs', async () => {
    const { cluster, a, errors, schedule, states } = await setUp();
    const nested = vi.fn<() => void>();
    schedule(a, DAILY, (tick) =>
      a.withLock('job', { reentrant: tick }, () => a.once('mail', { key: '1', keep: '1d' }, nested)),
    );
    await cluster.advance('3s');
    expect([nested.mock.calls.length, errors, await states()]).toEqual([1, [], ['01T03:00 finished']]);
  });

  test('after resetCompletion(), a schedule’s latest tick runs again when another client starts the schedule', async () => {
    const { cluster, a, b, starts, schedule } = await setUp();
    schedule(a, DAILY);
    await cluster.advance('3s');
    await a.resetCompletion('job', '2027-03-01T03:00:00.000Z');
    schedule(b, DAILY);
    await cluster.advance(100);
    expect(starts).toEqual(['01T03:00', '01T03:00']);
  });

  test('an ordinary lock with the name of a schedule delays its tick until the lock is released', async () => {
    const { cluster, a, b, starts, errors, schedule } = await setUp();
    const lock = await b.acquire('job');
    schedule(a, DAILY);
    await cluster.advance('5s');
    expect(starts).toEqual([]);
    await lock.release();
    await cluster.advance(100);
    expect([starts, errors]).toEqual([['01T03:00'], []]);
  });
});

describe.each([true, false])('close(), with async context: %s', (isTracked) => {
  test('a scheduled run that close() interrupts is rerun by another client, after any number of shutdowns', async () => {
    const { cluster, connect, b, starts, errors, schedule, states } = await setUp();
    for (let deploy = 0; deploy < 12; deploy++) {
      const client = await connect(isTracked ? {} : AS_IN_BROWSER);
      schedule(client, DAILY, (tick) => (deploy % 2 === 0 ? untilAborted(tick) : untilAborted(tick).catch(() => {})));
      await cluster.advance(deploy === 0 ? '3s' : 100);
      await cluster.advanceUntil(client.close());
    }
    expect(await states()).toEqual(['01T03:00 interrupted']);
    schedule(b, DAILY);
    await cluster.advance(100);
    expect([starts.length, errors, await states()]).toEqual([13, [], ['01T03:00 finished']]);
  });

  test('a scheduled run that finishes within close({ drain }) is recorded, and no further run starts', async () => {
    const { cluster, connect, starts, errors, schedule, states } = await setUp();
    const client = await connect(isTracked ? {} : AS_IN_BROWSER);
    const job = schedule(client, DAILY, ({ signal }) => cluster.sleep('5s').then(() => signal.throwIfAborted()));
    const other = vi.fn<() => void>();
    client.schedule('other', '3 * * * * *', other);
    await cluster.advance('3s');
    await cluster.advanceUntil(client.close({ drain: '20s' }));
    expect([starts, errors, await states()]).toEqual([['01T03:00'], [], ['01T03:00 finished']]);
    expect([job.next, other.mock.calls]).toEqual([undefined, []]);
    expect(() => schedule(client, DAILY)).toThrow(expect.objectContaining({ code: 'LOCKD_CLOSED' }));
  });

  test('a scheduled run is recorded as interrupted if close({ drain }) ends a watch that it waits on', async () => {
    const { cluster, connect, errors, schedule, states } = await setUp();
    const client = await connect(isTracked ? {} : AS_IN_BROWSER);
    schedule(client, DAILY, async () => {
      for await (const _ of client.watch('input'));
    });
    await cluster.advance('3s');
    await cluster.advanceUntil(client.close({ drain: '2s' }));
    expect([errors, await states()]).toEqual([[], ['01T03:00 interrupted']]);
  });
});

describe('missed ticks', () => {
  test.each([
    ['03T03:59', undefined, ['01T03:00', '03T03:00']],
    ['03T04:01', undefined, ['01T03:00']],
    ['03T08:00', '6 hours', ['01T03:00', '03T03:00']],
  ] as const)(
    'a daily 03:00 schedule() that restarts at the day and time %s with the `catchUp` option %s has run exactly at the times %j',
    async (time, catchUp, expected) => {
      const { cluster, a, b, starts, schedule, jumpTo } = await setUp();
      const job = schedule(a, DAILY);
      await cluster.advance('3s');
      await job.stop();
      await jumpTo(time);
      for (const client of [a, b]) schedule(client, DAILY, undefined, { catchUp });
      await cluster.advance('1s');
      expect(starts).toEqual(expected);
    },
  );

  test('a scheduled tick that is overdue by more than `catchUp` is reported once, and still runs with a longer `catchUp`', async () => {
    const { cluster, a, b, starts, errors, schedule, states, jumpTo } = await setUp();
    for (const client of [a, b]) schedule(client, DAILY);
    await cluster.advance('3s');
    await jumpTo('02T05:00');
    await cluster.advance('61s');
    expect(errors).toMatchObject([{ code: 'LOCKD_WAIT_TIMEOUT', message: expect.stringContaining('`catchUp`') }]);
    expect(await states()).toEqual(['02T03:00 missed', '01T03:00 finished']);
    schedule(a, DAILY, undefined, { catchUp: '1d' });
    await cluster.advance(100);
    expect([starts, errors.length]).toEqual([['01T03:00', '02T03:00'], 1]);
  });

  test('changing a schedule from a daily to an hourly pattern causes no catch-up run', async () => {
    const { cluster, a, starts, errors, schedule, jumpTo } = await setUp();
    schedule(a, DAILY);
    await cluster.advance('3s');
    await jumpTo('01T10:30');
    schedule(a, '0 * * * *');
    await cluster.advance(100);
    expect([starts, errors]).toEqual([['01T03:00'], []]);
  });

  test('after an outage, a schedule runs only its latest missed tick, once', async () => {
    const { cluster, a, b, starts, errors, schedule, cutOff } = await setUp();
    const mends = [a, b].map((client) => schedule(client, MINUTELY) && cutOff(client));
    await cluster.advance('130s');
    for (const mend of mends) mend();
    await cluster.advance('30s');
    expect([starts, errors]).toEqual([['01T03:02'], []]);
  });

  test('a schedule does not catch up on missed ticks after its first deploy, a changed pattern or a changed time zone', async () => {
    const { cluster, a, starts, schedule, jumpTo } = await setUp();
    schedule(a, '59 2 * * *');
    await cluster.advance(100);
    const job = schedule(a, DAILY);
    await cluster.advance('3s');
    await job.stop();
    await jumpTo('02T02:30');
    schedule(a, '15 2 * * *');
    await cluster.advance(100);
    schedule(a, DAILY, undefined, { timeZone: 'Europe/Berlin' });
    await cluster.advance(100);
    expect(starts).toEqual(['01T03:00']);
  });
});

describe('the handle of a schedule', () => {
  test('stop() of a schedule resolves when its running tick has ended, and other clients can continue the schedule', async () => {
    const { cluster, a, b, starts, schedule, states, jumpTo } = await setUp();
    const job = schedule(a, DAILY, () => cluster.sleep('5s'));
    await cluster.advance('3s');
    await schedule(b, DAILY).stop();
    await cluster.advanceUntil(job.stop());
    expect([job.next, await states()]).toEqual([undefined, ['01T03:00 finished']]);
    await jumpTo('02T03:00');
    expect(starts).toHaveLength(1);
    schedule(b, DAILY);
    await cluster.advance(100);
    expect(starts).toHaveLength(2);
  });

  test('a scheduled callback can await stop() of its own schedule', async () => {
    const { cluster, a, schedule, states } = await setUp();
    const job: ScheduledJob = schedule(a, DAILY, () => job.stop());
    await cluster.advance('3s');
    expect(await states()).toEqual(['01T03:00 finished']);
  });

  test('a schedule that follows stop() at once does not overlap the run of the stopped one', async () => {
    const { cluster, a, starts, schedule, jumpTo } = await setUp();
    const first = schedule(a, DAILY, () => cluster.sleep('3s'));
    await cluster.advance('3s');
    const body = vi.fn<() => void>();
    const second = schedule(a, DAILY, body);
    await cluster.advanceUntil(first.stop());
    await jumpTo('02T03:00');
    expect([starts, body.mock.calls.length]).toEqual([['01T03:00', '02T03:00'], 1]);
    await a.close();
    expect([first.next, second.next]).toEqual([undefined, undefined]);
  });

  test('a client on which unref() was called still takes over an interrupted scheduled run', async () => {
    const { cluster, a, b, starts, errors, schedule } = await setUp();
    schedule(a, DAILY, untilAborted);
    await cluster.advance('3s');
    schedule(b.unref(), DAILY);
    await cluster.advance('1s');
    await a.close();
    await cluster.advance('2s');
    expect([starts.length, errors]).toEqual([2, []]);
  });
});
