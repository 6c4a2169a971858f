import type { HolderInfo } from '@lockd/client/protocol';
import { noteKey, tickKey } from '@lockd/client/schedule-format';
import { expect, test } from 'vitest';
import { rowOf, type ScheduleReport, scheduleOf } from '../../src/explain/schedule-report.ts';
import { explainSchedule, startText } from '../../src/explain/schedule-text.ts';
import { ScheduleKeys } from '../support/schedule-keys.ts';

const keys = new ScheduleKeys(Date.UTC(2026, 0, 1), 60_000);
const { at } = keys;
const RAN_NOW = noteKey({ type: 'ran-now', tick: at(0), ms: 9, host: 'console' });
const ENDED = { ended: at(0), attempt: 1, ms: 5 };

/** The report at minute 5. Records are given oldest first. With `heldSince`, an instance holds the lock for a tick. */
function reportOf(records: readonly string[], heldSince?: number, holder?: Partial<HolderInfo>): ScheduleReport {
  const completions = records.map((key) => ({ key, restMs: 86_400_000, completedAt: at(1) })).toReversed();
  const holders = heldSince === undefined ? [] : [{ since: at(heldSince), isForTick: true, ...holder } as HolderInfo];
  return scheduleOf({ completions, completionCount: records.length, holders }, at(5)) as ScheduleReport;
}

test.each<[string, string[], string[], number?]>([
  ['a run that the note names too', ['succeeded'], [...keys.run(0), keys.exists(1, ENDED)]],
  ['a failure of which only the note is left', ['failed'], [keys.exists(1, { ...ENDED, failing: at(0) })]],
  ['a skipped tick as the oldest record', ['succeeded', 'skipped'], [keys.passed(0, 'skipped', 1), ...keys.run(1)]],
  ['an end without a start', ['finished'], [keys.exists(1), keys.ended(0)]],
  ['runNow() and a later tick', ['succeeded', 'succeeded'], [...keys.run(0, 'failed'), RAN_NOW, ...keys.run(1)]],
  ['a run after a finished one', ['running', 'succeeded'], [...keys.run(0), keys.started(1)], 1],
  ['a run after a reset', ['running'], [keys.started(0), keys.exists(1, ENDED), keys.started(0, 'web-2', 2)], 5],
  [
    'a holder that has yet to resume a run',
    ['interrupted'],
    [keys.started(0), tickKey(at(0), { type: 'interrupted', attempt: 1 })],
    5,
  ],
  ['a holder that has yet to record its start', [], [keys.exists(4)], 4.5],
  ['a run that has outlasted the record of its start', ['running'], [keys.exists(4)], 4],
])('%s is reported as %j', (_, outcomes, records, heldSince) => {
  expect(reportOf(records, heldSince).ticks.map(({ outcome }) => outcome)).toEqual(outcomes);
});

test('runNow() counts as the next attempt, which began its duration before it was recorded', () => {
  const [tick] = reportOf([...keys.run(0, 'failed'), RAN_NOW]).ticks;
  expect(tick?.runs[0]).toMatchObject({ attempt: 2, host: 'console', startedAt: at(1) - 9 });
});

test('the noted duration of an earlier attempt is not shown for a later one', () => {
  const [tick] = reportOf([keys.exists(1, ENDED), keys.started(0, 'web-2', 2), keys.ended(0)]).ticks;
  expect([tick?.outcome, tick?.durationMs]).toEqual(['succeeded', undefined]);
});

test('a success does not clear a later failure that only the note has', () => {
  expect(reportOf([...keys.run(0), keys.exists(5, { failing: at(3) })]).failing).toBe(at(3));
});

test('the latest run of a row is neither a skipped nor a missed tick', () => {
  const report = reportOf([...keys.run(0), keys.passed(1, 'skipped', 2), keys.passed(2, 'missed', 3)]);
  expect(rowOf('job', report, at(5)).latestRun).toMatchObject({ scheduledAt: at(0) });
});

const told = (report: ScheduleReport): string =>
  explainSchedule('job', report, at(5), (time) => `minute ${(time - at(0)) / 60_000}`).join(' ');
const FAILED = keys.run(0, 'failed');
const errorNote = (more = {}): string => keys.exists(5, { ...ENDED, failing: at(0), error: 'TypeError', ...more });

test.each<[string, boolean, string[]]>([
  ['the failure', true, [...FAILED, errorNote()]],
  ['the expiry of its records', true, [errorNote()]],
  ['the start of the next run', true, [errorNote(), keys.started(5)]],
  ['a success that the note lacks', false, [...FAILED, errorNote(), ...keys.run(5)]],
  ['a failure that the note lacks', false, [...FAILED, errorNote(), ...keys.run(5, 'failed')]],
  ['a failure of another attempt', false, [errorNote(), keys.started(0, 'web-1', 2), ...FAILED.slice(1)]],
  ['a missed tick', false, [...FAILED, keys.passed(4, 'missed', 5), errorNote({ failing: at(4) })]],
  ['runNow()', false, [...FAILED, errorNote(), RAN_NOW]],
])('after %s, the last error is listed: %s', (_, isListed, records) => {
  const report = reportOf(records);
  expect(rowOf('job', report, at(5)).lastError).toEqual(isListed ? { name: 'TypeError', code: null } : undefined);
});

test.each([
  [{ code: 'EPIPE' }, /threw TypeError \(code EPIPE\) on web-1 .* onError.* lockd schedules rerun/],
  [{ error: undefined, code: '503' }, /threw an error \(code 503\) on/],
  [{ error: 'maxHold', code: 'LOCKD_LOST' }, /\), exceeded maxHold on/],
  [{ error: undefined }, /threw an error on web-1 .* reported the error to onError/],
  [{ error: undefined, ms: undefined }, /failed on web-1 .* Unless the run was stopped with --fail-tick, .* onError/],
])('a failure with %j is explained as %s', (fields, text) => {
  expect(told(reportOf([...FAILED, errorNote(fields)]))).toMatch(text);
});

test('the last success comes from the records, or else from the note', () => {
  const records = [...FAILED, errorNote({ succeeded: at(-500) })];
  expect(told(reportOf(records))).toContain('no run has succeeded since the tick due at minute -500');
  expect(reportOf([...records, ...keys.run(5)]).lastSuccess).toBe(at(5));
  expect(told(reportOf([...FAILED, errorNote()]))).toContain('none of its latest ticks has succeeded');
});

test('a runNow() for a later tick does not turn an expired run into the last success', () => {
  expect(reportOf([keys.exists(5, { ...ENDED, succeeded: at(3) })]).lastSuccess).toBe(at(3));
});

test('the next tick is that of the pattern shown, but only the later tick of two patterns can be overdue', () => {
  const hourly = new ScheduleKeys(at(0), 3_600_000);
  expect(reportOf([...hourly.run(0), keys.exists(2)])).toMatchObject({ next: at(2), state: 'ok' });
  expect(reportOf([...keys.run(0), hourly.exists(1)])).toMatchObject({ next: at(60), state: 'ok' });
  expect(reportOf([keys.exists(4), keys.started(4)], 4).next).toBe(at(5));
});

test('a runNow() that holds the lock is the latest run, and is no tick', () => {
  const report = reportOf(FAILED, 2.5, { metadata: { 'lockd.schedule': 'runNow' }, identity: { host: 'ops', pid: 9 } });
  expect(rowOf('job', report, at(5))).toMatchObject({
    latestRun: { outcome: 'running', scheduledAt: at(2.5), startedAt: at(2.5), host: 'ops', durationMs: 150_000 },
    ticks: [{ outcome: 'failed' }],
  });
  expect(told(report)).toMatch(/runNow\(\) has been running on ops \(pid 9\) since minute 2.5 .* previous run/);
});

test('--fail-tick is advised for a stuck run only while its start is recorded', () => {
  expect(told(reportOf([keys.started(-99)], -99))).toContain('--force --fail-tick stops it');
  expect(told(reportOf([keys.exists(-99)], -99))).toContain('--force stops it');
});

test('the restarts are named as the cause of a tick that never ends', () => {
  const starts = [70, 71, 72, 73].map((attempt) => keys.started(-99, `web-${attempt}`, attempt));
  expect(told(reportOf(starts, 4))).toMatch(
    /on web-73 \(pid 7\), after an attempt on web-72 \(pid 7\) and 71 earlier ones\..* stuck: .* started 73 times/,
  );
});

test('the last error is explained during the next run, although its own records have expired', () => {
  expect(told(reportOf([errorNote(), keys.started(5)], 5))).toMatch(/is running .* latest failure, .* threw TypeError/);
});

test.each([
  [5100, '30 s ago'],
  [20_000, '10 s ago'],
])('a run whose start is recorded %i ms after a tick of 30 s ago is shown as %s', (startedAt, text) => {
  const run = { scheduledAt: 0, startedAt, outcome: 'succeeded', host: null, pid: null, durationMs: 1 } as const;
  expect(startText(run, 30_000)).toBe(text);
});

test.each([
  [{}, 'run', /waited over a minute for a run to end.* set maxHold .* --force --fail-tick/],
  [{ isDisconnected: true }, 'disconnected-run', /for a run whose client is disconnected.* session expires/],
])('a tick that is late behind a run with %j is not blamed on a removed job', (holder, overdueBehind, text) => {
  const report = reportOf([keys.started(0)], 0, holder);
  expect(report).toMatchObject({ state: 'overdue', overdueBehind });
  expect(told(report)).toMatch(text);
  expect(told(report)).not.toContain('forget');
});

const EACH = { step: 'send', state: 'running', done: 3, failed: 1, total: 9, scheduledAt: at(0), token: 7 } as const;

test.each<[string, Partial<HolderInfo> | undefined, string[], string | undefined]>([
  ['their run holds the lock', { token: 7 }, [], 'Step send: 3 of 9 done, 1 failed.'],
  ['its client is gone', { token: 7, isDisconnected: true }, [], 'Step send: 3 of 9 done, 1 failed, disconnected.'],
  ['the lock is free', undefined, [], 'Step send: 3 of 9 done, 1 failed, stopped.'],
  ['another run holds the lock', { token: 8 }, [], undefined],
  ['a later tick has started', undefined, [keys.started(1)], undefined],
])('the counts of a running step are described truly if %s', (_, holder, later, expected) => {
  const report = reportOf([keys.started(0), keys.exists(0, { each: EACH }), ...later], holder && 0, holder);
  expect(explainSchedule('job', report, at(5), String).find((text) => text.startsWith('Step'))).toBe(expected);
});

test('the counts of a failed runNow() are not taken for those of the run before it', () => {
  const report = reportOf([...keys.run(0), keys.exists(1, { each: { ...EACH, state: 'ended', isUnrecorded: true } })]);
  expect(explainSchedule('job', report, at(5), String)).toContain(
    'Step send: 3 of 9 done, 1 failed, in a runNow() that failed.',
  );
});

test('a failed first runNow() is not described as later than another run', () => {
  const report = reportOf([keys.exists(1, { each: { ...EACH, state: 'ended', isUnrecorded: true } })]);
  expect(explainSchedule('job', report, at(0), String).slice(1, 3)).toEqual([
    'No run is recorded.',
    'Step send: 3 of 9 done, 1 failed, in a runNow() that failed.',
  ]);
});
