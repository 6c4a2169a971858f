import type { RedisPort } from '../api/redis-port.ts';
import { LockdError } from '../errors/errors.ts';

/** Runs a script in Redis. It sends the command before it returns, and never throws. */
export type Evaluate = (lua: string, keys: readonly string[], args: readonly string[]) => Promise<unknown>;

/** The keys of a command as Redis knows them. `database` is undefined for that of the connection. */
export interface RedisKeys {
  readonly keys: readonly string[];
  readonly database: number | undefined;
}

// ARGV has the database, the value and the duration. An empty database or duration is absent.
const SELECT = `if ARGV[1] ~= '' then redis.pcall('select', ARGV[1]) end`;
const SCRIPTS = {
  acquire: `${SELECT}
    if redis.call('exists', unpack(KEYS)) > 0 then return 0 end
    for _, key in ipairs(KEYS) do
      if ARGV[3] == '' then redis.call('set', key, ARGV[2]) else redis.call('set', key, ARGV[2], 'px', ARGV[3]) end
    end
    return 1`,
  extend: `${SELECT}
    for _, key in ipairs(KEYS) do if redis.call('get', key) ~= ARGV[2] then return 0 end end
    for _, key in ipairs(KEYS) do redis.call('pexpire', key, ARGV[3]) end
    return 1`,
  release: `${SELECT}
    local released = 0
    for _, key in ipairs(KEYS) do
      if redis.call('get', key) == ARGV[2] then released = released + redis.call('del', key) end
    end
    return released`,
  delete: `return redis.call('del', unpack(KEYS))`,
  get: `return redis.call('get', KEYS[1])`,
};

/** The Redis that a migration still locks in. Every call settles within its timeout. */
export class OldRedis {
  readonly #evaluate: Evaluate;
  readonly #port: RedisPort;

  constructor(evaluate: Evaluate, port: RedisPort) {
    this.#evaluate = evaluate;
    this.#port = port;
  }

  /** Calls `onLateGrant` if the lock is granted after the timeout, as when ioredis reconnects and sends its queue. */
  async acquire(keys: RedisKeys, value: string, durationMs: number | null, onLateGrant: () => void): Promise<boolean> {
    const isGranted = this.#send('acquire', keys, [value, durationMs ?? '']).then((result) => Number(result) === 1);
    try {
      return await this.#bounded(isGranted);
    } catch (error) {
      isGranted.then((isLate) => isLate && onLateGrant()).catch(() => {});
      throw error;
    }
  }

  async extend(keys: RedisKeys, value: string, durationMs: number, timeoutMs: number): Promise<boolean> {
    return Number(await this.#bounded(this.#send('extend', keys, [value, durationMs]), timeoutMs)) === 1;
  }

  /** Resolves with the number of keys that were deleted. A `value` of null matches any. */
  async release(keys: RedisKeys, value: string | null): Promise<number> {
    const response = value === null ? this.#send('delete', keys, []) : this.#send('release', keys, [value]);
    return Number(await this.#bounded(response));
  }

  async get(key: string): Promise<string | null> {
    return (await this.#bounded(this.#send('get', { keys: [key], database: undefined }, []))) as string | null;
  }

  #send(
    script: keyof typeof SCRIPTS,
    { keys, database }: RedisKeys,
    args: readonly (string | number)[],
  ): Promise<unknown> {
    const response = this.#evaluate(SCRIPTS[script], keys, [database ?? '', ...args].map(String));
    return response.catch((cause: unknown) => {
      throw failure(`failed: ${cause instanceof Error ? cause.message : String(cause)}`, cause);
    });
  }

  #bounded<Value>(response: Promise<Value>, timeoutMs: number = this.#port.requestTimeoutMs): Promise<Value> {
    return this.#port.within(timeoutMs, response, () => failure(`did not respond within ${Math.ceil(timeoutMs)} ms`));
  }
}

function failure(what: string, cause?: unknown): LockdError {
  const message = `the Redis in \`also\` ${what}`;
  return new LockdError('LOCKD_OUTCOME_UNKNOWN', message, { retryable: true, outcome: 'unknown', cause });
}
