import { isOfClose, type LockLost, lossAmongCauses } from '../../errors/errors.ts';
import { errorText, shortList } from '../../errors/warnings.ts';
import { ChurnMap } from '../../session/churn-map.ts';
import type { WarningClock } from '../../warnings/warn.ts';
import { warn } from '../../warnings/warn.ts';
import type { WarningCode } from '../../warnings/warning-codes.ts';
import type { HeldLock } from '../held-lock.ts';
import type { Job } from '../section.ts';

export const CRON_JOB_CURE =
  'A `cronJob` runs again only if another instance is still waiting in the same call, so use `schedule` for a job that outlasts `drain`';
const DRAIN_CURE = 'Give close() a `drain` that covers it';

/** One run of a job. The `key` of a tick is its time. */
export interface JobRun {
  readonly call: Job['call'];
  readonly key: string;
}

interface RunningJob {
  readonly lock: HeldLock;
  readonly run: JobRun;
  /** Whether it cannot be recorded any more. */
  readonly isInterrupted: () => boolean;
}

/**
 * Reports the jobs of one client that are not recorded as done. `close()` names every job that it refuses or interrupts,
 * or that fails meanwhile. Ticks are the exception, because another instance repeats them.
 */
export class JobResults {
  readonly #clock: WarningClock;
  /** The jobs whose function has ended, until the cluster confirms their record. `close()` reports the rest. */
  readonly #unrecorded = new ChurnMap<HeldLock, JobRun>();
  /** The running jobs that no warning has named. */
  readonly #running = new ChurnMap<HeldLock, RunningJob>();
  #stage: 'open' | 'closing' | 'closed' = 'open';
  #isForced = false;
  #hasWarned = false;

  constructor(clock: WarningClock) {
    this.#clock = clock;
  }

  add(lock: HeldLock, run: JobRun): void {
    if (this.#isForced) return;
    this.#unrecorded.set(lock, run);
    if (this.#stage === 'closed') this.report();
  }

  /** Whether a warning has been emitted, which Node.js may not have printed yet. */
  get hasWarned(): boolean {
    return this.#hasWarned;
  }

  /** A job that the application has given up with `force` needs no warning. */
  get #isClosing(): boolean {
    return this.#stage !== 'open' && !this.#isForced;
  }

  /** Called when a job has rejected before its start. `each` leaves its item to the next run. */
  refused(name: string, run: JobRun, error: unknown): void {
    if (!this.#isClosing || run.call === 'each' || run.call === 'schedule' || !isOfClose(error)) return;
    const label = labelOf({ name }, run);
    const message = `close() did not start ${label}, so it runs only if another call starts it, as when a webhook is delivered again. If it is an item of a scheduled job, run it with \`tick.each\``;
    this.#warn('LOCKD_JOBS_REFUSED', message, undefined, label);
  }

  started(lock: HeldLock, run: JobRun, isInterrupted: () => boolean): void {
    if (run.call !== 'schedule') this.#running.set(lock, { lock, run, isInterrupted });
  }

  /** Called after signals have aborted. Warns before the jobs end, because a kill would leave no trace. */
  aborted(): void {
    if (this.#isClosing) this.#nameInterrupted([...this.#running.values()].filter((job) => job.isInterrupted()));
  }

  /** Reports a nested job that has returned after an abort. Its rejection looks like that of the enclosing work. */
  returnedAfterAbort(lock: HeldLock, cause: LockLost): void {
    const job = this.#running.get(lock);
    if (job === undefined || (this.#isClosing && isOfClose(cause))) return;
    this.#running.delete(lock);
    const label = labelOf(lock, job.run);
    const message = `${label} has returned after the work around it was interrupted, because ${cause.message}. It may be incomplete, so it is not recorded, and may run again. Make it safe to repeat`;
    this.#warn('LOCKD_RESULT_UNRECORDED', message, cause.reason, label);
  }

  /** Called when a job rejects after its start. `error` is its interruption, or else what it has thrown. */
  failed(lock: HeldLock, error: unknown): void {
    const job = this.#running.get(lock);
    if (job === undefined || !this.#isClosing || this.has(lock)) return;
    if (isOfClose(error) && (job.isInterrupted() || lossAmongCauses(error) !== undefined)) this.#nameInterrupted([job]);
    else this.threw(lock, job.run, error, cureOf(error));
  }

  threw(lock: HeldLock, run: JobRun, error: unknown, cure: string): void {
    const label = labelOf(lock, run);
    const message = `${label} has failed during close(), so it may run again: ${errorText(error)}. ${cure}`;
    this.#warn('LOCKD_RESULT_UNRECORDED', message, 'failed jobs', label);
  }

  ended(lock: HeldLock): void {
    this.#running.delete(lock);
  }

  #nameInterrupted(jobs: readonly RunningJob[]): void {
    if (jobs.length === 0) return;
    for (const { lock } of jobs) this.#running.delete(lock);
    const labels = shortList(jobs.map(({ lock, run }) => labelOf(lock, run)));
    const cure = jobs.some(({ run }) => run.call === 'cronJob') ? CRON_JOB_CURE : DRAIN_CURE;
    const message = `close() has interrupted this work, so it is not recorded, and may run again: ${labels}. ${cure}`;
    this.#warn('LOCKD_RESULT_UNRECORDED', message, 'interrupted jobs', labels);
  }

  has(lock: HeldLock): boolean {
    return this.#unrecorded.get(lock) !== undefined;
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

  /** Called when the client has stopped. */
  report(): void {
    this.#stage = 'closed';
    if (this.#unrecorded.size === 0) return;
    const jobs = shortList([...this.#unrecorded.entries()].map(([lock, run]) => labelOf(lock, run)));
    this.#warn(
      'LOCKD_RESULT_UNRECORDED',
      `close() ended before the cluster confirmed the result of ${jobs}. The function has run, but the job may run again. Make it safe to repeat, give close() a \`drain\` that covers it, and stop instances one at a time, so that the cluster keeps its quorum`,
    );
    this.#unrecorded.clear();
  }

  #warn(code: WarningCode, message: string, subject?: string, label?: string): void {
    this.#hasWarned = true;
    warn(code, message, { clock: this.#clock, subject, label });
  }
}

function labelOf({ name }: Pick<HeldLock, 'name'>, { call, key }: JobRun): string {
  return `\`${call}\` ${JSON.stringify(name)} (${key})`;
}

function cureOf(error: unknown): string {
  if (lossAmongCauses(error) !== undefined) return 'Make it safe to repeat';
  return isOfClose(error)
    ? 'If it was still waiting, as for a limiter, lower `concurrency` or raise `drain`. Otherwise use one client, and promises instead of callbacks, because close() accepts calls only from the same client and async context'
    : 'If you have closed its database or queue, close that after lockd';
}
