import { Deferred } from '../errors/deferred.ts';
import { invalid, LockdError, noQuorumError } from '../errors/errors.ts';
import { LIMITS, withGrace } from '../protocol/index.ts';
import type { Grant } from './grants.ts';
import type { OldRedis, RedisKeys } from './old-redis.ts';
import type { Port } from './port.ts';

/** Shorter durations are raised to this one in lockd. */
export const SHORTEST_MS: number = withGrace(LIMITS.minKeyedLeaseMs);

/** An extend gives up this long before its lease ends, or a twentieth of the lease if that is less. */
const MARGIN_MS = 100;
/** Timeout of an extend whose lease should be over. Another process may have extended it. */
export const LATE_EXTEND_MS = 1000;
const RETRY_MS = 100;

/** Extends grants in both stores, through outages and across sessions. */
export class Extender {
  readonly #port: Port;
  readonly #old: OldRedis | undefined;

  constructor(port: Port, old: OldRedis | undefined) {
    this.#port = port;
    this.#old = old;
  }

  /** How long a lock with this duration lasts in every store. */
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
    // The end of a lease that another process has released is no deadline. Libraries repeat their extend until then.
    if (restMs <= 0 || (grant.isReleasedElsewhere && restMs <= lateMs + MARGIN_MS)) return lateMs;
    return restMs - Math.min(MARGIN_MS, lengthMs / 20, restMs / 2);
  }

  /** Resolves with whether both stores still have the grant. Extends of one grant take effect in the order of their calls. */
  extend(keys: RedisKeys, grant: Grant, durationMs: number): Promise<boolean> {
    return this.#inTurn(grant, async () => {
      if (!(await this.#extendBoth(keys, grant, durationMs, this.timeoutOf(grant, durationMs)))) return false;
      // After an outage, the new lease may be over already, as far as this process can prove.
      if (grant.restMs > grant.lengthMs / 2) return true;
      return await this.#extendBoth(keys, grant, durationMs, this.timeoutOf(grant, durationMs));
    });
  }

  /** Restarts the lease of a grant that nobody relies on yet. */
  restart(keys: RedisKeys, grant: Grant, durationMs: number): Promise<boolean> {
    return this.#inTurn(grant, () => this.#extendBoth(keys, grant, durationMs, this.#port.requestTimeoutMs));
  }

  async #inTurn(grant: Grant, extend: () => Promise<boolean>): Promise<boolean> {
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
    // After the end of that lease, another process may have extended the lock.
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
        // By value alone, a repeat could extend the lock of the next holder.
        if (token !== null) grant.isExtendInFlight = isInFlight;
      });
      if (!isHeld && grant.leastRestMs > 0 && !grant.isReleaseSent) grant.isReleasedElsewhere = true;
      return isHeld;
    } catch (error) {
      if (error instanceof LockdError && error.outcome === 'unknown') grant.isExtendInFlight ??= () => true;
      throw error;
    }
  }

  async #keepTrying(restMs: () => number, attempt: (timeoutMs: number) => Promise<boolean>): Promise<boolean> {
    for (;;) {
      try {
        return await attempt(Math.max(1, restMs()));
      } catch (error) {
        const isTransient = error instanceof LockdError && error.retryable && this.#port.isClosing !== true;
        if (!isTransient || restMs() <= RETRY_MS) throw error;
        await this.#port.pause(RETRY_MS);
        // The event loop may have been blocked.
        if (restMs() <= 0) throw error;
      }
    }
  }
}

/** Settles at the first result that is not true. A holder must learn of a loss in one store while the other stalls. */
function areAllTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  const all = new Deferred<boolean>();
  let pendingCount = results.length;
  for (const result of results)
    result.then((isTrue) => {
      if (!isTrue || --pendingCount === 0) all.resolve(isTrue);
    }, all.reject);
  return all.promise;
}

/** The leader adds a sixth to each lease, and a Redis key must expire on time. Throws LOCKD_INVALID. */
export function leaseOf(durationMs: number): number {
  if (durationMs > LIMITS.maxDurationMs)
    throw invalid(`a lock lasts at most ${LIMITS.maxDurationMs} ms (7 days), not ${durationMs}`);
  return Math.max(LIMITS.minKeyedLeaseMs, Math.ceil((durationMs * 6) / 7));
}
