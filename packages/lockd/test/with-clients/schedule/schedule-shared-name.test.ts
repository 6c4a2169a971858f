import type { LockClient, Tick } from '@lockd/client';
import { describe, expect, test } from 'vitest';
import { DAILY, MINUTELY, never, setUp } from './schedule-fixture.ts';

const COUNT = 25;
const KEYS = {
  words: (job: number): string => `order ${job}`,
  'earlier ticks': (job: number): string => new Date(Date.UTC(2026, 0, 1 + job, 3)).toISOString(),
  'times after the tick': (job: number): string => new Date(Date.UTC(2027, 2, 1, 3, 0, 1 + job)).toISOString(),
};
const KINDS = Object.keys(KEYS) as (keyof typeof KEYS)[];

async function recordJobs(client: LockClient, kind: keyof typeof KEYS = 'words', reentrant?: Tick): Promise<void> {
  const { completionCount: first = 0 } = await client.inspect('job');
  for (let job = first; job < first + COUNT; job++)
    await client.once('job', { key: KEYS[kind](job), keep: '30d', ...(reentrant && { reentrant }) }, () => {});
}

describe('behind the records of other jobs', () => {
  test.each(KINDS)('whose keys are %s, a restarted instance makes up a tick, and repeats none', async (kind) => {
    const { cluster, connect, a, starts, errors, schedule, jumpTo, warnings } = await setUp();
    let job = schedule(a, DAILY);
    await cluster.advance(100);
    for (const restart of ['01T03:10', '01T03:20', '02T03:10']) {
      await job.stop();
      await jumpTo(restart);
      const client = await connect();
      await recordJobs(client, kind);
      job = schedule(client, DAILY);
      await cluster.advance('1s');
    }
    expect([starts, errors, warnings()]).toEqual([['01T03:00', '02T03:00'], [], []]);
  });

  test.each(KINDS)('whose keys are %s, a crashed tick is resumed', async (kind) => {
    const { cluster, a, b, starts, schedule, cutOff, warnings } = await setUp();
    schedule(a, DAILY, (tick) => recordJobs(a, kind, tick).then(never));
    await cluster.advance('3s');
    cutOff(a);
    await cluster.advance('30s');
    schedule(b, DAILY);
    await cluster.advance('1s');
    expect(starts).toEqual(['01T03:00', '01T03:00']);
    expect(warnings()).toContainEqual(expect.stringMatching(/^LOCKD_SCHEDULE_REPEATED /));
  });

  test('a gap and a missed tick are reported', async () => {
    const { cluster, connect, a, errors, schedule, jumpTo, warnings } = await setUp();
    const job = schedule(a, DAILY);
    await cluster.advance('3s');
    await job.stop();
    await recordJobs(a);
    await jumpTo('03T05:00');
    schedule(await connect(), DAILY);
    await cluster.advance('1s');
    expect(warnings()).toEqual([expect.stringMatching(/^LOCKD_SCHEDULE_GAP .*03-02T03:00/)]);
    expect(errors).toMatchObject([{ code: 'LOCKD_WAIT_TIMEOUT' }]);
  });

  test('a schedule can be paused and resumed, and the tick of the pause stays skipped', async () => {
    const { cluster, a, b, starts, schedule, states } = await setUp();
    const job = schedule(a, DAILY);
    await cluster.advance(100);
    await job.stop();
    await recordJobs(a);
    await a.pauseSchedule('job', { for: '1h' });
    await cluster.advance('10s');
    expect(await cluster.advanceUntil(a.resumeSchedule('job'))).toBe(true);
    await recordJobs(a, 'earlier ticks');
    schedule(b, DAILY);
    await cluster.advance('1s');
    expect([starts, (await states())[0]]).toEqual([[], '01T03:00 skipped']);
  });

  test('a schedule can be forgotten, stays so, and is listed at its return', async () => {
    const { cluster, a, schedule } = await setUp();
    const job = schedule(a, DAILY);
    await cluster.advance('3s');
    await job.stop();
    await recordJobs(a);
    expect(await a.forgetSchedule('job')).toBe(true);
    await recordJobs(a, 'earlier ticks');
    expect(await a.listSchedules()).toEqual([]);
    await expect(a.pauseSchedule('job', { for: '1h' })).rejects.toThrow(/there is no schedule/);
    schedule(a, DAILY);
    await cluster.advance('1s');
    expect(await a.listSchedules()).toMatchObject([{ name: 'job', state: 'ok' }]);
  });

  test('a new schedule gets no warning', async () => {
    const { cluster, a, schedule, warnings } = await setUp();
    await recordJobs(a);
    schedule(a, DAILY);
    await cluster.advance('3s');
    expect(warnings()).toEqual([]);
  });
});

describe('the listing of a schedule without an instance', () => {
  const fail = (): never => {
    throw new Error('planned');
  };

  test.each([
    ['a missed tick', 'overdue', '02T03:20', () => {}],
    ['a crashed tick', 'overdue', '01T03:20', never],
    ['a failed tick', 'failed', '01T03:20', fail],
  ])('shows %s as %s, although another job has a later time as its key', async (_, state, time, body) => {
    const { cluster, connect, a, schedule, cutOff, jumpTo } = await setUp();
    schedule(a, DAILY, body);
    await cluster.advance('3s');
    cutOff(a);
    await cluster.advance('30s');
    await jumpTo(time);
    const client = await connect();
    await client.once('job', { key: `2027-03-${time}:00.000Z`, keep: '1d' }, () => {});
    expect(await client.listSchedules()).toMatchObject([{ state }]);
  });

  test('stays ok while a cronJob runs the ticks, also once they hide the first of them', async () => {
    const { cluster, connect, a, schedule, jumpTo } = await setUp();
    const job = schedule(a, MINUTELY, fail);
    await cluster.advance('3s');
    await job.stop();
    for (let minute = 1; minute <= COUNT; minute++) {
      const time = `01T03:${String(minute).padStart(2, '0')}`;
      await jumpTo(time);
      const client = await connect();
      await client.cronJob('job', { key: `2027-03-${time}:00.000Z` }, () => {});
      expect(await client.listSchedules()).toMatchObject([{ state: 'ok' }]);
    }
  });
});

describe('a schedule with many records', () => {
  test('a switch from a cronJob that has run the latest tick causes no warning', async () => {
    const { cluster, a, starts, schedule, warnings } = await setUp();
    await recordJobs(a, 'earlier ticks');
    await a.cronJob('job', { key: '2027-02-28T03:00:00.000Z' }, () => {});
    schedule(a, DAILY);
    await cluster.advance('3s');
    expect([starts, warnings()]).toEqual([['01T03:00'], []]);
  });

  test('a month of restarts, failures, retries, batches and pauses under an unshared name causes no warning', {
    tags: 'thorough',
  }, async () => {
    const { cluster, connect, starts, schedule, jumpTo, warnings } = await setUp();
    await cluster.advance('3s');
    for (let day = 2; day <= 31; day++) {
      await jumpTo(`${String(day).padStart(2, '0')}T03:10`);
      const client = await connect();
      let fails = day % 3 === 0;
      const job = schedule(client, DAILY, ({ each }) =>
        each(
          'send',
          Array.from({ length: COUNT }, (_, id) => id),
          { id: (id) => id },
          (id) => {
            if (fails && id === 7) throw new Error('planned');
          },
        ),
      );
      await cluster.advance('1s');
      fails = false;
      if (day % 2 === 0) await cluster.advanceUntil(job.runNow());
      if (day % 4 === 0) await cluster.advanceUntil(client.pauseSchedule('job', { for: '1h' }));
      await cluster.advanceUntil(client.resumeSchedule('job'));
      await cluster.advanceUntil(client.close());
    }
    expect(new Set(starts).size).toBe(30);
    expect(warnings().filter((warning) => warning.startsWith('LOCKD_SCHEDULE_'))).toEqual([]);
  });
});
