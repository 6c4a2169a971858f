import { warnOnce } from '../warnings/warn.ts';
import type { Hold } from './hold.ts';

/** Maximum number of locks tracked at once, which bounds the cost under high throughput. */
const MAX_TRACKED = 1000;

/**
 * Detects held locks whose object was garbage-collected, as after `if (await client.tryLock(name))`. They are not
 * released, because scripts may rely on them until `close()`. A client that then waits for such a lock gets a warning.
 */
export class ForgottenLocks {
  readonly #warn: (message: string) => void;
  #trackedCount = 0;
  readonly #forgotten = new WeakSet<Hold>();
  /** Undefined in old browsers. */
  readonly #collected: FinalizationRegistry<WeakRef<Hold>> | undefined =
    typeof FinalizationRegistry === 'undefined'
      ? undefined
      : new FinalizationRegistry((reference) => {
          this.#trackedCount -= 1;
          const hold = reference.deref();
          if (hold !== undefined) this.#forgotten.add(hold);
        });

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** Starts watching for the garbage collection of `lock`, the application's `HeldLock` object. */
  track(lock: object, hold: Hold): void {
    if (this.#collected === undefined || this.#trackedCount >= MAX_TRACKED) return;
    this.#trackedCount += 1;
    // The hold's callbacks may refer to `lock`, so a strong reference would keep both in memory.
    this.#collected.register(lock, new WeakRef(hold));
  }

  /**
   * Called when a held lock blocks another request of the same client. Warns if the application has dropped the lock's
   * object.
   */
  isInTheWay(hold: Hold): void {
    if (!this.#forgotten.has(hold)) return;
    this.#warn(
      `lock ${JSON.stringify(hold.spec.name)} blocks its own client, which dropped the lock object without releasing it: use \`withLock\`, or keep the object and release it`,
    );
  }
}

export const forgottenLocks: ForgottenLocks = new ForgottenLocks((message) =>
  warnOnce('LOCKD_INVALID', message, 'dropped lock object'),
);
