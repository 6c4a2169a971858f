import { expect, test } from 'vitest';
import { count, wholeNumber } from '../src/cli-options.ts';

test('the benchmark’s whole-number option parsers reject empty, fractional and negative values', () => {
  expect([wholeNumber('3'), count('0')]).toEqual([3, 0]);
  for (const text of ['0', '', '1.5', '-1', 'all']) expect(() => wholeNumber(text)).toThrow('above 0');
  for (const text of ['', '1.5', '-1', 'all']) expect(() => count(text)).toThrow('a whole number');
});
