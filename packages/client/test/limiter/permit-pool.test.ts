import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PermitPool } from '../../src/limiter/permit-pool.ts';
import type { RateLimit } from '../../src/limiter/rate-limit.ts';
import { costOf, FakeSemaphore, namedRates, shares, sum } from './fake-semaphore.ts';

const rates = namedRates(1000, 86_400_000);
const steps = fc.array(
  fc.oneof(
    // Sets can reach the pool in another order than that of their grants.
    fc.record({ share: shares, ageMs: fc.nat(30) }),
    fc.record({ call: fc.nat(), percent: fc.constantFrom(1, 50, 97, 100) }),
  ),
  { maxLength: 30, size: 'max' },
);

type Step = typeof steps extends fc.Arbitrary<(infer One)[]> ? One : never;

class Scene {
  readonly semaphore = new FakeSemaphore();
  readonly calls: { cost: number; readonly endsMs: number }[] = [];
  readonly pool: PermitPool;

  constructor(rate: RateLimit) {
    this.pool = new PermitPool(rate);
    this.semaphore.nowMs = 100;
  }

  play(step: Step): void {
    const { semaphore, calls, pool } = this;
    semaphore.nowMs += 10;
    if ('share' in step) {
      const cost = costOf(pool.rate, step.share);
      pool.add(semaphore.grant(pool.rate, cost, step.ageMs), cost);
      calls.push({ cost, endsMs: semaphore.grants.at(-1)!.endsMs });
    } else if (calls.length > 0) {
      const call = calls[step.call % calls.length]!;
      const refund = Math.floor((call.cost * step.percent) / 100);
      call.cost -= refund;
      pool.subtract(refund);
    }
  }
}

/** Each cost must stay covered for as long as its own set would have lasted. */
function expectCovered({ calls, pool, semaphore }: Scene): void {
  for (const { endsMs } of calls) {
    const costs = sum(calls.filter((call) => call.endsMs >= endsMs).map(({ cost }) => cost));
    expect(pool.rate.worthOf(semaphore.takenAt(endsMs - 1))).toBeGreaterThanOrEqual(costs);
  }
}

test('a pool covers each cost with permits that last as long as those that were acquired for it', async () => {
  await fc.assert(
    fc.property(rates, steps, fc.constantFrom('releaseUsed', 'releaseAll'), (rate, all, release) => {
      const scene = new Scene(rate);
      for (const step of all) {
        scene.play(step);
        expectCovered(scene);
      }
      scene.pool[release]();
      expectCovered(scene);
    }),
  );
});

test('a pool keeps no chunk of its oldest set that the costs do not need, and nothing once they are gone', async () => {
  await fc.assert(
    fc.property(rates, steps, (rate, all) => {
      const scene = new Scene(rate);
      const { semaphore, calls, pool } = scene;
      const totalCost = () => sum(calls.map(({ cost }) => cost));
      for (const step of all) {
        scene.play('share' in step ? { ...step, ageMs: 0 } : step);
        const oldest = semaphore.held.filter(({ atMs }) => atMs === semaphore.held[0]!.atMs);
        for (const { permits } of oldest)
          expect(rate.worthOf(semaphore.takenAt(0) - permits)).toBeLessThan(totalCost());
      }
      pool.subtract(totalCost());
      expect([pool.isEmpty, semaphore.takenAt(0)]).toEqual([true, 0]);
    }),
  );
});
