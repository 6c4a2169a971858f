import type { ClientParts } from '../api/acquiring.ts';
import type { HeldLock, LockBody } from '../api/held-lock.ts';
import { type CallOptions, checkCallOptions } from '../api/options/call-options.ts';
import { checkIsObject, functionAndOptions, shown } from '../api/options/checks.ts';
import type { AcquireLockOptions } from '../api/options/lock-options.ts';
import { publicCalls } from '../api/public-calls.ts';
import { LOCK, TRY } from '../api/results.ts';
import { checkNoFunction, refusalOfFunction } from '../api/sections/unawaited-work.ts';
import { rejection } from '../errors/deferred.ts';
import { invalid } from '../errors/errors.ts';
import type { Answers } from '../locks/answers.ts';
import { SemaphoreLimit } from '../locks/semaphore-limit.ts';
import { LIMITS } from '../protocol/index.ts';

/** Options of a request for permits. It rejects `steal` with LOCKD_INVALID: use `revokePermit` instead. */
export interface PermitOptions extends Omit<AcquireLockOptions, 'mode' | 'reentrant'> {
  /**
   * How many permits to acquire atomically. At most the semaphore's limit, and at most 1,000.
   *
   * @defaultValue 1
   */
  readonly permits?: number | undefined;
}

/** Throws LOCKD_INVALID if no semaphore can have this limit. */
export function checkLimit(limit: number): void {
  if (!Number.isSafeInteger(limit) || limit < 1 || limit > LIMITS.maxPermits)
    throw invalid(`the limit of a semaphore, such as { limit: 3 }, must be an integer from 1 to ${LIMITS.maxPermits}`);
}

/**
 * Grants at most `limit` permits at a time. A permit is a `HeldLock` that also has a `slot`: a number from 1 to the
 * limit. Fencing tokens are ordered per slot.
 */
export class Semaphore {
  readonly name: string;
  readonly #parts: ClientParts;
  readonly #wireName: string;
  readonly #limit: SemaphoreLimit;

  static {
    publicCalls(Semaphore, { timersOf: (semaphore) => semaphore.#parts.core.timers, nameOf: ({ name }) => name });
  }

  /** @internal */
  constructor(name: string, limit: number, parts: ClientParts) {
    checkLimit(limit);
    this.#wireName = parts.names.wire(name);
    this.name = name;
    this.#limit = new SemaphoreLimit(limit);
    this.#parts = parts;
  }

  /**
   * The limit that this object requests. The cluster applies the smallest limit among the holders and the new request.
   */
  get limit(): number {
    return this.#limit.value;
  }

  /**
   * Waits for a permit, in FIFO order. Rejects like `LockClient.acquire`.
   *
   * @example
   * ```ts
   * await using permit = await locks.semaphore('gpus', { limit: 4 }).acquire();
   * await train(permit.slot);
   * ```
   */
  acquire(options?: PermitOptions): Promise<HeldLock>;
  acquire(options?: PermitOptions, surplus?: unknown): Promise<HeldLock> {
    return (
      refusalOfFunction('semaphore.acquire', options, surplus) ?? this.#request('semaphore.acquire', LOCK, options)
    );
  }

  /**
   * Tries to acquire a permit: once by default, or for as long as the `wait` option allows. Resolves with undefined
   * if none is free, like `LockClient.tryLock`.
   *
   * @example
   * ```ts
   * await using permit = await locks.semaphore('exports', { limit: 3 }).tryPermit();
   * if (permit !== undefined) await runExport();
   * ```
   */
  tryPermit(options?: PermitOptions): Promise<HeldLock | undefined>;
  async tryPermit(options?: PermitOptions, surplus?: unknown): Promise<HeldLock | undefined> {
    checkNoFunction('tryPermit', options, surplus);
    return (await this.#request('tryPermit', TRY, options)) ?? undefined;
  }

  /**
   * Runs `body` while holding a permit. Settles like `LockClient.withLock`.
   *
   * @example
   * ```ts
   * await locks.semaphore('exports', { limit: 3 }).withPermit({ wait: '1m' }, () => runExport());
   * ```
   */
  withPermit<Value>(options: PermitOptions | undefined, body: LockBody<Value>): Promise<Value>;
  /** Runs `body` while holding a permit. The options may also come first. */
  withPermit<Value>(body: LockBody<Value>, options?: PermitOptions): Promise<Value>;
  async withPermit<Value>(
    first: LockBody<Value> | PermitOptions | undefined,
    second?: LockBody<Value> | PermitOptions,
  ): Promise<Value> {
    const [body, options] = functionAndOptions<LockBody<Value>, PermitOptions>(
      'withPermit(options?, body)',
      first,
      second,
    );
    return await this.#parts.sections.run('withPermit', this.#request('withPermit', LOCK, options), body);
  }

  /**
   * Changes the semaphore's limit for this object, and for all current holders and waiters in the cluster. Other
   * `Semaphore` objects keep their own limit, and send it with their later requests. Lowering the limit does not
   * revoke held permits.
   *
   * Once it has resolved, the new limit applies to every pending request of this object. A request for more permits than
   * that rejects with LOCKD_LIMIT. If the call fails but may have taken effect, this object keeps the lower limit.
   */
  setLimit(limit: number, options: CallOptions | undefined): Promise<void>;
  setLimit(limit: number): Promise<void>;
  async setLimit(limit: number, options?: CallOptions): Promise<void> {
    checkLimit(limit);
    const { core } = this.#parts;
    await this.#limit.change(core, this.#wireName, limit, checkCallOptions(options));
  }

  #request<Answer>(name: string, answers: Answers<Answer>, options: PermitOptions | undefined): Promise<Answer> {
    const { permits: count = 1, ...others } = options ?? {};
    const limit = this.#limit;
    const most = Math.min(limit.value, LIMITS.maxPermitsPerAcquire);
    try {
      checkIsObject(options, "{ permits: 3, wait: '5s' }");
      if (!Number.isSafeInteger(count) || count < 1 || count > most)
        throw invalid(`\`permits\` must be an integer from 1 to ${most}, not ${shown(count)}`);
    } catch (error) {
      return rejection(error);
    }
    const extra = count === 1 ? { permits: limit.value } : { permits: limit.value, count };
    const call = { name, added: ['permits'], removed: ['mode', 'reentrant'] };
    return this.#parts.acquiring.acquire(call, answers, this.name, others, extra, { limit }) as Promise<Answer>;
  }
}
