/** The operations that the Redis adapter (../redis) needs of a client. */
import type { ClientCore } from '../core/client-core.ts';
import { Deferred } from '../errors/deferred.ts';
import { invalid } from '../errors/errors.ts';
import { canonicalName, LIMITS, originalName, type RedisEntry } from '../protocol/index.ts';
import { elapsedMs } from '../time/lease-clock.ts';
import type { Names } from './names.ts';
import { lossesFirst } from './public-calls.ts';

/** The key of a client's `RedisPort`. It is registered, because the adapter may belong to another copy of the SDK. */
export const REDIS_PORT: symbol = Symbol.for('lockd.redisPort');

interface Result {
  readonly token?: number;
  readonly count?: number;
}

/**
 * Each method rejects with a `LockdError`. Commands are sent in the order of their calls, and a read observes all
 * earlier commands. A command whose outcome is unknown is never sent on another session.
 */
export class RedisPort {
  readonly #core: ClientCore;
  readonly #names: Names;

  static {
    lossesFirst(RedisPort, (port) => port.#core.timers);
  }

  constructor(core: ClientCore, names: Names) {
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
    if (!this.#core.isClosing) this.#core.delayClose(this.#core.timers.endOfTurn());
  }

  /** Resolves with the fencing token, or with 0 if a name is taken. A grant that arrives after the timeout is released. */
  async acquire(names: readonly string[], value: string, leaseMs: number | null): Promise<number> {
    const onLateResponse = (late: unknown): void => {
      const { token = 0 } = late as Result;
      if (token > 0) this.release(names, value, token).catch(() => {});
    };
    const fields = [this.#wire(names), checkValue(value), leaseMs] as const;
    const { token = 0 } = (await this.#core.calls.call('redis-acquire', fields, { onLateResponse })) as Result;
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
    const fields = [this.#wire(names), checkValue(value), token, leaseMs] as const;
    const { count = 0 } = (await this.#core.calls.call('redis-extend', fields, { timeoutMs })) as Result;
    return count > 0;
  }

  /** Resolves with the number of names that were released. A `value` of null matches every lock of the adapter. */
  async release(names: readonly string[], value: string | null, token: number | null): Promise<number> {
    const wireNames = this.#wire(names);
    const { calls } = this.#core;
    const released =
      value === null
        ? calls.call('redis-delete', [wireNames])
        : calls.call('redis-release', [wireNames, checkValue(value), token]);
    const { count = 0 } = (await released) as Result;
    return count;
  }

  /** Resolves with null if the name is free. */
  async get(name: string): Promise<RedisEntry | null> {
    const entry = (await this.#core.calls.call('redis-get', [this.#names.wire(name)])) as RedisEntry | null;
    return entry === null || entry.value === null ? entry : { ...entry, value: originalName(entry.value) };
  }

  #wire(names: readonly string[]): readonly string[] {
    const distinct = [...new Set(names)];
    if (distinct.length > LIMITS.maxNamesPerAcquire)
      throw invalid(`a lock has at most ${LIMITS.maxNamesPerAcquire} names, not ${distinct.length}`);
    return distinct.map((name) => this.#names.wire(name));
  }
}

function checkValue(value: string): string {
  const canonical = value.length > LIMITS.maxRedisValueLength ? value : canonicalName(value);
  if (canonical.length > LIMITS.maxRedisValueLength)
    throw invalid(`the value of a lock must have at most ${LIMITS.maxRedisValueLength} characters`);
  return canonical;
}
