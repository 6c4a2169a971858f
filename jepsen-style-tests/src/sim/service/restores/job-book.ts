import type { HeldLock } from '@lockd/client';
import { Violation } from '../../world/violation.ts';

/** Tracks which `once` jobs are done. None may run again, unless the cluster was restored without its record. */
export class JobBook {
  /** The log index when the client received the job's completion. The record is at this index or before. */
  readonly #doneAt = new Map<string, number>();
  #running: { readonly client: string; readonly lock: HeldLock } | undefined;

  /** All jobs need the same lock. */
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

  /** A new cluster has begun, with everything up to this index. What was finished later may run again. */
  restored(index: number): void {
    for (const [job, doneAt] of this.#doneAt) if (doneAt > index) this.#doneAt.delete(job);
  }

  get size(): number {
    return this.#doneAt.size;
  }
}
