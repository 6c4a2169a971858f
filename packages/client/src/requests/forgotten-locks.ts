import { warnOnce } from '../errors/warnings.ts';
import type { Hold } from './hold.ts';

/** More are not watched at once. So it costs nothing where locks come and go quickly. */
const MAX_TRACKED = 1000;

/**
 * Knows which locks are held although the program has no object left to release them with, as after
 * `if (await client.tryAcquire(name))`. They are never released here, because work may rely on them: scripts leave that to `close()`. But a
 * client that asks for such a lock again waits for itself, and is warned.
 */
export class ForgottenLocks {
  readonly #warn: (message: string) => void;
  #trackedCount = 0;
  readonly #forgotten = new WeakSet<Hold>();
  /** Undefined in old browsers. */
  readonly #collected: FinalizationRegistry<Hold> | undefined =
    typeof FinalizationRegistry === 'undefined'
      ? undefined
      : new FinalizationRegistry((hold) => {
          this.#trackedCount -= 1;
          this.#forgotten.add(hold);
        });

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** `lock` is the program's object for this hold. */
  track(lock: object, hold: Hold): void {
    if (this.#collected === undefined || this.#trackedCount >= MAX_TRACKED) return;
    this.#trackedCount += 1;
    this.#collected.register(lock, hold);
  }

  /** Called if the hold is in the way of a request of its own client. */
  isInTheWay(hold: Hold): void {
    if (!this.#forgotten.has(hold)) return;
    this.#warn(
      `lock ${JSON.stringify(hold.spec.name)} is in the way of its own client, which has not kept the object to release it with: use \`withLock\`, or keep what \`acquire\` and tries return`,
    );
  }
}

export const forgottenLocks: ForgottenLocks = new ForgottenLocks(warnOnce);
