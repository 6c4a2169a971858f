import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RateLimit } from '../../src/limiter/rate-limit.ts';
import { LIMITS, periodOfMinHold } from '../../src/protocol/index.ts';
import { costOf, FakeSemaphore, namedRates, shares, sum } from './fake-semaphore.ts';

const rates = namedRates(1000, 60_000, 86_400_000);

test('the chunks of a cost are the fewest permits that cover it, in a few acquires of an allowed size', async () => {
  await fc.assert(
    fc.property(rates, shares, (rate, share) => {
      const cost = costOf(rate, share);
      const sizes = rate.chunkSizesFor(cost);
      const [needed, count] = [BigInt(cost) * BigInt(rate.permits), BigInt(rate.count)];
      expect(sum(sizes)).toBe(Number((needed + count - 1n) / count));
      expect(sizes.filter((size) => size < 1 || size > LIMITS.maxPermitsPerAcquire)).toEqual([]);
      expect(sizes.length).toBeLessThanOrEqual(20);
    }),
  );
});

test('trimming refunds any number of permits exactly for a long period, and otherwise to within a thousandth of the rate', async () => {
  await fc.assert(
    fc.property(rates, shares, fc.nat(10_000), (rate, share, choice) => {
      const semaphore = new FakeSemaphore();
      const set = semaphore.grant(rate, costOf(rate, share));
      const before = set.permits;
      const refund = choice % (before + 1);
      const freed = set.trim((permits) => permits <= refund);
      expect(freed).toBeLessThanOrEqual(refund);
      expect(refund - freed).toBeLessThan(rate.isTimedByLeader ? 1 : rate.permits / 1000);
      expect([set.permits, semaphore.takenAt(0)]).toEqual([before - freed, before - freed]);
    }),
  );
});

test.each([1, 100, 250, 1000, 1500, 10_000, 30_000, 45_000, 60_000, 100_000, 3_600_000, 86_400_000])(
  'the minHold of a rate shows its period of %i ms',
  (perMs) => {
    const { minHoldMs } = new RateLimit({ key: undefined, wireName: 'a', count: 1, perMs, defaultCost: 1 });
    expect(periodOfMinHold(minHoldMs)).toBe(perMs);
  },
);
