import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { LockDriver } from '../src/drivers/driver.ts';
import { createMemoryDriver } from '../src/drivers/memory-driver.ts';
import { runContended } from '../src/load/contended.ts';
import { runCycles } from '../src/load/cycles.ts';
import { GapMonitor } from '../src/load/gap-monitor.ts';
import { Holding } from '../src/load/holding.ts';
import { Histogram } from '../src/measure/histogram.ts';
import { jainFairness } from '../src/measure/statistics.ts';
import { pause } from '../src/processes/children.ts';

const cycles = { type: 'cycles', prefix: 'test', workers: 4, warmUpMs: 10, measureMs: 60 } as const;
/** Creates an in-memory driver whose acquires take 1 ms. With instant acquires, the fake timers would never advance. */
const memory = (): LockDriver => createMemoryDriver(1);

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Advances virtual time until `work` is done. */
async function finished<Result>(work: Promise<Result>): Promise<Result> {
  const state = { isDone: false };
  const result = work.finally(() => (state.isDone = true));
  while (!state.isDone) await vi.advanceTimersByTimeAsync(10);
  return result;
}

/** Creates a fake lock service that stalls for `forMs`, starting `fromMs` after its first request. */
function stallingDriver(fromMs: number, forMs: number): LockDriver {
  let begun: number | undefined;
  return {
    async acquire() {
      begun ??= performance.now();
      const since = performance.now() - begun;
      if (since >= fromMs && since < fromMs + forMs) await pause(fromMs + forMs - since);
      else await pause(1);
      return 1;
    },
    release: async () => undefined,
    close: async () => undefined,
  };
}

describe('closed-loop load', () => {
  test('the load generator signals the start and end of its measurement, and counts completed acquire-release cycles', async () => {
    const phases: string[] = [];
    const result = await finished(runCycles(memory(), cycles, (phase) => phases.push(phase)));
    expect(phases).toEqual(['measuring', 'measured']);
    expect(result.cycles).toBeGreaterThan(0);
    expect(result.seconds).toBeGreaterThan(0.05);
    expect(result.errors).toEqual({});
  });

  test('the load generator records the latency of an acquire that starts during the measurement and ends after it', async () => {
    let answer = (): void => undefined;
    const nextAnswer = (): Promise<void> =>
      new Promise((resolve) => {
        answer = resolve;
      });
    // The fake driver answers pending acquires only twice: when the measurement begins, and when it ends.
    let gate = nextAnswer();
    const driver: LockDriver = {
      acquire: () => gate,
      release: async () => undefined,
      close: async () => undefined,
    };
    const result = await finished(
      runCycles(driver, { ...cycles, warmUpMs: 1, measureMs: 20 }, () => {
        const answerNow = answer;
        gate = nextAnswer();
        answerNow();
      }),
    );
    expect(Histogram.fromData(result.acquire).count).toBe(cycles.workers);
    expect(result.cycles).toBe(cycles.workers);
  });

  test('the load generator counts failed acquires by error code instead of aborting', async () => {
    const refusing: LockDriver = {
      acquire: () => Promise.reject(Object.assign(new Error('no'), { code: 'LOCKD_OVERLOADED' })),
      release: async () => undefined,
      close: async () => undefined,
    };
    const result = await finished(runCycles(refusing, cycles, () => undefined));
    expect(Object.keys(result.errors)).toEqual(['LOCKD_OVERLOADED']);
    expect(result.cycles).toBe(0);
  });
});

describe('open-loop load', () => {
  test('the load generator in fixed-rate mode starts acquires at the configured rate', async () => {
    const result = await finished(
      runCycles(memory(), { ...cycles, measureMs: 200, ratePerSecond: 1000 }, () => undefined),
    );
    expect(Histogram.fromData(result.acquire).count).toBeGreaterThan(180);
    expect(Histogram.fromData(result.acquire).count).toBeLessThan(220);
  });

  test('a server stall raises the latency of many requests under fixed-rate load, but of few when each request waits for the previous one', async () => {
    const workload = { ...cycles, workers: 1, warmUpMs: 0, measureMs: 400 };
    const closed = await finished(runCycles(stallingDriver(100, 200), workload, () => undefined));
    const open = await finished(
      runCycles(stallingDriver(100, 200), { ...workload, ratePerSecond: 200 }, () => undefined),
    );
    const slow = (result: typeof open): number => {
      const histogram = Histogram.fromData(result.acquire);
      let percent = 0;
      while (percent < 100 && histogram.percentile(percent) < 20_000) percent++;
      return 100 - percent;
    };
    expect(slow(open)).toBeGreaterThan(25);
    expect(slow(closed)).toBeLessThan(10);
  });
});

test('the lock contention benchmark reports high fairness for a service with a FIFO queue', async () => {
  const workload = { type: 'contended', prefix: 'test', workers: 8, warmUpMs: 10, measureMs: 100 } as const;
  const result = await finished(runContended(memory(), workload, () => undefined));
  expect(result.cycles).toBeGreaterThan(8);
  expect(result.grantsByWorker?.reduce((sum, count) => sum + count, 0)).toBe(result.cycles);
  expect(jainFairness(result.grantsByWorker ?? [])).toBeGreaterThan(0.9);
  expect(Histogram.fromData(result.handOff as NonNullable<typeof result.handOff>).count).toBeGreaterThan(0);
});

test('the failover benchmark’s monitor reports the longest time without a grant since it was last reset', async () => {
  const watch = new GapMonitor(stallingDriver(100, 400), {
    type: 'watch-gaps',
    prefix: 'test',
    workers: 4,
    timeoutMs: 1000,
  });
  await vi.advanceTimersByTimeAsync(50);
  watch.mark();
  await vi.advanceTimersByTimeAsync(500);
  expect(watch.report().longestGapMs).toBe(400);
  expect(watch.report().grants).toBeGreaterThan(0);
  watch.mark();
  await vi.advanceTimersByTimeAsync(50);
  expect(watch.report().longestGapMs).toBe(1);
  await finished(watch.finish());
});

test('the held-locks benchmark keeps its locks until releaseAll(), which releases each lock exactly once', async () => {
  const holding = new Holding(memory());
  const held = await finished(holding.hold({ type: 'hold', prefix: 'test', count: 100, inFlight: 7 }));
  expect(held.cycles).toBe(100);
  expect((await finished(holding.releaseAll(5))).cycles).toBe(100);
  expect((await finished(holding.releaseAll(5))).cycles).toBe(0);
});
