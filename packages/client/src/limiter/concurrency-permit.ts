import { HeldLock } from '../api/held-lock.ts';
import { LOCK } from '../api/results.ts';
import { LockdError } from '../errors/errors.ts';
import { type BacklogSummary, backlogMark, LIMITER_METADATA, leaseFor, limitsMark } from '../protocol/index.ts';
import { shortened } from '../support/printable.ts';
import type { LimiterContext } from './context.ts';
import { hasConcurrency, type Limits } from './limiter-options.ts';
import { FRESH_MS } from './rate-limit.ts';
import { CONCURRENCY } from './wait-reason.ts';

/**
 * The longest group name in a permit's metadata. The name is only shown to operators, so a longer name is shortened
 * instead of failing the call.
 */
const MAX_GROUP_SHOWN = 200;

interface PermitRequest {
  readonly name: string;
  readonly group: string;
  readonly limits: Limits;
  /**
   * A summary of the backlog, if the call has waited. It is sent in the permit's metadata, so that operators can see
   * the backlog.
   */
  readonly backlog: BacklogSummary | undefined;
  readonly isTry: boolean;
  readonly background: boolean;
  readonly signal: AbortSignal;
  readonly onQueued: () => void;
}

/**
 * A call's concurrency permit, from the grant until the call starts. Every call needs one, even if the limiter has no
 * `concurrency`.
 */
export class ConcurrencyPermit {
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

  /** Waits for a permit. If no permit is free, a try throws the wait reason `CONCURRENCY` instead. */
  static async acquire(context: LimiterContext, request: PermitRequest): Promise<ConcurrencyPermit> {
    const { acquiring, core } = context.parts;
    const { name, group, limits, backlog, isTry, background, signal, onQueued } = request;
    const { concurrency, mark, maxHoldMs = 0 } = limits;
    // A lease frees the permit after `maxHold`, even if this process has crashed. Without a `concurrency`, no call
    // waits for the permit, so the permit needs no lease.
    const lease = maxHoldMs > 0 && hasConcurrency(limits) ? leaseFor(maxHoldMs + FRESH_MS) : undefined;
    const metadata = {
      [LIMITER_METADATA.call]: mark,
      ...(backlog && { [LIMITER_METADATA.backlog]: backlogMark(backlog) }),
      ...(backlog &&
        limits.rates.some(({ key }) => key !== undefined) && { [LIMITER_METADATA.limits]: limitsMark(limits) }),
      ...(group !== '' && { group: shortened(group, MAX_GROUP_SHOWN) }),
    };
    const options = { wait: isTry ? 0 : Number.POSITIVE_INFINITY, signal, metadata, lease, background };
    const sentMs = core.timers.now().monotonicMs;
    try {
      const hooks = { onWaiting: onQueued };
      const lock = await acquiring.acquire('limiter.run', LOCK, name, options, { permits: concurrency }, hooks);
      context.fastestCommitMs = Math.min(context.fastestCommitMs, core.timers.now().monotonicMs - sentMs);
      return new ConcurrencyPermit(lock as HeldLock, maxHoldMs, lease);
    } catch (error) {
      const isBusy = error instanceof LockdError && error.code === 'LOCKD_BUSY' && error !== signal.reason;
      throw isBusy ? CONCURRENCY : error;
    }
  }

  /**
   * Whether a call may start under the permit: the permit is still held, and its lease will last for the whole
   * `maxHold`.
   */
  get isValid(): boolean {
    return this.lock.held && HeldLock.holdOf(this.lock).leaseRemainingMs >= this.#maxHoldMs;
  }

  /** Extends the permit's lease. A failure is ignored, because the call checks `isValid` before it starts. */
  async renew(): Promise<void> {
    if (this.#leaseMs !== undefined && this.lock.held) await this.lock.extend(this.#leaseMs).catch(() => {});
  }

  /** Stops renewing the lease, and returns the permit's lock. The caller must release the lock. */
  use(): HeldLock {
    this.#endRenewals?.();
    return this.lock;
  }

  discard(): void {
    void HeldLock.dispose(this.use(), true);
  }
}
