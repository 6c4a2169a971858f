import type { TimerQueue } from '../time/timer-queue.ts';
import { PermitPool } from './permit-pool.ts';
import type { PermitSet } from './permit-set.ts';

/**
 * A pool releases its permits only when no call uses it, which never happens while calls keep overlapping. So if a rate
 * is timed by the leader, and its pool has been in use for this long, new calls get a new pool. The old pool then
 * releases its permits when its last call ends.
 */
const MAX_POOL_USE_MS = 60_000;
/** The most idle pools that a client keeps. Their permits count toward the limit of locks that a session can hold. */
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
 * The permit pools of all rates of one client. When no call uses a pool any more, the registry releases its permits. If
 * the pool keeps a set with spare permits, it becomes idle, and waits for the next call of its rate.
 */
export class PoolRegistry {
  readonly #timers: TimerQueue;
  /** The pool that takes the new permit sets of each rate, by the rate's `id`. */
  readonly #current = new Map<string, PoolRef>();
  /** The idle pools, least recently used first. Each has the function that cancels the timer for its removal. */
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

  /** Notes that a call will not subtract from the pool any more. After the last call, the pool releases its permits. */
  unref(ref: PoolRef): void {
    if (--ref.refCount > 0) return;
    const { pool } = ref;
    const current = this.#current.get(pool.rate.id);
    this.#endIdle(ref);
    pool.releaseUsed();
    if (current !== undefined && current !== ref) {
      // A newer pool has replaced this one, and takes over the set that this one has kept.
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
   * Keeps an unused pool until the `minHold` of its set ends. The set must be released then. Otherwise its permits
   * would stay taken until their lease expires, which the leader delays by a sixth of the lease's length.
   */
  #beginIdle(ref: PoolRef): void {
    // The callback of a timer that has just fired still runs after `cancel`, so it checks that it is still wanted.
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
