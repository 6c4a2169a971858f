import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ScheduledJob, Tick } from '@lockd/client';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DAILY, never, PREFIX, setUp, untilAborted } from './schedule-fixture.ts';

const OFTEN = '*/5 * * * * *';
const OVERRUN = { code: 'LOCKD_LOST', reason: 'max-hold' };

describe('maxHold', () => {
  test('at the limit the tick fails under the lock, and after releaseTimeout the lock is freed and onError called', async () => {
    const { cluster, a, starts, errors, schedule, states, warnings, jumpTo } = await setUp();
    let tick: Tick | undefined;
    const hang = (given: Tick): unknown => {
      tick ??= given;
      return starts.length > 1 || a.acquire('job', { reentrant: given }).then(never);
    };
    const job = schedule(a, DAILY, hang, { maxHold: '2s' });
    await cluster.advance('3.9s');
    expect(await states()).toEqual(['01T03:00 started']);
    await cluster.advance('5s');
    expect([tick?.signal.reason, tick?.held, errors, await states()]).toMatchObject([
      OVERRUN,
      true,
      [],
      ['01T03:00 failed'],
    ]);
    await cluster.advance('0.2s');
    expect([errors, (await a.inspect('job')).holders]).toMatchObject([[OVERRUN], []]);
    await jumpTo('02T03:00');
    await job.stop();
    await a.close();
    expect([starts, warnings()]).toEqual([['01T03:00', '02T03:00'], []]);
  });

  test.each(['returns', 'throws', 'closes its client'])(
    'a tick is not repeated if its function %s after the limit',
    async (end) => {
      const { cluster, a, b, starts, errors, schedule, states } = await setUp();
      const body = (tick: Tick): unknown =>
        untilAborted(tick).catch((error: Error): unknown =>
          end === 'throws' ? Promise.reject(error) : end === 'returns' || a.close({ force: true }),
        );
      for (const client of [a, b]) schedule(client, DAILY, body, { maxHold: '1s' });
      await cluster.advance('3.1s');
      expect([starts.length, errors, await states()]).toMatchObject([1, [OVERRUN], ['01T03:00 failed']]);
    },
  );

  test('a nested once() that the limit cuts short is not recorded', async () => {
    const { cluster, a, schedule } = await setUp();
    schedule(a, DAILY, (tick) => a.once('mail', { key: '1', keep: '1d' }, () => untilAborted(tick).catch(() => {})), {
      maxHold: '1s',
    });
    await cluster.advance('4s');
    expect(await a.once('mail', { key: '1', keep: '1d' }, () => {})).toMatchObject({ ran: true });
  });

  test('a hung run that has lost its lock counts as a crash, and is resumed on the same client', async () => {
    const { cluster, a, starts, errors, schedule, states } = await setUp();
    schedule(a, DAILY, () => starts.length > 1 || never(), { maxHold: '2s' });
    await cluster.advance('3s');
    await cluster.loseLock(`${PREFIX}job`);
    await cluster.advance('8s');
    expect([starts.length, errors, await states()]).toEqual([2, [], ['01T03:00 finished']]);
  });

  test.each([undefined, '1m'] as const)('each run that outlasts the next tick warns (maxHold: %s)', async (maxHold) => {
    const advice = maxHold === undefined ? 'set `maxHold`' : 'period$';
    const expected = ['05', '15'].map((second) =>
      expect.stringMatching(`^LOCKD_SCHEDULE_LONG_RUN .*"job" skips its tick \\S+03:00:${second}.*${advice}`),
    );
    const { cluster, a, errors, schedule, warnings } = await setUp();
    schedule(a, OFTEN, () => cluster.sleep('6s'), { maxHold });
    await cluster.advance('6.9s');
    expect(warnings()).toEqual([]);
    await cluster.advance('12s');
    expect([warnings(), errors]).toEqual([expected, []]);
  });
});

describe('interruptions', () => {
  test.each([{ drain: 500 }, { force: true }])(
    'close(%j) is no crash, although the function never returns',
    async (options) => {
      const { cluster, connect, b, starts, errors, schedule, states } = await setUp();
      for (let deploy = 0; deploy < 2; deploy++) {
        const client = await connect({ sessionTtl: '2s', releaseTimeout: 500 });
        schedule(client, DAILY, never);
        await cluster.advance('4s');
        await cluster.advanceUntil(client.close(options));
      }
      schedule(b, DAILY);
      await cluster.advance('4s');
      expect([starts.length, errors, await states()]).toEqual([3, [], ['01T03:00 finished']]);
    },
  );

  test('a run that finishes after close() has recorded its interruption counts as finished', async () => {
    const { cluster, a, b, starts, schedule, states } = await setUp();
    for (const client of [a, b]) schedule(client, DAILY, () => cluster.sleep('3s'));
    await cluster.advance('3s');
    const closed = a.close();
    await cluster.advance(100);
    expect(await states()).toEqual(['01T03:00 interrupted']);
    await cluster.advanceUntil(closed);
    expect([starts.length, await states()]).toEqual([1, ['01T03:00 finished']]);
  });

  test.each([1000, 3000])(
    'an instance with a new pattern that starts after %d ms resumes the old pattern’s run',
    async (ms) => {
      const { cluster, a, b, starts, schedule } = await setUp();
      schedule(a, DAILY, untilAborted);
      await cluster.advance(ms);
      schedule(b, '30 * * * *');
      await cluster.advance('2s');
      await cluster.advanceUntil(a.close());
      await cluster.advance('5s');
      expect(starts).toEqual(['01T03:00', '01T03:00']);
      // If the record of the end expired first, the tick would be resumed again.
      const { completions = [] } = await b.inspect('job');
      expect(completions.find(({ key }) => key === '2027-03-01T03:00:00.000Z')?.restMs).toBe(20 * 86_400_000);
    },
  );

  test('resets never count as crashes', async () => {
    const { cluster, a, starts, errors, schedule } = await setUp();
    for (let round = 0; round < 4; round++) {
      await a.resetCompletion('job', '2027-03-01T03:00:00.000Z');
      schedule(a, DAILY);
      await cluster.advance('2.1s');
    }
    expect([starts.length, errors]).toEqual([4, []]);
  });
});

describe('runNow()', () => {
  test('repeats a failed tick, settles as the function does, records only success, and is published', async () => {
    const { cluster, a, starts, errors, schedule, notes } = await setUp();
    const messages: unknown[] = [];
    const listener = (message: unknown): void => void messages.push(message);
    subscribe('lockd:ran', listener);
    onTestFinished(() => void unsubscribe('lockd:ran', listener));
    const error = new Error('no database');
    const job = schedule(a, DAILY, () =>
      starts.length < 3 ? Promise.reject(error) : cluster.sleep(starts.length).then(() => 7),
    );
    await cluster.advance('3s');
    const before = await notes();
    await expect(job.runNow()).rejects.toBe(error);
    expect([await notes(), await a.listSchedules()]).toMatchObject([
      before.map(({ key }) => ({ key })),
      [{ state: 'failed' }],
    ]);
    for (let run = 0; run < 25; run++) expect(await cluster.advanceUntil(job.runNow())).toBe(7);
    expect([await notes(), await a.listSchedules()]).toMatchObject([
      [{ type: 'exists' }, { type: 'ran-now' }],
      [{ state: 'ok' }],
    ]);
    expect([new Set(starts), errors]).toEqual([new Set(['01T03:00']), [error]]);
    expect(messages.slice(0, 3)).toMatchObject([
      { name: 'job', scheduledAt: new Date('2027-03-01T03:00Z'), outcome: 'failed', error, isRunNow: false },
      { outcome: 'failed', isRunNow: true },
      { outcome: 'succeeded', durationMs: 3 },
    ]);
  });

  test('a tick that falls due meanwhile runs afterwards', async () => {
    const { cluster, a, starts, schedule, states } = await setUp();
    await cluster.advanceUntil(schedule(a, DAILY, () => cluster.sleep('3s')).runNow());
    await cluster.advance('4s');
    expect([starts, await states()]).toEqual([
      ['28T03:00', '01T03:00'],
      ['01T03:00 finished', '28T03:00 finished'],
    ]);
  });

  test('an unfinished earlier tick is resumed first', async () => {
    const { cluster, a, b, starts, schedule, jumpTo } = await setUp();
    schedule(a, DAILY, untilAborted);
    await cluster.advance('3s');
    await a.close();
    await jumpTo('02T05:00');
    await cluster.advanceUntil(schedule(b, '0 4 * * *').runNow());
    expect(starts).toEqual(['01T03:00', '01T03:00', '02T04:00']);
  });

  test('obeys maxHold; stop() waits for the run, and rejects waiting and later calls', async () => {
    const { cluster, a, errors, schedule, states } = await setUp();
    const job = schedule(a, '@monthly', never, { maxHold: '1s' });
    const results = Promise.allSettled([job.runNow(), job.runNow()]);
    await cluster.advance(100);
    await cluster.advanceUntil(job.stop());
    expect([(await a.inspect('job')).holders, errors, await states()]).toEqual([[], [], []]);
    expect(await results).toMatchObject([{ reason: OVERRUN }, { reason: { code: 'LOCKD_CLOSED' } }]);
    await expect(job.runNow()).rejects.toMatchObject({ code: 'LOCKD_CLOSED' });
  });

  test('rejects inside the scheduled function, but works in onError', async () => {
    const { cluster, a, starts, errors, schedule } = await setUp();
    const onError = (error: unknown): unknown => errors.push(error) && job.runNow();
    const job: ScheduledJob = schedule(a, DAILY, () => starts.length > 1 || job.runNow(), { onError });
    await cluster.advance('3s');
    expect([starts.length, errors]).toMatchObject([2, [{ code: 'LOCKD_DEADLOCK' }]]);
  });
});
