import type { TimerQueue } from '../time/timer-queue.ts';
import { PermitPool } from './permit-pool.ts';
import type { PermitSet } from './permit-set.ts';

/**
 * How long a pool may be in continuous use before new calls get a new pool, if the rate is timed by the leader. A pool
 * releases its permits only when no call uses it. Without this limit, overlapping calls could prevent the release for
 * ever.
 */
const MAX_POOL_USE_MS = 60_000;
/**
 * The maximum number of idle pools in a client. An idle pool has no calls, but still holds permits. The number is
 * bounded because a session can hold only a limited number of locks.
 */
const MAX_IDLE_POOLS = 1000;

/** A pool with a reference count. */
export interface PoolRef {
  readonly pool: PermitPool;
  /** The number of calls that may still subtract their cost from the pool. */
  refCount: number;
  /** When `refCount` last rose from 0, on the monotonic clock. */
  usedSinceMs: number;
}

/**
 * The permit pools of all rates of one client. When no call uses a pool any more, the registry releases the pool's
 * permits. The pool may keep one set if its permits are worth more than its costs (see `releaseUsed`). The pool is then
 * idle until the next call uses its rate.
 */
export class PoolRegistry {
  readonly #timers: TimerQueue;
  /** For each rate, by its `id`, the pool to which new permit sets are added. */
  readonly #current = new Map<string, PoolRef>();
  /** The idle pools, least recently used first. Each value is a function that cancels the pool's removal timer. */
  readonly #idle = new Map<PoolRef, () => void>();

  constructor(timers: TimerQueue) {
    this.#timers = timers;
  }

  /**
   * Adds a granted permit set to its rate's pool. `costs` has one cost for each call, and each call must `unref` once.
   */
  add(set: PermitSet, costs: readonly number[]): PoolRef {
    const { rate } = set;
    const nowMs = this.#timers.now().monotonicMs;
    let ref = this.#current.get(rate.id);
    if (ref === undefined || (rate.isTimedByLeader && ref.refCount > 0 && nowMs > ref.usedSinceMs + MAX_POOL_USE_MS)) {
      ref = { pool: new PermitPool(rate), refCount: 0, usedSinceMs: nowMs };
      this.#current.set(rate.id, ref);
    }
    if (ref.refCount === 0) ref.usedSinceMs = nowMs;
    this.#endIdle(ref);
    ref.refCount += costs.length;
    ref.pool.add(
      set,
      costs.reduce((sum, cost) => sum + cost, 0),
    );
    return ref;
  }

  /**
   * Notes that a call will not subtract from the pool any more. When no call is left, the pool releases its permits.
   */
  unref(ref: PoolRef): void {
    if (--ref.refCount > 0) return;
    const { pool } = ref;
    const current = this.#current.get(pool.rate.id);
    this.#endIdle(ref);
    pool.releaseUsed();
    if (current !== undefined && current !== ref) {
      // A newer pool has replaced this pool. If `releaseUsed` has kept a set, the newer pool takes the set over.
      current.refCount += 1;
      pool.moveTo(current.pool);
      this.unref(current);
    } else if (pool.isEmpty) this.#current.delete(pool.rate.id);
    else {
      this.#current.set(pool.rate.id, ref);
      this.#beginIdle(ref);
    }
  }

  /**
   * Keeps an idle pool until the `minHold` of its set ends, and then releases the set. Without the release, the permits
   * would stay taken until their lease expires. The leader delays that expiry by a sixth of the lease.
   */
  #beginIdle(ref: PoolRef): void {
    // If the timer has just fired, `cancel` no longer stops the callback. So the callback checks that it still belongs
    // to the pool's current removal timer.
    const onTimer = (): void => void (this.#idle.get(ref) === cancel && this.#remove(ref));
    const restMs = ref.pool.oldestEndsMs - this.#timers.now().monotonicMs;
    const cancel = this.#timers.lastingAlarmIn(Math.max(0, restMs), onTimer, false);
    this.#idle.set(ref, cancel);
    if (this.#idle.size > MAX_IDLE_POOLS) this.#remove(this.#idle.keys().next().value as PoolRef);
  }

  #endIdle(ref: PoolRef): void {
    this.#idle.get(ref)?.();
    this.#idle.delete(ref);
  }

  #remove(ref: PoolRef): void {
    this.#endIdle(ref);
    ref.pool.releaseAll();
    this.#current.delete(ref.pool.rate.id);
  }
}
