import type { HeldLock } from '@lockd/client';
import { Violation } from '../../world/violation.ts';

/** Tracks which `once` jobs are done. None may run again, unless the cluster was restored without its record. */
export class JobBook {
  /**
   * For each finished job, the log index when a client learned of its completion. The completion is recorded at that
   * index or earlier.
   */
  readonly #doneAt = new Map<string, number>();
  #running: { readonly client: string; readonly lock: HeldLock } | undefined;

  /**
   * Checks that a starting job has not been completed before, and that no other client holds the lock that all jobs
   * share.
   */
  runs(client: string, job: string, lock: HeldLock): void {
    const doneAt = this.#doneAt.get(job);
    if (doneAt !== undefined)
      throw new Violation('once', `${client} runs ${job} again, which was finished by index ${doneAt}`);
    const other = this.#running;
    if (lock.held && other !== undefined && other.client !== client && other.lock.held)
      throw new Violation('two holders', `${client} is given ${lock.name}, and ${other.client} still sees it as held`);
    this.#running = { client, lock };
  }

  done(job: string, index: number): void {
    if (!this.#doneAt.has(job)) this.#doneAt.set(job, index);
  }

  /** Records that the cluster was restored with the log up to `index`. Jobs that were completed later may run again. */
  restored(index: number): void {
    for (const [job, doneAt] of this.#doneAt) if (doneAt > index) this.#doneAt.delete(job);
  }

  get size(): number {
    return this.#doneAt.size;
  }
}
