import type { Hold } from '../locks/hold.ts';

/** A running callback of `once`, `cronJob`, `schedule` or `each`. */
export interface Job {
  readonly call: 'once' | 'cronJob' | 'schedule' | 'each';
  /** The job's sequence number within its client, starting at 1. */
  readonly number: number;
  /**
   * The locks that the job depends on: its own, nested ones, and those whose signal it has read. Locks that have ended
   * are pruned.
   */
  readonly holds: Set<Hold>;
  pruneSize: number;
  hasEndedWatch: boolean;
}

let jobCount = 0;

/** The number of jobs that all clients have started. */
export function startedJobs(): number {
  return jobCount;
}

/** The state of the function that the SDK runs under a lock, as in `withLock`. */
export class Section {
  /** Whether the body is running. It includes the SDK's steps before and after the application's function. */
  isOpen = false;
  /** The state of the application's own function. */
  work: 'none' | 'running' | 'ended' = 'none';
  /** Whether a scheduled function is still running, although the SDK stopped waiting for it after its `maxHold`. */
  isAbandoned = false;
  /** For a job that has started, its place among the starts of all clients' jobs. Otherwise 0. */
  jobNumber = 0;
  /** Set while the function of a job runs. */
  job: Job | undefined;

  beginJob(): void {
    this.jobNumber = ++jobCount;
  }
}
