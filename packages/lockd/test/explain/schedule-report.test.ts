import { type HolderInfo, noteKey, tickKey } from '@lockd/client/protocol';
import { expect, test } from 'vitest';
import { rowOf, type ScheduleReport, scheduleOf } from '../../src/explain/schedule-report.ts';
import { ScheduleKeys } from '../support/schedule-keys.ts';

const keys = new ScheduleKeys(Date.UTC(2026, 0, 1), 60_000);
const { at } = keys;
const RAN_NOW = noteKey({ type: 'ran-now', tick: at(0), ms: 9, host: 'console' });
const ENDED = { ended: at(0), attempt: 1, ms: 5 };

/** The report at minute 5. Records are given oldest first. With `heldSince`, an instance holds the lock for a tick. */
function reportOf(records: readonly string[], heldSince?: number): ScheduleReport {
  const completions = records.map((key) => ({ key, restMs: 86_400_000, completedAt: at(1) })).toReversed();
  const holders = heldSince === undefined ? [] : [{ since: at(heldSince), isForTick: true } as HolderInfo];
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
