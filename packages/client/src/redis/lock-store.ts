import type { RedisPort } from '../api/redis-port.ts';
import { invalid, LockdError } from '../errors/errors.ts';
import { LIMITS, withGrace } from '../protocol/index.ts';
import type { OldRedis, RedisKeys } from './old-redis.ts';

/** What `GET` returns for a name that is held or reserved by anything but the adapter. */
const PLACEHOLDER = '(locked in lockd)';

/** Shorter durations are raised to this one. */
const SHORTEST_MS = withGrace(LIMITS.minKeyedLeaseMs);

/** An extend gives up this long before its lease ends, or a twentieth of the lease if that is less. */
const MARGIN_MS = 100;
/** Timeout of an extend whose lease should be over. Another process may have extended it. */
const LATE_EXTEND_MS = 1000;
const RETRY_MS = 100;
/** Leases that have ended are forgotten once there are more than this, or twice as many as last time. */
const FEW_LEASES = 1000;

/** The last lease that was acknowledged to this adapter. */
interface Lease {
  readonly ageMs: () => number;
  /** 0 if it has no expiry, or is unknown. */
  readonly durationMs: number;
  /** Whether an extend has given up. Its holder must not wait for a retry of the library to time out too. */
  isGivenUp: boolean;
}

/** Locks with the semantics of Redis keys, in lockd and, during a migration, in the old Redis too. */
export class LockStore {
  readonly #port: RedisPort;
  readonly #old: OldRedis | undefined;
  readonly #onError: (error: unknown) => void;
  readonly #leases = new Map<string, Lease>();
  #pruneAtSize = FEW_LEASES;

  /** `onError` receives the errors that no promise reports. */
  constructor(port: RedisPort, old: OldRedis | undefined, onError: (error: unknown) => void) {
    this.#port = port;
    this.#old = old;
    this.#onError = onError;
  }

  /** Tries once. A `durationMs` of null means no expiry. */
  async acquire(keys: RedisKeys, value: string, durationMs: number | null): Promise<boolean> {
    const port = this.#port;
    const old = this.#old;
    const names = namesOf(keys);
    const leaseMs = durationMs === null ? null : leaseOf(durationMs);
    let ageMs = port.stopwatch();
    // Values may be constants. Once the key has expired, an equal value in Redis can be another holder's.
    const isOverInRedis = (): boolean => old !== undefined && ageMs() >= (durationMs ?? Number.POSITIVE_INFINITY);
    const undoInRedis = async (): Promise<void> => {
      if (!isOverInRedis()) await old?.release(keys, value).catch(this.#onError);
    };
    if (old !== undefined && !(await old.acquire(keys, value, durationMs, () => void undoInRedis()))) return false;
    let token = 0;
    let isHeld = false;
    try {
      token = await port.acquire(names, value, leaseMs);
      if (token === 0 || isOverInRedis()) return false;
      const lengthMs = durationMs === null ? 0 : Math.max(durationMs, SHORTEST_MS);
      if (durationMs !== null && ageMs() > lengthMs / 10) {
        // Some libraries count the lease from the response.
        const extendAgeMs = port.stopwatch();
        const isExtended = await this.#extendBoth(keys, value, token, durationMs, port.requestTimeoutMs);
        if (isExtended) ageMs = extendAgeMs;
        if (!isExtended || ageMs() >= lengthMs) return false;
      }
      this.#remember(idOf(names, value), { ageMs, durationMs: lengthMs, isGivenUp: false });
      isHeld = true;
      return true;
    } finally {
      if (!isHeld) {
        if (token > 0) port.release(names, value, token).catch(this.#onError);
        await undoInRedis();
      }
    }
  }

  /**
   * Rejects only for invalid arguments. Libraries treat a rejected or pending extend as if the lock were still held, so
   * this keeps trying until shortly before the lease ends, and then resolves with false.
   */
  async extend(keys: RedisKeys, value: string, durationMs: number): Promise<boolean> {
    const port = this.#port;
    const id = idOf(namesOf(keys), value);
    const lease = this.#leases.get(id);
    if (lease?.isGivenUp === true && !this.#isStale(lease)) return false;
    const timeoutMs = this.#timeoutOf(lease);
    const ageMs = port.stopwatch();
    for (;;) {
      try {
        const isHeld = await this.#extendBoth(keys, value, null, durationMs, Math.max(1, timeoutMs - ageMs()));
        if (isHeld) this.#remember(id, { ageMs, durationMs: Math.max(durationMs, SHORTEST_MS), isGivenUp: false });
        else this.#leases.delete(id);
        return isHeld;
      } catch (error) {
        if (!(error instanceof LockdError) || error.code === 'LOCKD_INVALID' || error.code === 'LOCKD_CONFLICT')
          throw error;
        // After the loss of a session, the first attempt could still be applied, and shorten a later lease.
        if (!error.retryable || error.code === 'LOCKD_SESSION_EXPIRED' || ageMs() + RETRY_MS >= timeoutMs) {
          this.#remember(id, { ageMs: port.stopwatch(), durationMs: 0, isGivenUp: true });
          this.#onError(error);
          return false;
        }
      }
      await port.pause(RETRY_MS);
    }
  }

  /** Resolves with the number of names that were released in either store. A `value` of null matches any. */
  async release(keys: RedisKeys, value: string | null): Promise<number> {
    const names = namesOf(keys);
    if (value !== null) this.#leases.delete(idOf(names, value));
    // The reverse order of `acquire`, so that the next holder in Redis finds the names free in lockd.
    const inLockd = this.#port.release(names, value, null);
    if (this.#old === undefined) return await inLockd;
    await inLockd.catch(() => {});
    const inRedis = await this.#old.release(keys, value);
    return Math.max(await inLockd, inRedis);
  }

  async get(name: string): Promise<string | null> {
    const [entry, inRedis = null] = await Promise.all([this.#port.get(name), this.#old?.get(name)]);
    return entry?.value ?? inRedis ?? (entry === null ? null : PLACEHOLDER);
  }

  /**
   * `PEXPIRE`: gives the lock a new duration, or releases it if `durationMs` is not positive. Resolves with false if the
   * name is free. Rejects with LOCKD_CONFLICT for a lock of the SDK or of another credential.
   */
  async expire(key: string, durationMs: number): Promise<boolean> {
    const entry = await this.#port.get(key);
    if (entry === null) return false;
    if (entry.value === null) {
      const message = `${JSON.stringify(key)} is not a lock that the Redis adapter took with this credential`;
      throw new LockdError('LOCKD_CONFLICT', message, { retryable: false, outcome: 'not-applied' });
    }
    const keys = { keys: [key], database: undefined };
    if (durationMs <= 0) return (await this.release(keys, entry.value)) > 0;
    return await this.extend(keys, entry.value, durationMs);
  }

  /** `PTTL`: resolves with whole milliseconds, with -1 if the lock has no known expiry, or with -2 if the name is free. */
  async ttl(key: string): Promise<number> {
    const value = await this.get(key);
    if (value === null) return -2;
    const lease = this.#leases.get(idOf([key], value));
    return lease === undefined || lease.durationMs === 0
      ? -1
      : Math.max(0, Math.floor(lease.durationMs - lease.ageMs()));
  }

  async tokenOf(name: string, value: string): Promise<number | undefined> {
    const entry = await this.#port.get(name);
    return entry?.value === value ? entry.token : undefined;
  }

  async #extendBoth(
    keys: RedisKeys,
    value: string,
    token: number | null,
    durationMs: number,
    timeoutMs: number,
  ): Promise<boolean> {
    const [inLockd, inRedis = true] = await Promise.all([
      this.#port.extend(namesOf(keys), value, token, leaseOf(durationMs), timeoutMs),
      this.#old?.extend(keys, value, durationMs, timeoutMs),
    ]);
    return inLockd && inRedis;
  }

  #timeoutOf(lease: Lease | undefined): number {
    const { requestTimeoutMs } = this.#port;
    if (lease === undefined || lease.durationMs === 0) return requestTimeoutMs;
    const restMs = lease.durationMs - lease.ageMs();
    if (restMs <= 0) return Math.min(LATE_EXTEND_MS, requestTimeoutMs);
    return restMs - Math.min(MARGIN_MS, lease.durationMs / 20, restMs / 2);
  }

  #remember(id: string, lease: Lease): void {
    this.#leases.set(id, lease);
    if (this.#leases.size < this.#pruneAtSize) return;
    for (const [each, known] of this.#leases) if (this.#isStale(known)) this.#leases.delete(each);
    this.#pruneAtSize = Math.max(FEW_LEASES, 2 * this.#leases.size);
  }

  #isStale({ ageMs, durationMs }: Lease): boolean {
    return ageMs() > durationMs + this.#port.requestTimeoutMs;
  }
}

/** Databases other than 0 have names of their own. */
function namesOf({ keys, database = 0 }: RedisKeys): readonly string[] {
  return database === 0 ? keys : keys.map((key) => `db${database}:${key}`);
}

function idOf(names: readonly string[], value: string): string {
  return JSON.stringify([value, [...new Set(names)].sort()]);
}

/** The leader adds a sixth to each lease, and a Redis key must expire on time. */
function leaseOf(durationMs: number): number {
  if (durationMs > LIMITS.maxDurationMs)
    throw invalid(`a lock lasts at most ${LIMITS.maxDurationMs} ms (7 days), not ${durationMs}`);
  return Math.max(LIMITS.minKeyedLeaseMs, Math.ceil((durationMs * 6) / 7));
}
