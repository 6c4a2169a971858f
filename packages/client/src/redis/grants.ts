/** What an adapter remembers about the locks that it has acquired or extended. */
import type { Stopwatch } from '../api/redis-port.ts';
import type { RedisLease } from './old-redis.ts';

/** Ended leases are forgotten once more than this many names are known, or twice as many as last time. */
const FEW_NAMES = 1000;
/** Beyond this, the oldest grants are forgotten. Their locks are then treated like those of another process. */
const MAX_NAMES = 100_000;
/**
 * For this long after a lease has ended without a release, a `DEL` or `EXPIRE` is taken to come from its late holder.
 * After that, it is more likely that the lock was left to expire, and that the command is meant for the current one.
 */
const OVERDUE_MS = 60_000;

/** One acquisition of a lock. Its value may be a constant, so only the fencing token identifies it. */
export class Grant {
  /** Distinct names, as lockd knows them. */
  readonly names: readonly string[];
  readonly value: string;
  /** Null if it is unknown, or if the names belong to several grants. */
  readonly token: number | null;
  /** Time since the command that started the last acknowledged lease. */
  ageMs: Stopwatch;
  /** Length of that lease. Infinite without expiry, and 0 if this adapter has not started one. */
  lengthMs = 0;
  /** The same, or less if an extend without a response may have shortened the lease. */
  leastMs = 0;
  /** The last lease that the Redis in `also` has acknowledged. */
  inRedis: RedisLease | undefined;
  /** Time since an extend reported the lock as lost although lockd may still have it. */
  sinceGivenUpMs: (() => number) | undefined;
  /** The number of the latest command that extends this grant. */
  latestExtend = 0;
  /** The latest extend, while it is pending. */
  extending: Promise<unknown> | undefined;
  /** Whether an extend that has failed may still be applied. It would shorten a later lease. */
  isExtendInFlight: (() => boolean) | undefined;
  /** False if this adapter has only read or extended it. */
  isAcquiredHere = false;
  isReleasing = false;
  /** Whether this adapter has sent a release, even one that has failed. */
  isReleaseSent = false;
  /** Whether lockd no longer had the grant before the end of its lease, so that another process must have released it. */
  isReleasedElsewhere = false;
  /** The release that continues after its caller got an error. */
  cleanup: Promise<void> | undefined;

  constructor(names: readonly string[], value: string, token: number | null, ageMs: Stopwatch) {
    this.names = names;
    this.value = value;
    this.token = token;
    this.ageMs = ageMs;
  }

  /** Negative after the end of the lease. */
  get restMs(): number {
    return this.lengthMs - this.ageMs();
  }

  get leastRestMs(): number {
    return this.leastMs - this.ageMs();
  }

  /** Time since the end of the lease. A jump of the wall clock must not make the adapter forget a lock that it holds. */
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

  /** Called when an extend is sent. */
  mayEndIn(durationMs: number): void {
    this.leastMs = Math.min(this.leastMs, this.ageMs() + durationMs);
    this.inRedis?.mayEndIn(durationMs);
  }
}

/** The latest grant of each name. */
export class Grants {
  readonly #byName = new Map<string, Grant>();
  readonly #keepMs: number;
  #pruneAtSize = FEW_NAMES;

  /** A grant counts as given up for `keepMs`. */
  constructor(keepMs: number) {
    this.#keepMs = keepMs;
  }

  of(name: string): Grant | undefined {
    return this.#byName.get(name);
  }

  /** Returns the grant that has exactly these names. A `value` of null matches any. */
  find(names: readonly string[], value: string | null): Grant | undefined {
    const grant = this.#byName.get(names[0] as string);
    if (grant?.names.length !== names.length || (value !== null && grant.value !== value)) return undefined;
    return names.length === 1 || names.every((name) => this.#byName.get(name) === grant) ? grant : undefined;
  }

  /** Whether an extend has just reported the lock as lost. */
  isGivenUp(grant: Grant): boolean {
    return grant.sinceGivenUpMs !== undefined && grant.sinceGivenUpMs() <= this.#keepMs;
  }

  /** Whether a release of the grant's names means this grant, and not whichever holds them when it arrives. */
  isOwn(grant: Grant): boolean {
    return grant.token !== null && (grant.restMs > 0 || this.isGivenUp(grant));
  }

  /** Whether the lease has ended lately and without a release. `DEL` and `EXPIRE` must then spare the next holder. */
  isOverdue(grant: Grant): boolean {
    return grant.isAcquiredHere && grant.leastRestMs <= 0 && grant.overdueMs <= OVERDUE_MS;
  }

  add(grant: Grant): void {
    for (const name of grant.names) {
      // This keeps the map in the order of age.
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
    for (const [name, grant] of byName) if (grant.overdueMs > OVERDUE_MS) byName.delete(name);
    // A lock without expiry never becomes stale, even if another process has released it.
    for (const name of byName.keys()) {
      if (byName.size <= MAX_NAMES) break;
      byName.delete(name);
    }
    this.#pruneAtSize = Math.min(Math.max(FEW_NAMES, 2 * byName.size), 1.25 * MAX_NAMES);
  }
}
