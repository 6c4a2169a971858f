import { afterEach, expect, test, vi } from 'vitest';
import { localTime, periodOf, zoneText } from '../../../src/cli/common/local-time.ts';

const NOW = Date.parse('2026-03-29T06:00:00Z');

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ['03:10', '2026-03-29T01:10:00Z', 59_999],
  // At the test's current time, 9:30 has not come yet, so it means 9:30 yesterday, before daylight saving time began.
  ['9:30:15', '2026-03-28T08:30:15Z', 999],
  ['03:10 UTC', '2026-03-29T03:10:00Z', 59_999],
  ['23:00-08:00', '2026-03-28T07:00:00Z', 59_999],
  ['2026-01-31 03:10', '2026-01-31T02:10:00Z', 59_999],
  ['2026-01-31T03:10:05.25+05:30', '2026-01-30T21:40:05.250Z', 0],
  ['1769829005', '2026-01-31T03:10:05Z', 999],
  ['1769829005250', '2026-01-31T03:10:05.250Z', 0],
  ['1h30m ago', '2026-03-29T04:30:00Z', 0],
])('the CLI parses the time %s correctly when the local time zone is Europe/Berlin', (text, start, lengthMs) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(periodOf(text, NOW)).toEqual({ since: Date.parse(start), until: Date.parse(start) + lengthMs });
  expect(`${localTime(NOW)} ${zoneText(NOW)}`).toBe('2026-03-29 08:00:00 UTC+02:00');
});

test.each(['', '3', '24:00', '03:60', '3:10pm', '2026-02-30 03:10', '2026-01-31', '31/01/2026 03:10', '5 ago'])(
  'the CLI rejects the invalid time "%s"',
  (text) => expect(periodOf(text, NOW)).toBeUndefined(),
);
