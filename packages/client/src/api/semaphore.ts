import { invalid, LockdError } from '../errors/errors.ts';
import { LIMITS } from '../protocol/index.ts';
import type { TimerQueue } from '../time/timer-queue.ts';
import type { CallOptions } from './bounded-call.ts';
import type { HeldLock } from './held-lock.ts';
import type { AcquireLockOptions } from './options.ts';
import { lossesFirst } from './public-calls.ts';
import type { TryResult } from './results.ts';

export interface PermitOptions extends Omit<AcquireLockOptions, 'mode' | 'reentrant'> {
  /** How many permits, all at once or none yet; up to the limit, and 1000. @default 1 */
  readonly permits?: number | undefined;
}

/** Throws LOCKD_INVALID if no semaphore can have this limit. */
export function checkLimit(limit: number): void {
  if (!Number.isSafeInteger(limit) || limit < 1 || limit > LIMITS.maxPermits)
    throw invalid(`the limit of a semaphore, like { limit: 3 }, is a whole number from 1 to ${LIMITS.maxPermits}`);
}

/** What a semaphore needs of its client. */
export interface SemaphoreParts {
  readonly timers: TimerQueue;
  acquire(limit: number, options: PermitOptions | undefined): Promise<HeldLock>;
  tryAcquire(limit: number, options: PermitOptions | undefined): Promise<TryResult>;
  run<Value>(lock: HeldLock, body: (permit: HeldLock) => Value | PromiseLike<Value>): Promise<Value>;
  setLimit(limit: number, options: CallOptions | undefined): Promise<void>;
}

/** At most `limit` permits of a name at once. A permit is a lock with a `slot`; fence per slot. */
export class Semaphore {
  readonly name: string;
  readonly #parts: SemaphoreParts;
  #limit: number;

  static {
    lossesFirst(Semaphore, (semaphore) => semaphore.#parts.timers);
  }

  /** @internal */
  constructor(name: string, limit: number, parts: SemaphoreParts) {
    this.name = name;
    this.#limit = limit;
    this.#parts = parts;
  }

  /**
   * The limit that is asked for here. Never more permits are out than the smallest limit among their holders and the
   * newcomer.
   */
  get limit(): number {
    return this.#limit;
  }

  /** Waits for a permit, first come, first served. Rejects as `LockClient.acquire` does. */
  acquire(options?: PermitOptions): Promise<HeldLock> {
    return this.#parts.acquire(this.#limit, options);
  }

  tryAcquire(options?: PermitOptions): Promise<TryResult> {
    return this.#parts.tryAcquire(this.#limit, options);
  }

  /** Runs `body` while holding a permit; settles as `LockClient.withLock` does. */
  async withPermit<Value>(
    body: (permit: HeldLock) => Value | PromiseLike<Value>,
    options?: PermitOptions,
  ): Promise<Value> {
    if (typeof body !== 'function') throw invalid('withPermit(body, options?) needs a function to run');
    return this.#parts.run(await this.#parts.acquire(this.#limit, options), body);
  }

  /**
   * Changes the limit here, and in the cluster for all who hold a permit or wait for one. Later requests bring their own. Permits that
   * are held stay; fewer are granted from now on.
   */
  setLimit(limit: number, options: CallOptions | undefined): Promise<void>;
  setLimit(limit: number): Promise<void>;
  async setLimit(limit: number, options?: CallOptions): Promise<void> {
    checkLimit(limit);
    try {
      await this.#parts.setLimit(limit, options);
    } catch (error) {
      // Nothing stands in the name, so the next request fixes the limit, and may as well say this one.
      if (!(error instanceof LockdError && error.code === 'LOCKD_CONFLICT')) throw error;
    }
    this.#limit = limit;
  }
}
