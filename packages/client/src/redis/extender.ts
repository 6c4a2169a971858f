import type { RedisPort } from '../api/redis-port.ts';
import { Deferred } from '../errors/deferred.ts';
import { invalid, LockdError, noQuorumError } from '../errors/errors.ts';
import { throwUncertain, uncertain } from '../errors/outcome.ts';
import { isTransient } from '../errors/transient.ts';
import { LIMITS, withGrace } from '../protocol/index.ts';
import type { Grant } from './grants.ts';
import type { OldRedis, RedisKeys } from './old-redis.ts';

/** The shortest duration of a Redis adapter lock in lockd. Shorter durations are raised to it. */
export const SHORTEST_MS: number = withGrace(LIMITS.minKeyedLeaseMs);

/** An extend gives up this long before its lease ends, or a twentieth of the lease if that is less. */
const MARGIN_MS = 100;
/**
 * The timeout for extending a lock whose known lease is already over. The attempt is still made, because another
 * process may have extended the lock.
 */
export const LATE_EXTEND_MS = 1000;
const RETRY_MS = 100;

/**
 * Extends the Redis adapter's locks in lockd and, during a migration, in Redis. It retries through outages and across
 * sessions.
 */
export class Extender {
  readonly #port: RedisPort;
  readonly #old: OldRedis | undefined;

  constructor(port: RedisPort, old: OldRedis | undefined) {
    this.#port = port;
    this.#old = old;
  }

  /** Returns how long a lock with this duration is certain to last: in lockd, and during a migration also in Redis. */
  lengthOf(durationMs: number): number {
    return this.#old === undefined ? Math.max(durationMs, SHORTEST_MS) : durationMs;
  }

  /** How long an extend to `durationMs` may keep trying: until shortly before the lease ends, if that is known. */
  timeoutOf(grant: Grant | undefined, durationMs: number): number {
    const { requestTimeoutMs } = this.#port;
    if (grant === undefined || grant.lengthMs === 0) return requestTimeoutMs;
    const { restMs, lengthMs } = grant;
    if (restMs === Number.POSITIVE_INFINITY) return Math.max(durationMs, requestTimeoutMs);
    const lateMs = Math.min(LATE_EXTEND_MS, requestTimeoutMs);
    // The end of the lease is no useful deadline if it has passed, or if it is near and another process has released
    // the lock. Use a short fixed timeout then. Lock libraries repeat their extend until the lease ends.
    if (restMs <= 0 || (grant.state === 'released-elsewhere' && restMs <= lateMs + MARGIN_MS)) return lateMs;
    return restMs - Math.min(MARGIN_MS, lengthMs / 20, restMs / 2);
  }

  /**
   * Extends the lock, and resolves with whether it is still held in lockd and, during a migration, in Redis. Extends of
   * one lock take effect in call order.
   */
  extend(keys: RedisKeys, grant: Grant, durationMs: number): Promise<boolean> {
    return this.#inOrder(grant, async () => {
      if (!(await this.#extendBoth(keys, grant, durationMs, this.timeoutOf(grant, durationMs)))) return false;
      // The new lease counts from when the extend began. If an outage has used up half of it, extend once more.
      if (grant.restMs > grant.lengthMs / 2) return true;
      return await this.#extendBoth(keys, grant, durationMs, this.timeoutOf(grant, durationMs)).catch(throwUncertain);
    });
  }

  /** Restarts the lease of a newly granted lock, before the caller of the acquire receives it. */
  restart(keys: RedisKeys, grant: Grant, durationMs: number): Promise<boolean> {
    return this.#inOrder(grant, () => this.#extendBoth(keys, grant, durationMs, this.#port.requestTimeoutMs));
  }

  async #inOrder(grant: Grant, extend: () => Promise<boolean>): Promise<boolean> {
    const result = grant.extending?.then(extend, extend) ?? extend();
    grant.extending = result;
    try {
      return await result;
    } finally {
      if (grant.extending === result) grant.extending = undefined;
    }
  }

  async #extendBoth(keys: RedisKeys, grant: Grant, durationMs: number, timeoutMs: number): Promise<boolean> {
    const old = this.#old;
    const ageMs = this.#port.stopwatch();
    let isOver = false;
    const restMs = (): number => (isOver ? 0 : timeoutMs - ageMs());
    // While the known lease lasts, make Redis ignore this extend if it arrives after that lease. Once the lease is
    // over, set no such condition, because another process may have extended the lock.
    const during = grant.restMs > 0 ? grant.inRedis : undefined;
    grant.mayEndIn(durationMs);
    const results = [this.#keepTrying(restMs, (ms) => this.#extendInLockd(grant, durationMs, ms))];
    if (old !== undefined) {
      const inRedis = async (ms: number): Promise<boolean> => {
        const lease = await old.extend(keys, grant.value, durationMs, during, ms);
        grant.inRedis = lease ?? grant.inRedis;
        return lease !== undefined;
      };
      results.push(this.#keepTrying(restMs, inRedis));
    }
    try {
      if (!(await areAllTrue(results))) return false;
    } catch (error) {
      throw old === undefined ? error : uncertain(error);
    } finally {
      isOver = true;
    }
    grant.startLease(ageMs, this.lengthOf(durationMs), durationMs);
    return true;
  }

  async #extendInLockd(grant: Grant, durationMs: number, timeoutMs: number): Promise<boolean> {
    if (grant.isExtendInFlight?.() === true)
      throw noQuorumError('the cluster has not confirmed the outcome of an earlier extend of this lock', 'unknown');
    grant.isExtendInFlight = undefined;
    const { names, value, token } = grant;
    try {
      const isHeld = await this.#port.extend(names, value, token, leaseOf(durationMs), timeoutMs, (isInFlight) => {
        // Allow a later retry only if the fencing token is known. Matching by value alone, a retry could extend the
        // next holder's lock.
        if (token !== null) grant.isExtendInFlight = isInFlight;
      });
      if (!isHeld) grant.notFound();
      return isHeld;
    } catch (error) {
      if (error instanceof LockdError && error.outcome === 'unknown') grant.isExtendInFlight ??= () => true;
      throw error;
    }
  }

  async #keepTrying(restMs: () => number, attempt: (timeoutMs: number) => Promise<boolean>): Promise<boolean> {
    for (let mayHaveApplied = false; ;) {
      try {
        return await attempt(Math.max(1, restMs()));
      } catch (thrown) {
        mayHaveApplied ||= thrown instanceof LockdError && thrown.outcome !== 'not-applied';
        const error = mayHaveApplied ? uncertain(thrown) : thrown;
        if (!isTransient(error, 'overload') || this.#port.isClosing || restMs() <= RETRY_MS) throw error;
        await this.#port.pause(RETRY_MS);
        // Check the deadline again, because the event loop may have been blocked during the pause.
        if (restMs() <= 0) throw error;
      }
    }
  }
}

/**
 * Resolves with whether all results are true, and settles at the first one that is not. A holder must learn that lockd
 * or Redis has lost its lock even while the other does not respond.
 */
function areAllTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  const all = new Deferred<boolean>();
  let pendingCount = results.length;
  for (const result of results)
    result.then((isTrue) => {
      if (!isTrue || --pendingCount === 0) all.resolve(isTrue);
    }, all.reject);
  return all.promise;
}

/**
 * Returns the lease to request for a Redis duration. It is 6/7 of the duration, because the leader adds a sixth to each
 * lease, and a Redis key must expire on time. Throws LOCKD_INVALID.
 */
export function leaseOf(durationMs: number): number {
  if (durationMs > LIMITS.maxDurationMs)
    throw invalid(`a lock lasts at most ${LIMITS.maxDurationMs} ms (7 days), not ${durationMs}`);
  return Math.max(LIMITS.minKeyedLeaseMs, Math.ceil((durationMs * 6) / 7));
}
