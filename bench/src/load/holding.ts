import type { LockDriver } from '../drivers/driver.ts';
import { Histogram } from '../measure/histogram.ts';
import { ErrorCounts } from './errors.ts';
import type { Workload, WorkloadResult } from './workload.ts';

/** Takes locks and keeps them, to measure how long that takes and how much memory the locks need. */
export class Holding {
  readonly #driver: LockDriver;
  readonly #handles: unknown[] = [];

  constructor(driver: LockDriver) {
    this.#driver = driver;
  }

  async hold(workload: Extract<Workload, { type: 'hold' }>): Promise<WorkloadResult> {
    const acquire = new Histogram();
    const errors = new ErrorCounts();
    const begun = performance.now();
    let next = 0;
    let held = 0;
    const work = async (worker: number): Promise<void> => {
      while (next < workload.count) {
        const number = next++;
        const asked = performance.now();
        try {
          this.#handles.push(await this.#driver.acquire(worker, `${workload.prefix}/held/${number}`));
          acquire.record((performance.now() - asked) * 1000);
          held++;
        } catch (error) {
          errors.add(error);
        }
      }
    };
    await Promise.all(Array.from({ length: workload.inFlight }, (_, worker) => work(worker)));
    return this.#result(held, begun, acquire, errors);
  }

  async releaseAll(inFlight: number): Promise<WorkloadResult> {
    const errors = new ErrorCounts();
    const begun = performance.now();
    let released = 0;
    const work = async (worker: number): Promise<void> => {
      for (let handle = this.#handles.pop(); handle !== undefined; handle = this.#handles.pop()) {
        try {
          await this.#driver.release(worker, handle);
          released++;
        } catch (error) {
          errors.add(error);
        }
      }
    };
    await Promise.all(Array.from({ length: inFlight }, (_, worker) => work(worker)));
    return this.#result(released, begun, new Histogram(), errors);
  }

  #result(count: number, begun: number, acquire: Histogram, errors: ErrorCounts): WorkloadResult {
    return {
      cycles: count,
      seconds: (performance.now() - begun) / 1000,
      acquire: acquire.toData(),
      errors: errors.toRecord(),
    };
  }
}
