import type { LockDriver, SectionDriver } from '../drivers/driver.ts';
import { pause } from '../processes/children.ts';
import { ErrorCounts } from './errors.ts';
import type { GapReport, Workload } from './workload.ts';

/**
 * Acquires and releases locks continuously while faults are injected, and measures the longest time without a grant.
 */
export class GapMonitor {
  readonly #driver: LockDriver | SectionDriver;
  readonly #workload: Extract<Workload, { type: 'watch-gaps' }>;
  readonly #workers: Promise<void>[];
  #over = false;
  #grants = 0;
  #longestGapMs = 0;
  #lastGrantAt: number = performance.now();
  #errors = new ErrorCounts();

  constructor(driver: LockDriver | SectionDriver, workload: Extract<Workload, { type: 'watch-gaps' }>) {
    this.#driver = driver;
    this.#workload = workload;
    this.#workers = Array.from({ length: workload.workers }, (_, worker) => this.#work(worker));
  }

  /** Resets the statistics. An ongoing gap between grants still counts from the last grant before the reset. */
  mark(): void {
    this.#longestGapMs = 0;
    this.#grants = 0;
    this.#errors = new ErrorCounts();
  }

  report(): GapReport {
    const msSinceLastGrant = performance.now() - this.#lastGrantAt;
    return {
      longestGapMs: Math.max(this.#longestGapMs, msSinceLastGrant),
      msSinceLastGrant,
      grants: this.#grants,
      errors: this.#errors.toRecord(),
    };
  }

  async finish(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#workers);
  }

  async #work(worker: number): Promise<void> {
    for (let turn = 0; !this.#over; turn++) {
      const outcome = await this.#cycle(worker, `${this.#workload.prefix}/${worker}/${turn}`);
      if (outcome !== 'granted') await pause(10);
    }
  }

  /** Acquires and releases one lock, and gives up after `timeoutMs`. A later grant is released in the background. */
  #cycle(worker: number, name: string): Promise<'granted' | 'failed'> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve('failed'), this.#workload.timeoutMs);
      const end = (outcome: 'granted' | 'failed'): void => {
        clearTimeout(timer);
        resolve(outcome);
      };
      const run = async (): Promise<void> => {
        try {
          await this.#take(worker, name);
          end('granted');
        } catch (error) {
          this.#errors.add(error);
          end('failed');
        }
      };
      void run();
    });
  }

  async #take(worker: number, name: string): Promise<void> {
    if ('run' in this.#driver) return this.#driver.run(worker, name, async () => this.#granted());
    const handle = await this.#driver.acquire(worker, name);
    this.#granted();
    await this.#driver.release(worker, handle);
  }

  #granted(): void {
    const now = performance.now();
    this.#longestGapMs = Math.max(this.#longestGapMs, now - this.#lastGrantAt);
    this.#lastGrantAt = now;
    this.#grants++;
  }
}
