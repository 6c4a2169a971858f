import { describe, expect, test } from 'vitest';
import { DAILY, PREFIX, setUp, untilAborted } from './schedule-fixture.ts';

describe('forgetSchedule()', () => {
  test('hides a schedule under the prefix of its client, each time that it has returned', async () => {
    const { cluster, connect, a, schedule } = await setUp();
    const team = await connect({ prefix: `${PREFIX}team/` });
    await a.acquire('job');
    for (const _ of [1, 2]) {
      const job = schedule(team, DAILY);
      await cluster.advance('3s');
      await job.stop();
      expect([await a.forgetSchedule('job'), await a.listSchedules()]).toMatchObject([false, [{ name: 'team/job' }]]);
      expect([await team.forgetSchedule('job'), await team.forgetSchedule('job')]).toEqual([true, true]);
      expect(await a.listSchedules()).toEqual([]);
    }
  });

  test('waits for a run as acquire() does, also through a failover, and several callers write one note', async () => {
    const { cluster, connect, b, schedule, notes } = await setUp();
    const job = schedule(await connect(), DAILY, () => cluster.sleep('10s'));
    await cluster.advance('3s');
    void job.stop();
    await expect(b.forgetSchedule('job', { wait: 0 })).rejects.toMatchObject({ code: 'LOCKD_BUSY' });
    const first = b.forgetSchedule('job');
    await expect(cluster.advanceUntil(b.forgetSchedule('job', { wait: '1s' }))).rejects.toMatchObject({
      code: 'LOCKD_WAIT_TIMEOUT',
    });
    const second = b.forgetSchedule('job', { wait: Number.POSITIVE_INFINITY });
    await cluster.killLeader();
    expect(await cluster.advanceUntil(Promise.all([first, second]))).toEqual([true, true]);
    expect(await cluster.advanceUntil(notes())).toMatchObject([{ type: 'forgotten' }, { type: 'exists' }]);
  });

  test('rejects inside the job and for an unknown option, and stops nothing', async () => {
    const { cluster, a, schedule, errors } = await setUp();
    schedule(a, DAILY, () => a.forgetSchedule('job'));
    await cluster.advance('1s');
    await expect(a.forgetSchedule('job', { force: true } as never)).rejects.toMatchObject({ code: 'LOCKD_INVALID' });
    await a.forgetSchedule('job');
    await cluster.advance('2s');
    expect([errors, await a.listSchedules()]).toMatchObject([[{ code: 'LOCKD_DEADLOCK' }], [{ state: 'failed' }]]);
  });
});

test.each([
  ['finished', '01T03:10', []],
  ['finished', '05T03:10', ['05T03:00']],
  ['finished', '05T12:00', []],
  ['unfinished', '05T03:10', ['01T03:00', '05T03:00']],
  ['unfinished', '05T12:00', ['01T03:00']],
])(
  'a forgotten schedule whose tick is %s returns at %s, runs %j, and reports only later ticks',
  async (state, time, runs) => {
    const { cluster, a, b, schedule, starts, errors, warnings, jumpTo } = await setUp();
    schedule(a, DAILY, state === 'finished' ? undefined : untilAborted);
    await cluster.advance('3s');
    await a.close();
    await b.forgetSchedule('job');
    await jumpTo(time);
    for (const _ of ['return', 'restart']) {
      const job = schedule(b, DAILY);
      await cluster.advance('1s');
      await job.stop();
      expect([starts.slice(1), errors, warnings(), await b.listSchedules()]).toMatchObject([
        runs,
        [],
        [],
        [{ state: 'ok' }],
      ]);
    }
    await jumpTo('06T12:00');
    schedule(b, DAILY);
    await cluster.advance('1s');
    expect(errors).toMatchObject([{ code: 'LOCKD_WAIT_TIMEOUT' }]);
  },
);
