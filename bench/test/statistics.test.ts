import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { jainFairness, median, spreadPercent } from '../src/measure/statistics.ts';

describe('the median', () => {
  test.each([
    [[3], 3],
    [[9, 1, 5], 5],
    [[4, 1, 3, 2], 2.5],
  ])('median() of the numbers %j returns %d', (values, expected) => {
    expect(median(values)).toBe(expected);
  });

  test('median() throws for an empty array', () => {
    expect(() => median([])).toThrow(RangeError);
  });

  test('median does not mutate its argument', () => {
    const values = [3, 1, 2];
    median(values);
    expect(values).toEqual([3, 1, 2]);
  });
});

test('spreadPercent() returns the range of the values as a percentage of their median', () => {
  expect(spreadPercent([90, 100, 120])).toBe(30);
});

describe("Jain's index", () => {
  test('Jain’s fairness index is 1 for equal shares, and 1/n if one party gets everything', () => {
    expect(jainFairness([5, 5, 5, 5])).toBe(1);
    expect(jainFairness([20, 0, 0, 0])).toBe(0.25);
    expect(jainFairness([0, 0])).toBe(1);
  });

  test('Jain’s fairness index is between 1/n and 1, and does not depend on the scale', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(10_000), { minLength: 1 }), (shares) => {
        const index = jainFairness(shares);
        expect(index).toBeGreaterThan(1 / shares.length - 1e-9);
        expect(index).toBeLessThan(1 + 1e-9);
        expect(jainFairness(shares.map((share) => share * 7))).toBeCloseTo(index, 9);
      }),
    );
  });
});
