import { warn } from '../protocol/index.ts';
import type { WarningClock } from '../protocol/warn.ts';
import type { HeldLock } from './held-lock.ts';

const MAX_JOBS_SHOWN = 10;

/** One run of a job. The `key` of a tick is its time. */
export interface JobRun {
  readonly call: 'once' | 'cronJob' | 'schedule';
  readonly key: string;
}

/**
 * The jobs of one client whose function has ended, until the cluster confirms their record. `close()` reports the rest.
 */
export class JobResults {
  readonly #clock: WarningClock;
  readonly #unrecorded = new Map<HeldLock, JobRun>();
  #stage: 'open' | 'closing' | 'closed' = 'open';
  #isForced = false;

  constructor(clock: WarningClock) {
    this.#clock = clock;
  }

  add(lock: HeldLock, run: JobRun): void {
    if (this.#isForced) return;
    this.#unrecorded.set(lock, run);
    if (this.#stage === 'closed') this.report();
  }

  has(lock: HeldLock): boolean {
    return this.#unrecorded.has(lock);
  }

  recorded(lock: HeldLock): void {
    this.#unrecorded.delete(lock);
  }

  /** Called at the end of a critical section. While the client is open, a missing record is an ordinary lost lock. */
  released(lock: HeldLock): void {
    if (this.#unrecorded.size > 0 && this.#stage === 'open') this.#unrecorded.delete(lock);
  }

  beginClose(): void {
    this.#stage = 'closing';
  }

  /** Ignores the jobs that are still running, because the application has given them up with `force`. */
  force(): void {
    this.#isForced = true;
  }

  /** Called when the client has stopped. Returns whether it has emitted a warning. */
  report(): boolean {
    const { size } = this.#unrecorded;
    this.#stage = 'closed';
    if (size === 0) return false;
    const jobs = [...this.#unrecorded]
      .slice(0, MAX_JOBS_SHOWN)
      .map(([{ name }, { call, key }]) => `\`${call}\` ${JSON.stringify(name)} (${key})`);
    const others = size > jobs.length ? ` and ${size - jobs.length} others` : '';
    warn(
      'LOCKD_RESULT_UNRECORDED',
      `close() ended before the cluster confirmed the result of ${jobs.join(', ')}${others}. The function has run, but the job may run again. Make it safe to repeat, give close() a \`drain\` that covers it, and stop instances one at a time, so that the cluster keeps its quorum`,
      { clock: this.#clock },
    );
    this.#unrecorded.clear();
    return true;
  }
}
