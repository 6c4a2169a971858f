/** Finds the jobs that began inside a database transaction, whose rollback would not undo their records. */
import { nodeModule } from '../../time/node-module.ts';
import { HeldLock } from '../held-lock.ts';
import { type AsyncHooks, type AsyncStorage, trackedLocks } from '../holding.ts';
import { startedJobs } from '../section.ts';

/** The transactions in whose functions the current call runs. */
let storage: AsyncStorage<readonly TransactionScope[]> | undefined;
const running = new Set<TransactionScope>();

/** Create one when a transaction begins. */
export class TransactionScope {
  readonly #earlierJobs = startedJobs();
  /** The transaction's function can pass its connection out to the rest of this lock's function. */
  readonly #around = trackedLocks()?.[0];

  /** Runs the transaction's function. */
  async run<Value>(work: () => Value | PromiseLike<Value>): Promise<Value> {
    const hooks = nodeModule<AsyncHooks>('node:async_hooks');
    // Without a client that tracks its locks, no job could be found.
    if (hooks === undefined || trackedLocks() === undefined) return await work();
    storage ??= new hooks.AsyncLocalStorage();
    const outer = storage.getStore()?.filter((scope) => running.has(scope)) ?? [];
    running.add(this);
    try {
      // A query builder does its work in `then`, which must run in this context too.
      return await storage.run([...outer, this], async () => await work());
    } finally {
      running.delete(this);
    }
  }

  /**
   * Returns the lock of the job that makes the current call, if that job began after the transaction, and in its function
   * or under the same lock. A shared queue or a driver's callback can give a call the async context of any other job.
   */
  innerJob(): HeldLock | undefined {
    if (startedJobs() === this.#earlierJobs) return undefined;
    const locks = trackedLocks() ?? [];
    const isInside = storage?.getStore()?.includes(this) === true || locks.some((lock) => lock === this.#around);
    return isInside
      ? locks.find((lock) => HeldLock.sectionOf(lock).jobNumber > this.#earlierJobs && lock.held)
      : undefined;
  }
}
