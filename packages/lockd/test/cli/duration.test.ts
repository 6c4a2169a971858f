import { expect, test } from 'vitest';
import { Settings } from '../../src/cli/common/settings.ts';

const read = (wait: string): number | undefined => new Settings({ wait }, {}).duration('wait');

test.each([
  ['10', 10_000],
  ['.5', 500],
  ['1.', 1000],
  ['0', 0],
  ['0.0001', 1],
  ['500ms', 500],
  ['10s', 10_000],
  ['10 S', 10_000],
  ['10 sec', 10_000],
  ['2min', 120_000],
  ['2 minutes', 120_000],
  ['1m30s', 90_000],
  ['1.5h', 5_400_000],
  ['1d 12h', 129_600_000],
])('the CLI parses the duration %s as %i ms', (text, ms) => {
  expect(read(text)).toBe(ms);
});

test.each(['soon', '-1', '1m30', '10 parsecs', '1,5', '1.2.3', 's', '1e3', '10s!'])(
  'the CLI rejects the invalid duration %s',
  (text) => {
    expect(() => read(text)).toThrow(/^--wait .*: expected seconds, or a duration with units \(ms, s, m, h, d,/);
  },
);

test('the CLI rejects a capital M, which could mean months', () => {
  expect(() => read('1M')).toThrow('write 1m for minutes, or days, such as 32d to cover one, for months');
});

test('the CLI reads a number without a unit as milliseconds for a flag such as --heartbeat', () => {
  const settings = (heartbeat: string): Settings => new Settings({ heartbeat }, {});
  expect(settings('50').duration('heartbeat', 'milliseconds')).toBe(50);
  expect(settings('0.1 s').duration('heartbeat', 'milliseconds')).toBe(100);
  expect(() => settings('soon').duration('heartbeat', 'milliseconds')).toThrow(/expected milliseconds/);
});

test('the CLI treats an empty duration flag as not set', () => {
  expect(read('')).toBeUndefined();
});
