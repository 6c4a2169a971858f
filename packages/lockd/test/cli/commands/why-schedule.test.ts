import type { NameInfo } from '@lockd/client/protocol';
import { type TickRecord, tickKey } from '@lockd/client/schedule-format';
import { describe, expect, test } from 'vitest';
import { explain } from '../../../src/explain/lock-text.ts';
import { type ScheduleReport, scheduleOf, ticksToList } from '../../../src/explain/schedule-report.ts';
import { explainSchedule } from '../../../src/explain/schedule-text.ts';
import { OP } from '../../../src/lock-table/commands/definitions.ts';
import { SILENT_SINK } from '../../../src/lock-table/state/state.ts';
import { inspection } from '../../../src/requests/queries.ts';
import { isoTime } from '../../../src/support/clock.ts';
import { chunksOf, restored, TableFixture } from '../../lock-table/table-fixture.ts';

const MINUTE_MS = 60_000;
const at = (minute: number): number => Date.UTC(2026, 0, 1) + minute * MINUTE_MS;
const started = (minute: number, host = 'web-1', attempt = 1): TickRecord => ({
  ...{ type: 'started', attempt, host },
  ...{ next: at(minute + 1), pid: 7 },
});

/** A lock table with the run records of a job that is scheduled every minute. The job's lock is held. */
class Minutely {
  readonly fixture = new TableFixture();
  readonly #client = this.fixture.open('a');
  readonly #handle = this.#client.acquire('job', 0).handle;
  #seq = this.#handle;

  record(minute: number, ...records: readonly TickRecord[]): this {
    for (const record of records) this.#apply(OP.complete, this.#handle, tickKey(at(minute), record), MINUTE_MS);
    return this;
  }

  run(count: number, failing: readonly number[] = []): this {
    for (let minute = 0; minute < count; minute++) {
      this.record(minute, started(minute, `web-${minute}`));
      if (failing.includes(minute)) this.record(minute, { type: 'failed' });
      this.record(minute, { type: 'finished' });
    }
    return this;
  }

  remove(minute: number, record: TickRecord): void {
    this.#apply(OP.resetCompletion, 'job', tickKey(at(minute), record));
  }

  get held(): NameInfo {
    return inspection(this.fixture.table, 'job', 0, 'all').info;
  }

  get running(): NameInfo {
    const { held } = this;
    return { ...held, holders: held.holders.map((holder) => ({ ...holder, metadata: { 'lockd.schedule': 'tick' } })) };
  }

  get free(): NameInfo {
    return { ...this.held, holders: [], holderCount: 0 };
  }

  #apply(op: number, ...fields: readonly unknown[]): void {
    const { table, term } = this.fixture;
    const command = [op, this.#client.id, this.#client.epoch, ++this.#seq, this.#seq - 1, ...fields];
    table.apply(command as never, table.index + 1, term, SILENT_SINK);
  }
}

function told(info: NameInfo, minute: number): string {
  const schedule = scheduleOf(info, at(minute)) as ScheduleReport;
  return explainSchedule('job', schedule, at(minute), (time) => isoTime(time).slice(11, 16)).join(' ');
}

describe('the report of a schedule', () => {
  test('for a scheduled job, lockd why shows the latest run, its host and the next due time, instead of the raw stored job keys', () => {
    const { free } = new Minutely().run(3);
    expect(told(free, 2.5)).toBe(
      'job is a schedule. Its latest run, due at 00:02 (30 s ago), succeeded on web-2 (pid 7). The next tick is due at 00:03 (in 30 s). No recorded tick has failed. Ticks stay recorded for about 100 min.',
    );
    expect(explain([free], 0)).toEqual(['job is free.']);
  });

  test.each([
    ['every second', [1 / 60], '2 min'],
    ['hourly', [60], '4 days'],
    ['every six hours', [360], '7 days'],
    ['daily', [1440], '20 days'],
    ['monthly', [31 * 1440], '366 days'],
    ['every five minutes by day', [5, 900], '8 h'],
  ])('lockd why gives one retention for a job that runs %s', (_, intervals, expected) => {
    const job = new Minutely();
    let minute = 0;
    for (const interval of intervals) {
      job.record(minute, { type: 'started', attempt: 1, next: at(minute + interval) }, { type: 'finished' });
      minute += interval;
    }
    expect(told(job.free, minute)).toContain(`Ticks stay recorded for about ${expected}.`);
  });

  test('lockd why gives no retention if no record shows the interval', () => {
    expect(told(new Minutely().record(5, { type: 'missed' }).free, 5.5)).toContain('for a limited time.');
  });

  test('lockd why reports a missed run of a scheduled job', () => {
    const { free } = new Minutely().run(1).record(5, { type: 'missed' });
    expect(told(free, 5.5)).toMatch(/^job is a schedule. Its latest run, due at 00:05 .* was missed: .* catchUp/);
  });

  test('lockd why ignores a scheduled run that a wrong clock has recorded with a future time', () => {
    const { running } = new Minutely().record(600, started(600), { type: 'finished' }).record(2, started(2));
    expect(told(running, 2.5)).toMatch(/latest run, due at 00:02 .* is running on .* next tick is due at 00:03/);
  });

  test('lockd why reports failures of a scheduled job from hundreds of runs ago, with a response of bounded size', () => {
    const job = new Minutely().run(300, [1, 2, 3, 4, 5, 6, 40]);
    const { free } = job;
    expect(told(free, 299.5)).toMatch(/7 recorded ticks have failed\. .* due at 00:40 .* failed on web-40 /);
    expect([free.completionCount, free.completions?.length, free.failureRecords?.length]).toEqual([607, 20, 10]);
    const listed = ticksToList(scheduleOf(free, 0) as ScheduleReport);
    expect(listed.map(({ outcome }) => outcome)).toEqual([...Array(10).fill('succeeded'), ...Array(5).fill('failed')]);
    const { table } = job.fixture;
    expect(restored(chunksOf(table.beginSnapshot())).inspectJobs('job', 0)).toEqual(table.inspectJobs('job', 0));
  });

  test('lockd why stops reporting a failed scheduled run once the stored failure is removed', () => {
    const job = new Minutely().run(50, [1, 2]);
    job.remove(2, { type: 'failed' });
    expect(told(job.free, 49.5)).toMatch(/1 recorded tick has failed\. .* The latest failure, due at 00:01/);
  });

  test.each([0, 1, 2])(
    'lockd why never misreports a failed scheduled run, wherever the job’s stored history is truncated (%i extra history entries)',
    (extra) => {
      const all = Array.from({ length: 20 }, (_, minute) => minute);
      const job = new Minutely().run(20, all);
      for (let minute = 20; minute < 20 + extra; minute++) job.record(minute, { type: 'skipped' });
      const ticks = scheduleOf(job.free, 0)?.ticks.slice(extra);
      expect(ticks?.map(({ outcome, runs }) => `${outcome} ${runs.length}`)).toEqual(Array(6).fill('failed 1'));
    },
  );

  test('lockd why shows a scheduled run as running only while the lock is held for a tick', () => {
    const { running, held, free } = new Minutely().record(0, started(0));
    expect(told(running, 5)).toMatch(/^job is a schedule\. Its latest run, .* is running on web-1/);
    for (const info of [held, free]) expect(told(info, 0.5)).toContain('was interrupted on web-1');
  });

  test('lockd why names every host on which a scheduled run crashed', () => {
    const job = new Minutely().record(0, started(0), started(0, 'web-2', 2), { type: 'crashed' }, { type: 'finished' });
    expect(told(job.free, 0.5)).toMatch(/too often, last on web-2 \(pid 7\), after an attempt on web-1 .* 1 recorded/);
  });

  test('lockd why reports a scheduled run as overdue if it has not started, but not if it was skipped', () => {
    const job = new Minutely().run(1);
    expect(told(job.free, 1.5)).not.toContain('has not started');
    expect(told(job.free, 10)).toContain('The tick due at 00:01 (9 min ago) has not started.');
    expect(told(job.record(9, { type: 'skipped' }).free, 9.5)).toMatch(
      /^job is a schedule\. Its latest run, due at 00:00 .* up to 00:09 \(30 s ago\), were skipped/,
    );
  });

  test('lockd why does not mistake a cronJob() whose keys are timestamps for a schedule()', () => {
    const { free } = new Minutely().record(0, { type: 'finished' });
    expect([scheduleOf(free, 0), free.failureCount]).toEqual([undefined, undefined]);
    expect(explain([free], 0)[1]).toContain('Jobs with these keys have completed');
  });
});
