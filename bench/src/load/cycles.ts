import type { LockDriver, SectionDriver } from '../drivers/driver.ts';
import { Histogram } from '../measure/histogram.ts';
import { pause } from '../processes/children.ts';
import { ErrorCounts } from './errors.ts';
import { MeasuredTime, type PhaseListener } from './measured-time.ts';
import type { CyclesWorkload, WorkloadResult } from './workload.ts';

/**
 * How long a worker pauses after a failure. Without a pause, the benchmark would measure how fast a service refuses.
 */
const PAUSE_AFTER_ERROR_MS = 10;

export function runCycles(
  driver: LockDriver | SectionDriver,
  workload: CyclesWorkload,
  onPhase: PhaseListener,
): Promise<WorkloadResult> {
  if (workload.ratePerSecond === undefined) return runClosedLoop(driver, workload, onPhase);
  if ('run' in driver) throw new Error('an open loop needs a driver that acquires and releases');
  return runOpenLoop(driver, workload, workload.ratePerSecond, onPhase);
}

async function runClosedLoop(
  driver: LockDriver | SectionDriver,
  workload: CyclesWorkload,
  onPhase: PhaseListener,
): Promise<WorkloadResult> {
  const acquire = new Histogram();
  const errors = new ErrorCounts();
  const { namesPerWorker = 8, intervalMs, minCycles = 0 } = workload;
  const time = new MeasuredTime();
  let cycles = 0;
  let failures = 0;

  const work = async (worker: number): Promise<void> => {
    const names = Array.from({ length: namesPerWorker }, (_, index) => `${workload.prefix}/${worker}/${index}`);
    for (let turn = 0; !time.isOver; turn++) {
      const begunInside = time.isMeasuring;
      const begun = performance.now();
      try {
        const name = names[turn % namesPerWorker] as string;
        const handle = await ('run' in driver ? driver.run(worker, name) : driver.acquire(worker, name));
        if (begunInside) acquire.record((performance.now() - begun) * 1000);
        if ('release' in driver) await driver.release(worker, handle);
        if (time.isMeasuring) cycles++;
        if (intervalMs !== undefined) await pause(begun + intervalMs - performance.now());
      } catch (error) {
        if (begunInside) errors.add(error);
        if (begunInside) failures++;
        await pause(PAUSE_AFTER_ERROR_MS);
      }
    }
  };
  const workers = Array.from({ length: workload.workers }, (_, worker) => work(worker));

  const isTooShort = (): boolean => time.isMeasuring && cycles + failures < minCycles;
  const seconds = await time.pass(workload, onPhase, async (durationMs) => {
    await pause(durationMs);
    while (isTooShort()) await pause(TICK_MS);
  });
  // Wait for pending requests, so that their latencies are recorded. Otherwise a stall at the end would be missed.
  await Promise.all(workers);
  return { cycles, seconds, acquire: acquire.toData(), errors: errors.toRecord() };
}

const TICK_MS = 1;
/** The limit on unfinished acquire-release cycles in a fixed-rate run. Cycles beyond the limit count as failed. */
const MAX_UNDER_WAY = 100_000;

async function runOpenLoop(
  driver: LockDriver,
  workload: CyclesWorkload,
  ratePerSecond: number,
  onPhase: PhaseListener,
): Promise<WorkloadResult> {
  const acquire = new Histogram();
  const errors = new ErrorCounts();
  const underWay = new Set<Promise<void>>();
  const time = new MeasuredTime();
  let cycles = 0;
  let scheduled = 0;

  const cycle = async (number: number, intended: number, inside: boolean): Promise<void> => {
    const worker = number % workload.workers;
    try {
      const handle = await driver.acquire(worker, `${workload.prefix}/open/${number}`);
      if (inside) acquire.record((performance.now() - intended) * 1000);
      await driver.release(worker, handle);
      if (time.isMeasuring) cycles++;
    } catch (error) {
      if (inside) errors.add(error);
    }
  };

  /**
   * Starts acquire-release cycles at the fixed rate for `durationMs`, in one batch per millisecond. A cycle that is
   * late still starts, and its latency counts from its scheduled time.
   */
  const schedule = async (durationMs: number): Promise<void> => {
    const begun = performance.now();
    const first = scheduled;
    const ticks = Math.ceil(durationMs / TICK_MS);
    for (let tick = 0; tick < ticks;) {
      const now = performance.now();
      for (; tick < ticks && begun + tick * TICK_MS <= now; tick++) {
        const due = first + Math.floor(((tick + 1) * TICK_MS * ratePerSecond) / 1000);
        while (scheduled < due) {
          if (underWay.size >= MAX_UNDER_WAY) {
            if (time.isMeasuring) errors.add(new Error(`not begun: ${MAX_UNDER_WAY} under way`));
            scheduled++;
            continue;
          }
          const running = cycle(scheduled++, begun + tick * TICK_MS, time.isMeasuring);
          underWay.add(running);
          void running.then(() => underWay.delete(running));
        }
      }
      await pause(TICK_MS);
    }
  };

  const seconds = await time.pass(workload, onPhase, schedule);
  await Promise.all(underWay);
  return { cycles, seconds, acquire: acquire.toData(), errors: errors.toRecord() };
}
