import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Histogram } from '../src/measure/histogram.ts';

/** Computes the exact percentile from all values, as the reference for the histogram's approximation. */
function exactPercentile(values: readonly number[], percent: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(1, Math.ceil((percent / 100) * sorted.length)) - 1] as number;
}

function histogramOf(values: readonly number[]): Histogram {
  const histogram = new Histogram();
  for (const value of values) histogram.record(value);
  return histogram;
}

const values = fc.array(fc.oneof(fc.nat(300), fc.nat(1_000_000), fc.integer({ min: 0, max: 2 ** 39 })), {
  minLength: 1,
  maxLength: 200,
});

describe('the latency histogram', () => {
  test('the latency histogram reports exact percentiles for values below 256', () => {
    const histogram = histogramOf(Array.from({ length: 256 }, (_, value) => value));
    expect([histogram.percentile(50), histogram.percentile(99), histogram.max]).toEqual([127, 253, 255]);
  });

  test('the latency histogram reports any percentile with a relative error of at most 1/128', async () => {
    await fc.assert(
      fc.property(values, fc.double({ min: 0, max: 100, noNaN: true }), (recorded, percent) => {
        const exact = exactPercentile(recorded, percent);
        const shown = histogramOf(recorded).percentile(percent);
        expect(shown).toBeGreaterThanOrEqual(exact);
        expect(shown).toBeLessThanOrEqual(exact * (1 + 1 / 128) + 1);
      }),
    );
  });

  test('the histogram keeps the exact count, mean and maximum', async () => {
    await fc.assert(
      fc.property(values, (recorded) => {
        const { count, mean, max } = histogramOf(recorded).summary();
        expect(count).toBe(recorded.length);
        expect(max).toBe(Math.max(...recorded));
        expect(mean).toBeCloseTo(recorded.reduce((sum, value) => sum + value, 0) / recorded.length, 3);
      }),
    );
  });

  test('serializing and merging two histograms equals recording all their values in one', async () => {
    await fc.assert(
      fc.property(values, values, (first, second) => {
        const merged = Histogram.fromData(JSON.parse(JSON.stringify(histogramOf(first).toData())));
        merged.add(histogramOf(second).toData());
        expect(merged.toData()).toEqual(histogramOf([...first, ...second]).toData());
      }),
    );
  });

  test('an empty histogram reports 0 for every statistic', () => {
    expect(new Histogram().summary()).toEqual({ count: 0, mean: 0, p50: 0, p99: 0, p999: 0, max: 0 });
  });

  test('the histogram clamps negative, NaN and too large values to its range', () => {
    const histogram = histogramOf([-5, Number.NaN, 2 ** 50]);
    expect([histogram.min, histogram.max, histogram.count]).toEqual([0, 2 ** 40 - 1, 3]);
  });
});
