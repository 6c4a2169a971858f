import { Cron } from 'croner';
import { describe, expect, test, vi } from 'vitest';
import {
  decide,
  existsNoteOf,
  gapOf,
  historyOf,
  isNoteCurrent,
  mayHaveLostTick,
  type Rival,
  retentionMs,
  rivalOf,
} from '../../../src/jobs/schedule/plan.ts';
import { noteKey, noteOf, type ScheduleNote } from '../../../src/schedule-format/schedule-notes.ts';
import { type TickRecord, tickKey, ticksOf } from '../../../src/schedule-format/schedule-records.ts';
import { CronTimes } from '../../../src/time/cron-times.ts';
import { tickTimesOf } from '../../../src/time/tick-times.ts';
import { connected, ScheduleKeys } from '../../support/setup.ts';

const at = (time: string): number => Date.parse(`2027-${time}Z`);
const NOW = at('03-26T12:00');

function ticksAfter(from: string, count: number, pattern: string, timeZone = 'UTC'): string[] {
  const times = tickTimesOf(pattern, timeZone, NOW);
  let ms = at(from);
  return Array.from({ length: count }, () => {
    ms = times.next(ms);
    return new Date(ms).toISOString().slice(5, 19).replace(/:00$/, '');
  });
}

describe('patterns', () => {
  test.each([
    ['  0   3 *\t* * ', '03-27T03:00', '03-28T03:00'],
    ['*/20 * * * * *', '03-26T12:00:20', '03-26T12:00:40'],
    ['5/15 * * * *', '03-26T12:05', '03-26T12:20'],
    ['0 3 * APR,jun mon-FRI', '04-01T03:00', '04-02T03:00'],
    ['0 3 * April Monday,wednesday', '04-05T03:00', '04-07T03:00'],
    ['0 3 * * 7', '03-28T03:00', '04-04T03:00'],
    ['0 3 * * 0', '03-28T03:00', '04-04T03:00'],
    ['0 0 3 ? * SUN', '03-28T03:00', '04-04T03:00'],
    ['0 3 1 * ?', '04-01T03:00', '05-01T03:00'],
    ['0 3 L * *', '03-31T03:00', '04-30T03:00'],
    ['0 3 * * 5L', '04-30T03:00', '05-28T03:00'],
    ['0 3 * * fri#2', '04-09T03:00', '05-14T03:00'],
    ['0 3 1-7 * +mon', '04-05T03:00', '05-03T03:00'],
    ['0 3 29 2 *', '02-29T03:00', '02-29T03:00'],
    [' @Daily', '03-27T00:00', '03-28T00:00'],
    ['@monthly', '04-01T00:00', '05-01T00:00'],
  ])('the cron pattern %j is next due at the time %s, and after that at the time %s', (pattern, ...ticks) => {
    expect(ticksAfter('03-26T12:00', 2, pattern)).toEqual(ticks);
  });

  test.each([
    ['', /use five fields/],
    ['* * * *', /use five fields/],
    ['@reboot', /not supported.*@daily/],
    ['5m', /not supported.*'@every 90s'/],
    ['* /5 * * * * *', /space before a step/],
    ['2027-01-01T03:00:00', /is a date or a time/],
    ['2027-01-01', /is a date or a time/],
    ['03:00', /is a date or a time/],
    ['0 0 3 ? * 2 *', /seven fields: remove the year/],
    ['0 12 * * ? *', /If its last field is a year, remove it/],
    ['0 0 30 2 *', /never matches/],
    ['0 24 * * *', /hour: 24/],
    ['*/90 * * * *', /steps cannot be greater/],
    ['0 22-2 * * *', /split a range/],
    ['0 3 * * montag', /is invalid.*montag/],
  ])('the invalid cron pattern %j is rejected with a hint', (pattern, message) => {
    expect(() => tickTimesOf(pattern, 'UTC', NOW)).toThrow(message);
  });
});

test('the previous and next run times of a cron pattern are cached until the next run is due', () => {
  const times = tickTimesOf('0 12 * * *', 'UTC', NOW);
  times.latest(NOW);
  const spies = [vi.spyOn(Cron.prototype, 'nextRun'), vi.spyOn(Cron.prototype, 'previousRuns')];
  expect([times.latest(at('03-27T11:59:59.999')), times.next(NOW)]).toEqual([NOW, at('03-27T12:00')]);
  expect(spies.flatMap(({ mock }): unknown[] => mock.calls)).toEqual([]);
  expect([times.latest(at('03-27T12:00')), times.latest(NOW - 1)]).toEqual([at('03-27T12:00'), at('03-25T12:00')]);
});

describe('time zones', () => {
  test.each([
    ['europe/BERLIN', '03-27T02:00'],
    ['utc', '03-27T03:00'],
    ['Etc/GMT-2', '03-27T01:00'],
    ['Asia/Kathmandu', '03-26T21:15'],
    ['Japan', '03-26T18:00'],
  ])('a job scheduled for 03:00 in the time zone %s is due at %s UTC', (zone, tick) => {
    expect(ticksAfter('03-26T12:00', 1, '0 3 * * *', zone)).toEqual([tick]);
  });

  test.each([
    ['+02:00', 'an offset'],
    ['UTC+2', 'an offset'],
    ['BST', 'an abbreviation'],
    ['Europe/Berlim', 'not a known time zone'],
    ['', 'not a known time zone'],
  ])('schedule() rejects the invalid `timeZone` %j, and explains that it is %s', (zone, cause) => {
    expect(() => tickTimesOf('@daily', zone, NOW)).toThrow(new RegExp(`${cause}.*'Europe/Berlin'`));
  });

  test.each([
    ['30 2 * * *', '03-27T12:00', ['03-28T01:00', '03-29T00:30']],
    ['30 2 * * *', '10-30T12:00', ['10-31T00:30', '11-01T01:30']],
    ['30 2,14 * * *', '03-27T14:00', ['03-28T01:00', '03-28T12:30']],
    ['30 2,14 * * *', '10-30T14:00', ['10-31T00:30', '10-31T13:30']],
    ['30 * * * *', '10-31T00:00', ['10-31T00:30', '10-31T01:30']],
  ])(
    'across a daylight saving change in Berlin, the cron pattern %j, evaluated from the time %s, is due at the times %j',
    (pattern, from, ticks) => {
      expect(ticksAfter(from, 2, pattern, 'Europe/Berlin')).toEqual(ticks);
    },
  );

  test.each([
    ['Europe/Berlin', '03-27T12:00'],
    ['Europe/Berlin', '10-30T12:00'],
    ['America/Santiago', '04-03T12:00'],
    ['America/Santiago', '09-04T12:00'],
    ['Australia/Lord_Howe', '04-03T06:00'],
    ['Australia/Lord_Howe', '10-02T06:00'],
  ])(
    'the previous and next cron run times are consistent across the daylight saving change in the time zone %s after the date %s',
    (zone, from) => {
      for (const pattern of ['30 2 * * *', '0,30 0-2,23 * * *', '45 1 * * *', '20 * * * *', '10 */2 * * *']) {
        // Use a new object for each query, so that no cached times are involved.
        const timesOf = (): CronTimes => new CronTimes(pattern, zone, NOW);
        const around = (ms: number): number[] => {
          const fresh = timesOf();
          return [fresh.latest(ms), fresh.next(ms)];
        };
        const times = timesOf();
        for (let tick = times.next(at(from)); tick < at(from) + 86_400_000; tick = times.next(tick)) {
          const next = times.next(tick);
          const between = [tick, tick + 999, Math.floor((tick + next) / 2), next - 1];
          expect(between.map((ms) => [pattern, ...around(ms)])).toEqual(between.map(() => [pattern, tick, next]));
        }
      }
    },
  );
});

/** Builds an `inspect` result from job keys that are given oldest first. The result lists them newest first. */
function infoOf(keys: readonly string[], completionCount = keys.length): Parameters<typeof ticksOf>[0] {
  return { completions: keys.map((key) => ({ key, restMs: 1 })).toReversed(), completionCount };
}

describe('records', () => {
  const TICK = '2027-03-26T12:00:00.000Z';

  test.each<[TickRecord, string]>([
    [{ type: 'finished' }, TICK],
    [{ type: 'skipped' }, `${TICK} skipped`],
    [{ type: 'interrupted', attempt: 2 }, `${TICK} interrupted attempt=2`],
    [
      { type: 'started', attempt: 1, next: NOW, pid: 7, host: 'a' },
      `${TICK} started attempt=1 next=${TICK} pid=7 host=a`,
    ],
  ])('schedule() encodes the event %j of a scheduled run as the stored job key %s', (record, key) => {
    expect(tickKey(NOW, record)).toBe(key);
  });

  test('the stored history of a schedule shows each attempt of a run, and a host name cannot inject other fields', () => {
    const host = 'web 1\n pid=9 failed';
    const records: TickRecord[] = [
      { type: 'started', attempt: 1 },
      { type: 'interrupted', attempt: 1 },
      { type: 'started', attempt: 2, host },
      { type: 'failed' },
      { type: 'finished' },
    ];
    expect(ticksOf(infoOf(['2027-03', ...records.map((record) => tickKey(NOW, record))]))).toMatchObject([
      {
        scheduledAt: NOW,
        state: 'failed',
        runs: [
          { attempt: 2, host, pid: undefined, isInterrupted: false },
          { attempt: 1, isInterrupted: true },
        ],
      },
    ]);
  });

  test("a schedule's history omits its oldest run if the stored list is truncated, because the entry for that run's failure may be missing", () => {
    expect(ticksOf(infoOf([TICK], 2))).toEqual([]);
  });
});

describe('the holder of the lock of a job that runs at noon', () => {
  const STARTED = '26 started attempt=1';
  /**
   * Each row has a title, the stored run records, the current time, and the expected run (`26 #1` is attempt 1 on 26
   * March). The schedule was started on 1 March, or just now if the row sets `isStartUp`.
   */
  test.each<[string, readonly string[], string, string | undefined, { isStartUp?: true; catchUpMs?: number }?]>([
    ['starts its first run on time', [], '26T12:00', '26 #1'],
    ['starts the next run after a finished one', ['25'], '26T12:00', '26 #1'],
    ['does not repeat a finished run', ['26'], '26T12:00', undefined],
    ['does not repeat a failed run', [STARTED, '26 failed'], '26T12:00', undefined],
    ['does not start a run that was skipped', ['25', '26 skipped'], '26T12:00', undefined],
    ['does not start a run that precedes a finished one', ['26'], '26T11:59:30', undefined, { catchUpMs: 9e7 }],
    ['ignores the record of a run over a minute in the future', ['26'], '26T11:58:59', '25 #1', { catchUpMs: 9e7 }],
    ['starts a late run within catchUp', ['25'], '26T13:00', '26 #1'],
    ['misses a run that is later than catchUp', ['25'], '26T13:00:01', '26 missed'],
    ['reports a missed run only once', ['25', '26 missed'], '26T14:00', undefined],
    ['starts a missed run after catchUp is raised', ['25', '26 missed'], '26T14:00', '26 #1', { catchUpMs: 9e7 }],
    ['reports no missed run at its first start-up', [], '26T14:00', undefined, { isStartUp: true }],
    ['catches up only the latest run', ['20'], '26T12:30', '26 #1', { catchUpMs: 9e9 }],
    ['starts a run 5 s late even if catchUp is 0', ['25'], '26T12:00:05', '26 #1', { catchUpMs: 0 }],
    ['misses a run that is 6 s late if catchUp is 0', ['25'], '26T12:00:06', '26 missed', { catchUpMs: 0 }],
    ['restarts a crashed run even after catchUp', [STARTED], '26T20:00', '26 #2'],
    ['restarts a crashed run before it starts a later one', [STARTED], '27T12:00', '26 #2'],
    ['gives up a run after two crashes', [STARTED, '26 started attempt=2'], '26T12:01', '26 crashed'],
    [
      'does not count shutdowns as crashes',
      [STARTED, '26 interrupted attempt=1', '26 started attempt=2'],
      '26T12:01',
      '26 #3',
    ],
    ['runs nothing at its first start-up', [], '26T12:00:01', undefined, { isStartUp: true }],
    ['catches up a late run at start-up', ['25'], '26T12:30', '26 #1', { isStartUp: true }],
    ['restarts a crashed run at start-up', [STARTED], '26T20:00', '26 #2', { isStartUp: true }],
    ['runs nothing at start-up if its pattern has changed', ['25T09'], '26T12:30', undefined, { isStartUp: true }],
    [
      'runs nothing at start-up if it was weekly before, at the same time of day',
      ['22 started attempt=1 next=2027-03-29T12:00:00.000Z', '22'],
      '26T12:30',
      undefined,
      { isStartUp: true },
    ],
    ['restarts a crashed run of an earlier pattern', ['26T09 started attempt=1'], '26T12:00', '26 #2'],
  ])(
    'a daily schedule() decides from its stored history of runs which run is due (case: it %s)',
    (_, records, now, expected, { isStartUp, catchUpMs = 3_600_000 } = {}) => {
      const keys = records.map((record) =>
        record.replace(/^(\d+)(?:T(\d+))?/, (_, day: string, hour = '12') => `2027-03-${day}T${hour}:00:00.000Z`),
      );
      const times = tickTimesOf('0 12 * * *', 'UTC', NOW);
      const nowMs = at(`03-${now}`);
      const tickAtStart = times.latest(isStartUp ? nowMs : at('03-01T12:00'));
      const decision = decide({ ...historyOf(infoOf(keys)), nowMs, times, catchUpMs, tickAtStart });
      const action = decision?.type === 'run' ? `#${decision.attempt}` : decision?.type;
      expect(decision && `${new Date(decision.scheduledAt).getUTCDate()} ${action}`).toBe(expected);
    },
  );
});

test.each<[ScheduleNote, string]>([
  [{ type: 'exists', next: NOW, ms: 0, pattern: '0 3 * * * UTC' }, 'exists next=@ ms=0 pattern=0 3 * * * UTC'],
  [{ type: 'gap', first: NOW, last: NOW }, 'gap first=@ last=@'],
  [{ type: 'ran-now', tick: NOW, ms: 5, host: 'a\n pid=9' }, 'ran-now tick=@ ms=5 host=a\n pid=9'],
  [{ type: 'forgotten' }, 'forgotten'],
])('the note %j has a fixed key, which is no record of a tick', (note, text) => {
  const key = `lockd:schedule ${text.replaceAll('@', '2027-03-26T12:00:00.000Z')}`;
  expect([noteKey(note), noteOf(key), ticksOf(infoOf([key]))]).toEqual([key, note, []]);
});

test.each([
  [['0 15 10 ? * 6L', '0 9 ? * 2-6', '0 9 ? * MON,3', '* 4 ? * 2'], /numeric weekday.*such as MON/],
  [['* /5 * * * *', '0 *\t/2 * * *', '0 9-17 /2 * * *'], /space before a step.*as in \*\/5/],
  [['* 4 * * *', '*\t*/2 * * *', '* 0/15 * * *', '* 4 1-7 * +MON'], /60 times in each matching hour.* with \*\/1/],
  [['* */5 * * * *', '* 0 9 * * MON'], /60 times in each matching minute.* with 0 to run once/],
])('the misleading patterns %j are refused with their right spelling', (patterns, message) => {
  for (const pattern of patterns) expect(() => tickTimesOf(pattern, 'UTC', NOW)).toThrow(message);
});

test.each(['0 9 1-7 * 1', '0 9 */1 * MON', '0 0 9 1 * MON'])('%s is refused for its day and weekday', (pattern) => {
  expect(() => tickTimesOf(pattern, 'UTC', NOW)).toThrow('restricts both the day and the weekday');
});

test.each([
  ['* * * * *', '* * 4 * * *', '* 9-17 * * *', '* 22,23 * * *', '* 9-17/2 * * *', '* */6,1 * * *'],
  ['0 4 * * *', '*/1 4 * * *', '0-59 4 * * *', '0 * 4 * * *'],
  ['@every 5 m', ' */5 * * * *', '@weekly', '0 9 * * 1', '0 9 1 * ?', '0 9 ? * MON#2', '0 9 1-7 * +MON'],
])('patterns such as %s are unambiguous', (...patterns) => {
  for (const pattern of patterns) expect(() => tickTimesOf(pattern, 'UTC', NOW)).not.toThrow();
});

test.each(['03-27T12:00', '10-30T12:00'])(
  '*/1 has the ticks of a first field *, also at the clock change after %s',
  (from) => {
    const ticksOfFirst = (field: string): string[] => ticksAfter(from, 130, `${field} 2 * * *`, 'Europe/Berlin');
    const ofStar = new Cron('* 2 * * *', { timezone: 'Europe/Berlin', fixedTimeRule: 'no-wildcard' })
      .nextRuns(130, new Date(at(from)))
      .map((date) => date.toISOString().slice(5, 16));
    expect(ticksOfFirst('*/1')).toEqual(ofStar);
    expect(ticksOfFirst('0-59')).not.toEqual(ofStar);
  },
);

test('long patterns have short texts that still differ', () => {
  const all = Array.from({ length: 60 }, (_, second) => second).join();
  const [one, other] = [1, 2].map((hour) => tickTimesOf(`${all} ${all} ${hour} * * *`, 'UTC', NOW).text);
  expect(one).not.toBe(other);
  expect(one?.length).toBeLessThan(150);
});

describe('an instance that starts a job for noon', () => {
  const times = tickTimesOf('0 12 * * *', 'UTC', NOW);
  const key = noteKey({ type: 'exists', next: times.next(NOW), pattern: times.text });
  const situationAt = (time: string, restDays?: number) => ({
    ...historyOf({ completions: restDays === undefined ? [] : [{ key, restMs: restDays * 86_400_000 }] }),
    ...{ times, nowMs: at(`03-26T${time}`), catchUpMs: 3_600_000, tickAtStart: NOW },
  });

  test('renews a note that would not outlast the next tick by a week', () => {
    expect([7.5, 8].map((days) => isNoteCurrent(situationAt('12:30', days)))).toEqual([false, true]);
  });

  test.each([
    ['12:30', '12:10', true, undefined, true],
    ['12:30', '11:50', true, undefined, false],
    ['13:30', '12:10', true, undefined, false],
    ['12:30', '12:10', undefined, undefined, false],
    ['12:30', '12:10', false, undefined, false],
    ['12:30', '12:10', true, 8, false],
  ])(
    'at %s, in a cluster from %s (in a pod: %s, note %s), may have lost a tick: %s',
    (now, created, isInPod, days, is) => {
      const succession = { family: 'pods', firstIndex: 1000 * at(`03-26T${created}`) };
      expect(mayHaveLostTick(situationAt(now, days), { succession, ...(isInPod !== undefined && { isInPod }) })).toBe(
        is,
      );
    },
  );
});

describe('the arguments of schedule()', () => {
  const DAILY = '0 3 * * *';
  const fn = (): void => {};
  test.each([
    [[DAILY, fn], /needs a name and then a cron pattern/],
    [['job', new Date(0), fn], /needs a name and then a cron pattern/],
    [['', '@every 1h', fn], /must not be empty/],
    [['job', DAILY], /needs one function as its last argument/],
    [['job', DAILY, fn, { timeZone: 'UTC' }], /after the options/],
    [['job', DAILY, fn, fn], /after the options/],
    [['job', DAILY, 'Europe/Berlin', fn], /options must be an object, such as \{ timeZone/],
    [['job', DAILY, { timezone: 'UTC' }, fn], /did you mean `timeZone`/],
    [['job', DAILY, { tz: 'UTC' }, fn], /did you mean `timeZone`/],
    [['job', DAILY, { retries: 3 }, fn], /did you mean `retry`/],
    [['job', DAILY, { timeZone: 2 }, fn], /`timeZone` must be a name/],
    [['job', DAILY, { timeZone: 'Berlin' }, fn], /not a known time zone/],
    [['job', DAILY, { catchUp: true }, fn], /`catchUp` must be a number of milliseconds, or a string/],
    [['job', DAILY, { onError: 'log' }, fn], /`onError` must be a function/],
    [['job', '0 0 30 2 *', fn], /never matches/],
  ])(
    'schedule() throws for the invalid arguments %j, and leaves the earlier schedule running',
    async (args, message) => {
      const { client } = await connected();
      const job = client.schedule('job', DAILY, { timeZone: 'UTC' }, fn);
      expect(() => Reflect.apply(client.schedule.bind(client), client, args)).toThrow(
        expect.objectContaining({ code: 'LOCKD_INVALID', message: expect.stringMatching(message) }),
      );
      expect(job.next).toBeDefined();
    },
  );
});

describe('the records of an hourly job', () => {
  const keys = new ScheduleKeys(NOW, 3_600_000);
  const hour = keys.at;
  const times = tickTimesOf('0 * * * *', 'UTC', NOW);
  const own = (next: number, more?: object): string => keys.exists(next, { pattern: times.text, ...more });
  const FAILED = { ended: NOW, attempt: 1, failing: NOW, error: 'TypeError', code: 'E1' };
  /** The situation of an instance that has just started. Records are given oldest first. */
  const situationAt = (now: number, ...records: string[]) => ({
    ...historyOf({ completions: records.map((key) => ({ key, restMs: 9e9 })).toReversed() }),
    ...{ times, nowMs: hour(now), catchUpMs: 3_600_000, tickAtStart: times.latest(hour(now)) },
  });

  test.each<[string, number, string[], object]>([
    ['a failure that it lacks', 0.5, [own(0), ...keys.run(0, 'failed')], { ended: NOW, attempt: 1, failing: NOW }],
    [
      'a success after its failure',
      1.5,
      [own(1, { failing: NOW }), ...keys.run(1)],
      { ended: hour(1), failing: undefined },
    ],
    ['an earlier success that it lacks', 1.5, [...keys.run(0), ...keys.run(1, 'failed'), own(2)], { succeeded: NOW }],
    ['a success whose records have expired', 9.5, [own(10, { succeeded: NOW })], { succeeded: NOW }],
    ['an error, until another run ends', 0.5, [...keys.run(0, 'failed'), own(1, FAILED)], FAILED],
    [
      'another failure that it lacks',
      1.5,
      [own(1, FAILED), ...keys.run(1, 'failed')],
      { error: undefined, code: undefined },
    ],
    [
      '--fail-tick after an interruption',
      2.5,
      [own(3, FAILED), ...keys.run(1, 'failed')],
      { ended: hour(1), failing: hour(1), error: undefined },
    ],
    [
      'a runNow() after --fail-tick',
      1.5,
      [...keys.run(0, 'failed'), noteKey({ type: 'ran-now', tick: hour(1), ms: 1 }), own(2)],
      { failing: undefined, succeeded: hour(1) },
    ],
    ['a run in progress', 0.5, [own(0), keys.started(0)], { ended: undefined, failing: undefined }],
    ['a tick that is due', 2.5, keys.run(0), { next: hour(2) }],
    ['a run by a slightly faster clock', 0.999, keys.run(1), { next: hour(2) }],
    ['a note by a slightly faster clock', 0.999, [own(2)], { next: hour(2) }],
    ['a note by a wrong clock', 0.5, [own(24)], { next: hour(1) }],
  ])('lead to a note that accounts for %s', (_, now, records, note) => {
    expect(existsNoteOf(situationAt(now, ...records))).toMatchObject(note);
  });

  test('need one new note if the stored one lacks the last success', () => {
    const isCurrent = (more: object) =>
      isNoteCurrent(situationAt(0.5, ...keys.run(0), own(1, { ended: NOW, attempt: 1, ...more })));
    expect([isCurrent({}), isCurrent({ succeeded: NOW })]).toEqual([false, true]);
  });

  test('let a missed first tick be made up, unless the instance is done with it', () => {
    const situation = situationAt(0.5, keys.passed(0, 'missed', 1));
    expect([decide(situation)?.type, decide({ ...situation, settled: NOW })]).toEqual(['run', undefined]);
  });

  test('have a gap while another holder had the lock, but not while the schedule was forgotten', () => {
    expect(gapOf({ ...situationAt(5, own(1)), queuedAt: hour(1) })).toMatchObject({ first: hour(1), last: hour(4) });
    expect(gapOf(situationAt(5, own(1), noteKey({ type: 'forgotten' })))).toBeUndefined();
  });

  test('are read again twice after the tick of another pattern, and then no more', () => {
    let rival: Rival | undefined;
    const reviews = [0.25, 0.51, 0.52].map((now) => {
      rival = rivalOf(situationAt(now, keys.exists(0.5)), rival);
      return rival && [rival.since, rival.reviewAt - hour(0.5)];
    });
    expect(reviews).toEqual([[hour(0.25), 5000], [hour(0.25), 65_000], undefined]);
  });

  test('are read again soon while a run of another pattern is unfinished', () => {
    const reviews = [0, 0.5].map((tick) => rivalOf(situationAt(3, keys.started(tick)), undefined)?.reviewAt);
    expect(reviews).toEqual([undefined, hour(3) + 5000]);
  });
});

test.each([
  ['1s', 0, 2],
  ['1m', 0, 100],
  ['1h', 0, 100 * 60],
  ['6h', 0, 7 * 1440],
  ['1d', 0, 20 * 1440],
  ['1s', 20, 40],
  ['1s', 9000, 1440],
])('with an interval of %s, a run that starts %i minutes late is recorded for %i minutes', (interval, late, kept) => {
  const times = tickTimesOf(`@every ${interval}`, 'UTC', NOW);
  const tick = times.latest(NOW);
  expect(retentionMs(tick, { times, nowMs: tick + late * 60_000 })).toBe(kept * 60_000);
});
