import { Cron } from 'croner';
import { expect, test, vi } from 'vitest';
import { tickTimesOf } from '../../src/time/tick-times.ts';

const NOW = Date.parse('2027-03-26T12:00:01Z');

test.each([
  ['@every 1s', '1s', '2027-03-26T12:00:02'],
  ['@every 90s UTC', '90s', '2027-03-26T12:01:30'],
  ['@every 1m30s', '90s', '2027-03-26T12:01:30'],
  [' @Every\t1.5 hours\n', '90m', '2027-03-26T13:30'],
  ['@every 1.1h', '66m', '2027-03-26T12:42'],
  ['@every 3600000ms', '1h', '2027-03-26T13:00'],
  ['@every 168h', '7d', '2027-04-01T00:00'],
  ['@every 366d', '366d', '2028-02-14T00:00'],
])('the interval %j is stored as %s, and is next due at %s', (pattern, text, time) => {
  const times = tickTimesOf(pattern, 'Etc/UTC', NOW);
  const tick = Date.parse(`${time}Z`);
  expect([times.text, times.next(NOW), times.latest(tick)]).toEqual([`@every ${text} UTC`, tick, tick]);
  expect(times.next(times.latest(tick - 1))).toBe(tick);
});

test.each(['', '90', '0s', '-5s', '500ms', '1.5s', '366d1s', '1w', '1 month', 'day', '5m CET'])(
  'the interval %j is rejected with the valid range and units',
  (interval) => {
    expect(() => tickTimesOf(`@every ${interval}`, 'UTC', NOW)).toThrow(/whole seconds, from 1s to 366d/);
  },
);

test('an interval in another zone than UTC is rejected', () => {
  expect(() => tickTimesOf('@every 1d', 'Europe/London', NOW)).toThrow(/remove `timeZone`/);
});

test('further schedules with the same patterns and zones check no zone and compute no tick', () => {
  const query = (): number[] =>
    ['Europe/Berlin', 'Asia/Tokyo'].flatMap((zone) => {
      const times = tickTimesOf('0 3 * * *', zone, NOW);
      return [times.latest(times.latest(NOW) - 1), times.latest(NOW), times.next(times.next(NOW))];
    });
  const first = query();
  const spies = [vi.spyOn(Cron.prototype, 'nextRun'), vi.spyOn(Intl, 'DateTimeFormat')];
  expect([query(), new Set(first).size]).toEqual([first, 6]);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
});
