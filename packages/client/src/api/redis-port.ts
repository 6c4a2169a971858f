/** The operations that the Redis adapter (../redis) needs of a client. */
import type { ClientCore } from '../core/client-core.ts';
import { Deferred } from '../errors/deferred.ts';
import { closedError, invalid, LockdError, overloadedError } from '../errors/errors.ts';
import { type ClientMessage, canonicalName, LIMITS, originalName, type RedisEntry } from '../protocol/index.ts';
import { KEYED_LEVEL } from '../requests/keyed-calls.ts';
import { AwaitedOperation } from '../session/operation.ts';
import type { Session } from '../session/session.ts';
import { elapsedMs } from '../time/lease-clock.ts';
import { boundedCall } from './bounded-call.ts';
import type { Names } from './names.ts';

/** The key of a client's `RedisPort`. It is registered, because the adapter may belong to another copy of the SDK. */
export const REDIS_PORT: symbol = Symbol.for('lockd.redisPort');

/** Delay before an operation that had no effect is sent again. */
const RETRY_MS = 50;

type Build = (session: number, seq: number, acked: number) => ClientMessage;

/** Each method rejects with a `LockdError`. An operation whose outcome is unknown is never sent on another session. */
export class RedisPort {
  readonly #core: ClientCore;
  readonly #names: Names;
  readonly #admit: () => void;
  #pendingCount = 0;
  /** Settles after the latest operation. Reads wait for it, because they would overtake it. */
  #latest: Promise<unknown> = Promise.resolve();

  /** `admit` throws LOCKD_CLOSED if the client accepts no new acquire. */
  constructor(core: ClientCore, names: Names, admit: () => void) {
    this.#admit = admit;
    this.#core = core;
    this.#names = names;
  }

  get requestTimeoutMs(): number {
    return this.#core.requestTimeoutMs;
  }

  /** Returns a function that returns the milliseconds since this call. */
  stopwatch(): () => number {
    const { timers } = this.#core;
    const start = timers.now();
    return () => elapsedMs(start, timers.now());
  }

  pause(ms: number): Promise<void> {
    return this.#core.pause(ms);
  }

  /** Settles like `promise`, or rejects with the result of `onTimeout` after `timeoutMs`, even if the client is closed. */
  within<Value>(timeoutMs: number, promise: Promise<Value>, onTimeout: () => Error): Promise<Value> {
    const result = new Deferred<Value>();
    // The timeout of an extend may be days, and must not keep the process alive after `close()`.
    const keepsAlive = timeoutMs <= this.requestTimeoutMs;
    const cancel = this.#core.timers.lastingAlarmIn(timeoutMs, () => result.reject(onTimeout()), keepsAlive);
    void promise.finally(cancel).then(result.resolve, result.reject);
    return result.promise;
  }

  /** Keeps a closing client open until the end of this turn, in which a lock library may send a release. */
  expectCommand(): void {
    if (!this.#core.isClosing) void this.#core.delayClose(this.#core.timers.endOfTurn());
  }

  /** Resolves with the fencing token, or with 0 if a name is taken. A grant that arrives after the timeout is released. */
  async acquire(names: readonly string[], value: string, leaseMs: number | null): Promise<number> {
    const [wireNames, wireValue] = [this.#wire(names), checkValue(value)];
    this.#admit();
    const { token = 0 } = await this.#run(
      (session, seq, acked) => ['redis-acquire', session, seq, acked, wireNames, wireValue, leaseMs],
      this.requestTimeoutMs,
      {
        onLate: (late) => {
          if (late.token !== undefined && late.token > 0) this.release(names, value, late.token).catch(() => {});
        },
        isReleasing: this.#core.backgroundReleases.barrier(wireNames),
        isReleasingAny: this.#core.backgroundReleases.barrier(),
      },
    );
    this.#core.connector.saw(token);
    return token;
  }

  /** Resolves with whether the value holds all names. */
  async extend(
    names: readonly string[],
    value: string,
    token: number | null,
    leaseMs: number,
    timeoutMs: number,
  ): Promise<boolean> {
    const [wireNames, wireValue] = [this.#wire(names), checkValue(value)];
    const { count = 0 } = await this.#run(
      (session, seq, acked) => ['redis-extend', session, seq, acked, wireNames, wireValue, token, leaseMs],
      timeoutMs,
    );
    return count > 0;
  }

  /** Resolves with the number of names that were released. A `value` of null matches every lock of the adapter. */
  async release(names: readonly string[], value: string | null, token: number | null): Promise<number> {
    const wireNames = this.#wire(names);
    const wireValue = value === null ? null : checkValue(value);
    const released = this.#run(
      (session, seq, acked) =>
        wireValue === null
          ? ['redis-delete', session, seq, acked, wireNames]
          : ['redis-release', session, seq, acked, wireNames, wireValue, token],
      this.requestTimeoutMs,
      { isRelease: true },
    );
    // The end of the session does not release these locks.
    const { count = 0 } = await this.#core.delayClose(released);
    return count;
  }

  /** Resolves with null if the name is free. */
  async get(name: string): Promise<RedisEntry | null> {
    const wireName = this.#names.wire(name);
    const core = this.#core;
    const latest = this.#latest;
    const read = async (): Promise<unknown> => {
      // During an outage, an extend may be pending for most of its lease.
      await latest;
      core.requireLevel(KEYED_LEVEL, 'the Redis adapter');
      return await core.read((id) => ['redis-get', id, wireName]);
    };
    const entry = (await boundedCall(core, undefined, 'not-applied', read, core.requestTimeoutMs)) as RedisEntry | null;
    return entry === null || entry.value === null ? entry : { ...entry, value: originalName(entry.value) };
  }

  /** Waits until the cluster and its level are known. A client may connect in the background. */
  #whenReady(): Promise<void> {
    return boundedCall(this.#core, undefined, 'not-applied', () => this.#core.checkCluster());
  }

  #wire(names: readonly string[]): readonly string[] {
    const distinct = [...new Set(names)];
    if (distinct.length > LIMITS.maxNamesPerAcquire)
      throw invalid(`a lock has at most ${LIMITS.maxNamesPerAcquire} names, not ${distinct.length}`);
    return distinct.map((name) => this.#names.wire(name));
  }

  #run(build: Build, timeoutMs: number, options: RunOptions = {}): Promise<Result> {
    const { isRelease = false, onLate, isReleasing, isReleasingAny } = options;
    const core = this.#core;
    if (this.#pendingCount >= core.maxPending)
      throw overloadedError(`${core.maxPending} commands of the Redis adapter are pending: wait for earlier ones`);
    let sent: { readonly session: Session; readonly operation: RedisOperation } | undefined;
    let isOver = false;
    const send = async (): Promise<Result> => {
      await this.#whenReady();
      for (;;) {
        if ((isRelease ? !core.acceptsOperations : core.isClosing) || isOver) throw closedError('not-applied');
        core.requireLevel(KEYED_LEVEL, 'the Redis adapter');
        // The operation cannot be held back like other acquires, because it would block the queue of the release.
        const mayOvertakeRelease = isReleasing?.() === true;
        const followsRelease = isReleasingAny?.() === true;
        const operation = new RedisOperation(build);
        sent = { session: core.session, operation };
        core.session.submit(operation);
        core.flushSoon();
        try {
          const result = await operation.deferred.promise;
          if (isOver) onLate?.(result);
          if (!mayOvertakeRelease || (result.token ?? 0) > 0) return result;
        } catch (error) {
          if (!operation.maySendAgainAfter(error, followsRelease)) throw error;
        }
        sent = undefined;
        await core.pause(RETRY_MS);
      }
    };
    this.#pendingCount++;
    const result = new Deferred<Result>();
    const { timers } = core;
    const response = send();
    const alarm = timers.alarmIn(timeoutMs, timers.now(), () => {
      isOver = true;
      if (sent?.operation.seq === 0) sent.session.withdraw(sent.operation);
      const outcome = (sent?.operation.seq ?? 0) === 0 ? 'not-applied' : 'unknown';
      result.reject(core.noResponse(Math.ceil(timeoutMs), outcome));
    });
    void response.finally(() => timers.waits.remove(alarm)).then(result.resolve, result.reject);
    const onEnd = (): void => void this.#pendingCount--;
    this.#latest = result.promise.then(onEnd, onEnd);
    return result.promise;
  }
}

interface Result {
  readonly token?: number;
  readonly count?: number;
}

interface RunOptions {
  /** Whether the operation is still sent while the client closes. */
  readonly isRelease?: boolean;
  /** Receives a response that arrives after the timeout. */
  readonly onLate?: (result: Result) => void;
  /** Whether a background release of one of the names is pending. A busy acquire is then sent again. */
  readonly isReleasing?: (() => boolean) | undefined;
  /** The same for any name, because that lock still counts for the quota. */
  readonly isReleasingAny?: (() => boolean) | undefined;
}

class RedisOperation extends AwaitedOperation<Result> {
  readonly message: Build;

  constructor(build: Build) {
    super();
    this.message = build;
  }

  succeeded(value: unknown): void {
    this.deferred.resolve(value as Result);
  }

  /** Whether the operation failed for a moment, and certainly had no effect. */
  maySendAgainAfter(error: unknown, followsRelease: boolean): boolean {
    if (!(error instanceof LockdError)) return false;
    const mayHaveRoom = followsRelease && error.code === 'LOCKD_OVERLOADED';
    if (!mayHaveRoom && error.code !== 'LOCKD_NO_QUORUM' && error.code !== 'LOCKD_SESSION_EXPIRED') return false;
    return this.seq === 0 || (error.outcome === 'not-applied' && !this.isRepeated);
  }
}

function checkValue(value: string): string {
  const canonical = value.length > LIMITS.maxRedisValueLength ? value : canonicalName(value);
  if (canonical.length > LIMITS.maxRedisValueLength)
    throw invalid(`the value of a lock must have at most ${LIMITS.maxRedisValueLength} characters`);
  return canonical;
}
