import { expect, test } from 'vitest';
import { checkDuration, checkMetadata } from '../../src/api/options/checks.ts';
import { checkOptions } from '../../src/api/options/known-options.ts';
import { noQuorumError } from '../../src/errors/errors.ts';
import { tickTimesOf } from '../../src/time/tick-times.ts';

const NOW = Date.parse('2027-03-26T12:00:01Z');
const LONG = 'x'.repeat(60_000);

test('a pattern can have 65,536 characters, and no more', () => {
  const pattern = `${'0,'.repeat(32_763)}30 * * * *`;
  expect([pattern.length, tickTimesOf(pattern, 'UTC', NOW).next(NOW)]).toEqual([65_536, NOW + 1_799_000]);
  expect(() => tickTimesOf(`0${pattern}`, 'UTC', NOW)).toThrow(/^.{1,400} has 65537 characters, but at most 65536/);
});

test('an error of any code repeats only a part of a long input', () => {
  expect(noQuorumError(`expected cluster ${LONG}: check it`, 'unknown').message).toMatch(/^.{1,2000}$/);
});

test.each<[string, () => unknown, string]>([
  ['pattern', () => tickTimesOf(LONG, 'UTC', NOW), 'use five fields'],
  ['field of a pattern', () => tickTimesOf(`${LONG} * * * *`, 'UTC', NOW), 'use five fields'],
  ['interval', () => tickTimesOf(`@every ${LONG}`, 'UTC', NOW), 'needs an interval'],
  ['time zone', () => tickTimesOf('@daily', LONG, NOW), 'not a known time zone'],
  ['duration', () => checkDuration(LONG, '`lease`', 0), '`lease` must be a number'],
  ['option name', () => checkOptions('acquire', { [LONG]: 1 }), 'the options are'],
  ['metadata key', () => checkMetadata({ [LONG]: 1 as never }), 'must be strings'],
])('the error for a long %s has the rule, and only a part of the input', (_, call, rule) => {
  expect(call).toThrow(rule);
  expect(call).toThrow(/^.{1,2000}$/);
});
