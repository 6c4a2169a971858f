import type { RedisPort } from '../api/redis-port.ts';
import { LockdError } from '../errors/errors.ts';
import { thrownText } from '../support/thrown.ts';

/** Runs a script in Redis. It sends the command before it returns, and never throws. */
export type Evaluate = (lua: string, keys: readonly string[], args: readonly string[]) => Promise<unknown>;

/** The keys of a command as Redis knows them. If `database` is undefined, the connection's current database applies. */
export interface RedisKeys {
  readonly keys: readonly string[];
  readonly database: number | undefined;
}

// Lua code that selects the database. In all scripts here, ARGV is the database, the lock's value, and then the
// script's own arguments. An empty argument counts as absent.
const SELECT = `if ARGV[1] ~= '' then redis.pcall('select', ARGV[1]) end`;
// Lua code that sets `now` to the Redis server's time in milliseconds, or to 1 if the server does not allow TIME.
// Before Redis 5, writes after TIME need `replicate_commands`.
const NOW = `local now = 1
    if redis.replicate_commands then redis.replicate_commands() end
    local time = redis.pcall('time')
    if time[1] then now = time[1] * 1000 + math.floor(time[2] / 1000) end`;
/**
 * Returns Lua code that makes a delayed command do nothing after the lease's `end`. Redis has no fencing tokens, and
 * after that time the same value may belong to another holder.
 */
const unlessAfter = (end: string): string => `if ${end} and now >= tonumber(${end}) then return 0 end`;
const SCRIPTS = {
  acquire: `${SELECT}
    ${NOW}
    if redis.call('exists', unpack(KEYS)) > 0 then return 0 end
    for _, key in ipairs(KEYS) do
      if ARGV[3] == '' then redis.call('set', key, ARGV[2]) else redis.call('set', key, ARGV[2], 'px', ARGV[3]) end
    end
    return now`,
  extend: `${SELECT}
    ${NOW}
    ${unlessAfter('ARGV[4]')}
    for _, key in ipairs(KEYS) do if redis.call('get', key) ~= ARGV[2] then return 0 end end
    for _, key in ipairs(KEYS) do redis.call('pexpire', key, ARGV[3]) end
    return now`,
  prolong: `${SELECT}
    local found = 0
    for _, key in ipairs(KEYS) do
      local rest = redis.call('pttl', key)
      if rest ~= -2 then found = found + 1 end
      if rest >= 0 and rest < tonumber(ARGV[3]) then redis.call('pexpire', key, ARGV[3]) end
    end
    return found`,
  release: `${SELECT}
    ${NOW}
    ${unlessAfter('ARGV[3]')}
    local released = 0
    for _, key in ipairs(KEYS) do
      if redis.call('get', key) == ARGV[2] then released = released + redis.call('del', key) end
    end
    return released`,
  delete: `return redis.call('del', unpack(KEYS))`,
  get: `return redis.call('get', KEYS[1])`,
  ttl: `return redis.call('pttl', KEYS[1])`,
};

/**
 * A lease that Redis has acknowledged. Until it ends, the key and value identify this acquisition, even if all holders
 * use the same value.
 */
export class RedisLease {
  /**
   * When the lease ends, on the Redis server's clock. Undefined for a lock without expiry, or if Redis did not report
   * its time.
   */
  readonly end: number | undefined;
  readonly #ageMs: () => number;
  #durationMs: number;

  /** `start` is the Redis server's time that the acquire or extend script returned, or 1 if that is unknown. */
  constructor(start: number, ageMs: () => number, durationMs: number | null) {
    this.end = start === 1 || durationMs === null ? undefined : start + durationMs;
    this.#ageMs = ageMs;
    this.#durationMs = durationMs ?? Number.POSITIVE_INFINITY;
  }

  /** A lower bound of the time that is left of the lease. */
  get restMs(): number {
    return this.#durationMs - this.#ageMs();
  }

  mayEndIn(durationMs: number): void {
    this.#durationMs = Math.min(this.#durationMs, this.#ageMs() + durationMs);
  }
}

/**
 * The Redis server in which locks are also taken during a migration to lockd. Every call settles within its timeout. A
 * command that is given a lease as `during` has no effect if it arrives after that lease has ended.
 */
export class OldRedis {
  readonly #evaluate: Evaluate;
  readonly #port: RedisPort;

  constructor(evaluate: Evaluate, port: RedisPort) {
    this.#evaluate = evaluate;
    this.#port = port;
  }

  /**
   * Resolves with undefined if a key is taken. Calls `onLateGrant` if the lock is granted after the timeout, as when
   * ioredis reconnects and sends its queue.
   */
  async acquire(
    keys: RedisKeys,
    value: string,
    durationMs: number | null,
    onLateGrant: (lease: RedisLease) => void,
  ): Promise<RedisLease | undefined> {
    const granted = this.#lease('acquire', keys, value, durationMs, undefined);
    try {
      return await this.#bounded(granted);
    } catch (error) {
      granted.then((lease) => lease !== undefined && onLateGrant(lease)).catch(() => {});
      throw error;
    }
  }

  /**
   * Extends the lock in Redis, and resolves with its new lease. Resolves with undefined unless every key is set to
   * `value`.
   */
  extend(
    keys: RedisKeys,
    value: string,
    durationMs: number,
    during: RedisLease | undefined,
    timeoutMs: number,
  ): Promise<RedisLease | undefined> {
    return this.#bounded(this.#lease('extend', keys, value, durationMs, during), timeoutMs);
  }

  /** Makes the keys last at least `durationMs`, whoever holds them. Resolves with whether any of them exists. */
  async prolong(keys: RedisKeys, durationMs: number): Promise<boolean> {
    return Number(await this.#bounded(this.#send('prolong', keys, ['', durationMs]))) > 0;
  }

  /** Resolves with the number of keys that were deleted. A `value` of null matches any. */
  async release(keys: RedisKeys, value: string | null, during: RedisLease | undefined): Promise<number> {
    if (during !== undefined && during.restMs <= 0) return 0;
    const response =
      value === null ? this.#send('delete', keys, []) : this.#send('release', keys, [value, ...endOf(during)]);
    return Number(await this.#bounded(response));
  }

  /**
   * Resolves with the milliseconds until the key expires, which may be infinite, or with undefined if there is no key.
   */
  async ttl(key: string): Promise<number | undefined> {
    const ttl = Number(await this.#bounded(this.#send('ttl', { keys: [key], database: undefined }, [])));
    if (ttl === -1) return Number.POSITIVE_INFINITY;
    return ttl >= 0 ? ttl : undefined;
  }

  async get(key: string): Promise<string | null> {
    return (await this.#bounded(this.#send('get', { keys: [key], database: undefined }, []))) as string | null;
  }

  async #lease(
    script: 'acquire' | 'extend',
    keys: RedisKeys,
    value: string,
    durationMs: number | null,
    during: RedisLease | undefined,
  ): Promise<RedisLease | undefined> {
    const ageMs = this.#port.stopwatch();
    const start = Number(await this.#send(script, keys, [value, durationMs ?? '', ...endOf(during)]));
    return start >= 1 ? new RedisLease(start, ageMs, durationMs) : undefined;
  }

  #send(
    script: keyof typeof SCRIPTS,
    { keys, database }: RedisKeys,
    args: readonly (string | number)[],
  ): Promise<unknown> {
    const response = this.#evaluate(SCRIPTS[script], keys, [database ?? '', ...args].map(String));
    return response.catch((cause: unknown) => {
      throw failure(`failed: ${thrownText(cause)}`, cause);
    });
  }

  #bounded<Value>(response: Promise<Value>, timeoutMs: number = this.#port.requestTimeoutMs): Promise<Value> {
    return this.#port.within(timeoutMs, response, () => failure(`did not respond within ${Math.ceil(timeoutMs)} ms`));
  }
}

function endOf(lease: RedisLease | undefined): readonly number[] {
  return lease?.end === undefined ? [] : [lease.end];
}

function failure(what: string, cause?: unknown): LockdError {
  const message = `the Redis in \`also\` ${what}`;
  return new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: true, outcome: 'unknown', cause });
}
