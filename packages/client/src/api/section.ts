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

  beginJob(): void {
    this.jobNumber = ++jobCount;
  }
}
