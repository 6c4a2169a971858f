/** What an adapter remembers about the locks that it has acquired or extended. */
import type { Stopwatch } from '../api/redis-port.ts';
import { ChurnMap } from '../session/churn-map.ts';
import type { RedisLease } from './old-redis.ts';

/**
 * The adapter first prunes expired locks when it tracks this many names. Later it also waits until the number has
 * doubled since the last pruning.
 */
const FEW_NAMES = 1000;
/**
 * The most lock names that the adapter tracks. Beyond it, the oldest are forgotten, and then treated like locks of
 * another process.
 */
const MAX_NAMES = 100_000;
/**
 * For this long after the adapter's lock has expired, a `DEL` or `EXPIRE` is assumed to come from its slow former
 * holder, and must not end the next one's lock. Later, the lock was more likely left to expire on purpose, and the
 * command is meant for the current holder.
 */
const OVERDUE_MS = 60_000;

/**
 * What the adapter knows about the release of a lock. The lease is separate, and can run out in any state.
 *
 * - `unreleased`: no release is known.
 * - `released-elsewhere`: the lock was gone from lockd before its lease ended, so another process has released it.
 * - `releasing`: this adapter has sent a release. Once that succeeds, the grant is forgotten.
 * - `release-failed`: that release has rejected, but may still take effect.
 */
type GrantState = 'unreleased' | 'released-elsewhere' | 'releasing' | 'release-failed';

/** The command through which the adapter has learned of a lock, and its sequence number. */
interface Origin {
  readonly type: 'acquire' | 'extend';
  readonly command: number;
}

/**
 * One acquisition of a Redis adapter lock. All holders may use the same value, so only the fencing token identifies the
 * acquisition.
 */
export class Grant {
  /** The lock's distinct names in lockd. */
  readonly names: readonly string[];
  readonly value: string;
  /** The fencing token. Null if it is unknown, or if the names belong to several acquisitions. */
  readonly token: number | null;
  readonly origin: Origin;
  #state: GrantState = 'unreleased';
  /** Time since the command that started the last acknowledged lease. */
  ageMs: Stopwatch;
  /**
   * The length of the last acknowledged lease. Infinite for a lock without expiry, and 0 if this adapter has not
   * started a lease.
   */
  lengthMs = 0;
  /**
   * A lower bound of the lease's length. It is below `lengthMs` if an unanswered extend may have shortened the lease.
   */
  leastMs = 0;
  /** During a migration (the `also` option), the last lease that Redis has acknowledged. */
  inRedis: RedisLease | undefined;
  /** Returns the time since the adapter reported a failed extend as a lost lock. lockd may still hold that lock. */
  sinceGivenUpMs: (() => number) | undefined;
  /** The sequence number of the latest command that extends this lock. */
  latestExtend = 0;
  /** The latest extend, while it is pending. */
  extending: Promise<unknown> | undefined;
  /**
   * Returns whether a failed extend may still be applied. No other extend is sent meanwhile, because the old one could
   * shorten its lease.
   */
  isExtendInFlight: (() => boolean) | undefined;
  /** A release that continues in the background after its caller got an error. */
  cleanup: Promise<void> | undefined;

  constructor(names: readonly string[], value: string, token: number | null, ageMs: Stopwatch, origin: Origin) {
    this.names = names;
    this.value = value;
    this.token = token;
    this.ageMs = ageMs;
    this.origin = origin;
  }

  get state(): GrantState {
    return this.#state;
  }

  /** Whether this adapter holds the lock, as far as it knows. */
  get isHeld(): boolean {
    return this.restMs > 0 && (this.#state === 'unreleased' || this.#state === 'release-failed');
  }

  /** Called when an extend has not found the lock in lockd. */
  notFound(): void {
    if (this.#state === 'unreleased' && this.leastRestMs > 0) this.#state = 'released-elsewhere';
  }

  /** Returns whether this is the adapter's first release of the lock. */
  beginRelease(): boolean {
    const isFirst = this.#state === 'unreleased' || this.#state === 'released-elsewhere';
    this.#state = 'releasing';
    return isFirst;
  }

  releaseFailed(): void {
    this.#state = 'release-failed';
  }

  /** The time that is left of the lease. Negative after its end. */
  get restMs(): number {
    return this.lengthMs - this.ageMs();
  }

  get leastRestMs(): number {
    return this.leastMs - this.ageMs();
  }

  /**
   * The time since the lease ended. It uses only the monotonic clock, because a jump of the wall clock must not make
   * the adapter forget a lock that it holds.
   */
  get overdueMs(): number {
    return this.ageMs('monotonic') - this.lengthMs;
  }

  endLease(): void {
    this.lengthMs = this.leastMs = Math.min(this.lengthMs, this.ageMs('monotonic'));
  }

  startLease(ageMs: Stopwatch, lengthMs: number, durationMs: number): void {
    this.ageMs = ageMs;
    this.lengthMs = lengthMs;
    this.leastMs = durationMs;
    this.sinceGivenUpMs = undefined;
  }

  /**
   * Lowers the lease's lower bound when an extend is sent, because the new duration may be shorter than the remaining
   * one.
   */
  mayEndIn(durationMs: number): void {
    this.leastMs = Math.min(this.leastMs, this.ageMs() + durationMs);
    this.inRedis?.mayEndIn(durationMs);
  }
}

/** The adapter's latest known acquisition of each lock name. */
export class Grants {
  readonly #byName = new ChurnMap<string, Grant>();
  readonly #keepMs: number;
  #pruneAtSize = FEW_NAMES;

  /** `keepMs` is how long a lock stays marked as lost after an extend has failed. */
  constructor(keepMs: number) {
    this.#keepMs = keepMs;
  }

  of(name: string): Grant | undefined {
    return this.#byName.get(name);
  }

  /** Returns the known lock that has exactly these names and this value. A `value` of null matches any. */
  find(names: readonly string[], value: string | null): Grant | undefined {
    const grant = this.#byName.get(names[0] as string);
    if (grant?.names.length !== names.length || (value !== null && grant.value !== value)) return undefined;
    return names.length === 1 || names.every((name) => this.#byName.get(name) === grant) ? grant : undefined;
  }

  /** Whether an extend has just reported the lock as lost. */
  isGivenUp(grant: Grant): boolean {
    return grant.sinceGivenUpMs !== undefined && grant.sinceGivenUpMs() <= this.#keepMs;
  }

  /**
   * Whether the adapter considers itself the holder of this lock. If so, it releases the lock by its fencing token, so
   * that a delayed release cannot free a later holder's lock.
   */
  isOwn(grant: Grant): boolean {
    return grant.token !== null && (grant.restMs > 0 || this.isGivenUp(grant));
  }

  /**
   * Whether this adapter's lock has recently expired without a release. `DEL` and `EXPIRE` must then spare the next
   * holder.
   */
  isOverdue(grant: Grant): boolean {
    return grant.origin.type === 'acquire' && grant.leastRestMs <= 0 && this.isRecent(grant);
  }

  /** Whether the lease still runs, or has recently ended. */
  isRecent(grant: Grant): boolean {
    return grant.overdueMs <= OVERDUE_MS;
  }

  add(grant: Grant): void {
    for (const name of grant.names) {
      // Delete before setting, so that the map's insertion order stays oldest first.
      this.#byName.delete(name);
      this.#byName.set(name, grant);
    }
    if (this.#byName.size > this.#pruneAtSize) this.#prune();
  }

  forget(grant: Grant): void {
    for (const name of grant.names) if (this.#byName.get(name) === grant) this.#byName.delete(name);
  }

  #prune(): void {
    const byName = this.#byName;
    for (const [name, grant] of byName.entries()) if (!this.isRecent(grant)) byName.delete(name);
    // Also enforce a hard limit. A lock without expiry is never pruned as expired, even if another process has released
    // it.
    for (const [name] of byName.entries()) {
      if (byName.size <= MAX_NAMES) break;
      byName.delete(name);
    }
    this.#pruneAtSize = Math.min(Math.max(FEW_NAMES, 2 * byName.size), 1.25 * MAX_NAMES);
  }
}
