import { expect, test, vi } from 'vitest';
import { checkDuration } from '../../src/api/options/checks.ts';
import { tickTimesOf } from '../../src/time/tick-times.ts';

function warningsOf(call: () => unknown): unknown[] {
  const emitted = vi
    .spyOn(process, 'emitWarning')
    .mockImplementation(() => {})
    .mockClear();
  call();
  return emitted.mock.calls;
}

test.each(['1M', ' 3 M ', '1.5M', '24M', '1M2d'])('the duration "%s" causes a warning that M means minutes', (text) => {
  expect(warningsOf(() => checkDuration(text, `option ${text}`, 0))).toEqual([
    [expect.stringMatching(/minutes?, not .* month/), { type: 'LockdWarning', code: 'LOCKD_AMBIGUOUS_DURATION' }],
  ]);
});

test.each(['1m', '5MS', '5Min', '1H5M', '1M30S', '30M', '0M'])('the duration %s causes no warning', (text) => {
  expect(warningsOf(() => checkDuration(text, `option ${text}`, 0))).toEqual([]);
});

test('a timeout with a capital M causes no warning', () => {
  expect(warningsOf(() => checkDuration('1M', '`wait`', 0))).toEqual([]);
});

test('@every with a capital M still counts minutes, and warns once', () => {
  const nextTicks = () => ['@every 1M', '@every 2M'].map((pattern) => tickTimesOf(pattern, 'UTC', 0).next(0));
  expect(warningsOf(nextTicks)).toEqual([[expect.stringContaining('@monthly'), expect.anything()]]);
  expect(nextTicks()).toEqual([60_000, 120_000]);
});
