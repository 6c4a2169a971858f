/** The permit of the semaphore with a limiter's name. Each call runs under one, which enforces the `concurrency`. */

import { HeldLock } from '../api/held-lock.ts';
import { LOCK } from '../api/results.ts';
import { LockdError } from '../errors/errors.ts';
import { LIMITER_METADATA, leaseFor } from '../protocol/index.ts';
import { shortened } from '../support/printable.ts';
import { hasConcurrency, type Limits } from './limiter-options.ts';
import { CONCURRENCY } from './obstacle.ts';
import { SLACK_MS } from './quota.ts';
import type { Shared } from './shared.ts';

/** The group is metadata only for operators, so a long one must not fail the call. */
const MAX_GROUP_SHOWN = 200;

interface PermitRequest {
  readonly name: string;
  readonly group: string;
  readonly limits: Limits;
  readonly isTry: boolean;
  readonly background: boolean;
  readonly signal: AbortSignal;
  readonly onQueued: () => void;
}

/** A permit whose call has not started yet. */
export class Permit {
  readonly lock: HeldLock;
  readonly #maxHoldMs: number;
  readonly #leaseMs: number | undefined;
  readonly #endRenewals: (() => void) | undefined;

  private constructor(lock: HeldLock, maxHoldMs: number, leaseMs: number | undefined) {
    this.lock = lock;
    this.#maxHoldMs = maxHoldMs;
    this.#leaseMs = leaseMs;
    if (leaseMs !== undefined)
      this.#endRenewals = HeldLock.holdOf(lock).host.timers.every(leaseMs / 3, () => void this.renew());
  }

  /** Throws `CONCURRENCY` if the request does not wait, and no permit is free. */
  static async take({ parts: { acquiring }, ledger }: Shared, request: PermitRequest): Promise<Permit> {
    const { name, group, isTry, background, signal, onQueued } = request;
    const { concurrency, mark, maxHoldMs = 0 } = request.limits;
    // The lease frees the permit after `maxHold` even if this process has crashed. Without a limit, nobody waits for it.
    const lease = maxHoldMs > 0 && hasConcurrency(request.limits) ? leaseFor(maxHoldMs + SLACK_MS) : undefined;
    const metadata = {
      [LIMITER_METADATA.call]: mark,
      ...(group !== '' && { group: shortened(group, MAX_GROUP_SHOWN) }),
    };
    const options = { wait: isTry ? 0 : Number.POSITIVE_INFINITY, signal, metadata, lease, background };
    const askedMs = ledger.timers.now().monotonicMs;
    try {
      const hooks = { onWaiting: onQueued };
      const lock = await acquiring.acquire('limiter.run', LOCK, name, options, { permits: concurrency }, hooks);
      ledger.commitMs = Math.min(ledger.commitMs, ledger.timers.now().monotonicMs - askedMs);
      return new Permit(lock as HeldLock, maxHoldMs, lease);
    } catch (error) {
      const isBusy = error instanceof LockdError && error.code === 'LOCKD_BUSY' && error !== signal.reason;
      throw isBusy ? CONCURRENCY : error;
    }
  }

  /** Whether it is held, and its lease covers `maxHold`. */
  get isValid(): boolean {
    return this.lock.held && HeldLock.holdOf(this.lock).leaseRemainingMs >= this.#maxHoldMs;
  }

  /** A failure needs no handling, because the permit is checked before the start. */
  async renew(): Promise<void> {
    if (this.#leaseMs !== undefined && this.lock.held) await this.lock.extend(this.#leaseMs).catch(() => {});
  }

  /** Returns the lock for the function, which then releases it. */
  use(): HeldLock {
    this.#endRenewals?.();
    return this.lock;
  }

  discard(): void {
    void HeldLock.dispose(this.use(), true);
  }
}
