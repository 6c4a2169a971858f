import { expect, test } from 'vitest';
import { checkDuration } from '../../src/api/options/checks.ts';
import { stealAfterOf } from '../../src/api/options/lock-options.ts';
import { tickTimesOf } from '../../src/time/tick-times.ts';

test.each([
  ['1M', '1m'],
  [' 3 M ', '3m'],
  ['1.5M', '1.5m'],
  ['30M', '30m'],
  ['1M2d', '1m'],
  ['1M30m', '1m'],
])('the duration "%s" is refused, with the spelling %s for minutes', (text, minutes) => {
  const hint = `write ${minutes} for minutes, or `;
  expect(() => checkDuration(text, '`wait`', 0)).toThrow(`${hint}days`);
  expect(() => stealAfterOf(text as never)).toThrow(`${hint}days`);
  expect(() => tickTimesOf(`@every ${text}`, 'UTC', 0)).toThrow(`${hint}'@monthly'`);
});

test.each([
  ['1m', 60_000],
  ['5MS', 5],
  ['5Min', 300_000],
  ['1H5M', 3_900_000],
  ['1M30S', 90_000],
])('the duration %s cannot mean months, and lasts %i ms', (text, ms) => {
  expect(checkDuration(text, '`keep`', 0)).toBe(ms);
});
