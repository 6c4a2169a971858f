import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CountedCost } from '../../src/limiter/counted-cost.ts';
import { PoolRegistry } from '../../src/limiter/pool-registry.ts';
import type { RateLimit } from '../../src/limiter/rate-limit.ts';
import { costOf, FakeSemaphore, namedRates, shares, sum } from './fake-semaphore.ts';

const LONG_MS = 400_000;
const steps = fc.array(
  fc.oneof(
    fc.record({ batch: fc.array(shares, { minLength: 1, maxLength: 3 }), agePercent: fc.constantFrom(0, 50, 100) }),
    fc.record({ end: fc.nat(), usedPercent: fc.constantFrom(0, 3, 50, 100) }),
    fc.record({ periodPercent: fc.constantFrom(0.1, 5, 20, 60, 99) }),
  ),
  { maxLength: 40, size: 'max' },
);

type Step = typeof steps extends fc.Arbitrary<(infer One)[]> ? One : never;

interface Call {
  readonly counted: CountedCost;
  readonly startMs: number;
  cost: number;
}

/** Plays the steps, and then ends the remaining calls. Calls `check` after each step, and after each alarm. */
function play(rate: RateLimit, all: readonly Step[], check: (semaphore: FakeSemaphore, calls: Call[]) => void) {
  const semaphore = new FakeSemaphore();
  const context = { parts: semaphore, pools: new PoolRegistry(semaphore.timers as never), fastestCommitMs: 5 };
  const calls: Call[] = [];
  const running: Call[] = [];
  const advance = (ms: number) => semaphore.advance(ms, () => check(semaphore, calls));
  const end = (at: number, usedPercent: number): void => {
    for (const call of running.splice(at, 1)) {
      call.cost = Math.floor((call.cost * usedPercent) / 100);
      call.counted.end(semaphore.nowMs, call.cost);
    }
  };
  advance(rate.freshMs);
  for (const step of all) {
    if ('end' in step) end(step.end % running.length, step.usedPercent);
    else if ('periodPercent' in step) advance((rate.perMs * step.periodPercent) / 100);
    else {
      const costs = step.batch.map((share) => Math.ceil(costOf(rate, share) / 4));
      if (sum(costs) > rate.count) continue;
      const set = semaphore.grant(rate, sum(costs), (rate.freshMs * step.agePercent) / 100);
      for (const [at, counted] of CountedCost.addAll(context as never, set, costs).entries()) {
        counted.begin(semaphore.nowMs);
        calls.push({ counted, startMs: semaphore.nowMs, cost: costs[at]! });
        running.push(calls.at(-1)!);
      }
    }
    check(semaphore, calls);
  }
  while (running.length > 0) end(0, 100);
  return { semaphore, advance };
}

test('taken permits cover the costs of the last period at any time, even if the client then crashes', async () => {
  await fc.assert(
    fc.property(namedRates(1000, 60_000, LONG_MS), steps, (rate, all) => {
      const { advance } = play(rate, all, (semaphore, calls) => {
        // Without further steps of the client, each of these times ends a window.
        for (const atMs of calls.map(({ startMs }) => startMs + rate.perMs - 0.001)) {
          if (atMs < semaphore.nowMs) continue;
          const costs = sum(calls.filter(({ startMs }) => startMs > atMs - rate.perMs).map(({ cost }) => cost));
          expect(rate.worthOf(semaphore.takenAt(atMs))).toBeGreaterThanOrEqual(costs);
        }
      });
      advance(rate.minHoldMs);
    }),
  );
});

test('once the calls of a long period have ended, the session holds at most one set, and only until its `minHold` ends', async () => {
  await fc.assert(
    fc.property(namedRates(LONG_MS), steps, (rate, all) => {
      const { semaphore, advance } = play(rate, all, () => {});
      const ends = new Set(semaphore.held.map(({ endsMs }) => endsMs));
      expect(ends.size).toBeLessThanOrEqual(1);
      advance(Math.max(semaphore.nowMs, ...ends) - semaphore.nowMs);
      expect(semaphore.held).toEqual([]);
    }),
  );
});

test('the permits of a short period are all free a period and its margin after the last start', async () => {
  await fc.assert(
    fc.property(namedRates(1000, 60_000), steps, (rate, all) => {
      const { semaphore, advance } = play(rate, all, () => {});
      advance(rate.perMs + rate.marginMs);
      expect(semaphore.takenAt(semaphore.nowMs)).toBe(0);
    }),
  );
});
