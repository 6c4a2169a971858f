import type { LockClient } from '../api/lock-client.ts';
import { checkNames, type Kinds } from '../api/option-names.ts';
import { REDIS_PORT, type RedisPort } from '../api/redis-port.ts';
import { settledAs } from '../errors/deferred.ts';
import { invalid, LockdError } from '../errors/errors.ts';
import { printable } from '../protocol/index.ts';
import { LockStore } from './lock-store.ts';
import { OldRedis, type RedisKeys } from './old-redis.ts';
import { evaluatorOf, type RedisClient } from './redis-client.ts';
import { recognize, type Script, shaOf } from './scripts.ts';

/** Options of `redisForLocks`. */
export interface RedisForLocksOptions {
  /**
   * The client of the Redis server that has held the locks so far. Set it in the first deploy of a migration from
   * Redis to lockd. Every lock is then taken in both Redis and lockd.
   */
  readonly also?: RedisClient | undefined;
  /**
   * Receives every failure, because lock libraries report failures as "busy".
   *
   * @defaultValue a process warning, at most once a minute for each error code
   */
  readonly onError?: ((error: LockdError) => void) | undefined;
}

/**
 * The methods of the Redis adapter that an application calls itself. The adapter's other methods are for lock
 * libraries.
 */
export interface RedisForLocks {
  /**
   * Resolves with the fencing token of the lock `name`, if that lock is held with `value`: the value that the lock
   * library stored to identify the holder. Otherwise resolves with undefined.
   */
  tokenOf(name: string, value: string): Promise<number | undefined>;
  /**
   * Waits for pending commands, at most for `requestTimeout`. It closes neither the lockd client nor the Redis client
   * in the `also` option.
   */
  quit(): Promise<'OK'>;
}

const OPTIONS: Kinds<RedisForLocksOptions> = { also: 'any', onError: 'any' };
const WARN_EVERY_MS = 60_000;
/** Hashes of scripts that one adapter remembers. A library whose hash is unknown sends the text. */
const MAX_SCRIPTS = 100;
/** Lowercase properties that are no Redis commands, and that programs probe for. */
const NOT_COMMANDS = /^(then|catch|finally|options|status|length|size|name|inspect|prototype)$/;

/**
 * Returns an adapter that you pass to a Redis lock library in place of its Redis client, so that the library takes its
 * locks in lockd. It works with `redlock` 4 and 5, `@sesamecare-oss/redlock`, the Mutex of `redis-semaphore`, and
 * Verrou, and supports only their lock commands. If a library accepts an array of Redis clients, pass an array with
 * exactly one adapter.
 *
 * The TypeScript declarations of these libraries require the `Redis` class of ioredis, which no other type can
 * satisfy. So the result has the type `any`, unless you pass that class as the type argument:
 * `redisForLocks<Redis>(client)`.
 *
 * @example
 * ```ts
 * const redlock = new Redlock([redisForLocks(client)]);
 * ```
 */
// oxlint-disable-next-line typescript/no-explicit-any -- see above
export function redisForLocks<Redis = any>(client: LockClient, options?: RedisForLocksOptions): Redis & RedisForLocks {
  const port = (client as unknown as Readonly<Record<symbol, RedisPort>> | undefined)?.[REDIS_PORT];
  if (port === undefined)
    throw invalid('redisForLocks(client) needs a client of lockd 0.3 or later: await connect() or embed() first');
  if (options !== undefined && (typeof options !== 'object' || (options !== null && 'eval' in options)))
    throw invalid('the options of redisForLocks must be an object, like { also: redis }');
  checkNames('redisForLocks', OPTIONS, options, true);
  const { also, onError = warnings(port) } = options ?? {};
  if (also !== undefined && typeof also?.eval !== 'function')
    throw invalid('`also` must be one Redis client, such as an instance of ioredis');
  if (typeof onError !== 'function') throw invalid('`onError` must be a function');
  const report = (error: unknown): void => {
    try {
      onError(error as LockdError);
    } catch (hookError) {
      process.emitWarning(`onError of redisForLocks threw ${printable(String(hookError))}`, { type: 'LockdWarning' });
    }
  };
  const store = new LockStore(port, also && new OldRedis(evaluatorOf(also), port), report);
  return adapterFor(store, port, report) as Redis & RedisForLocks;
}

function warnings(port: RedisPort): (error: LockdError) => void {
  const ages = new Map<string, () => number>();
  return ({ code, message }) => {
    if ((ages.get(code)?.() ?? WARN_EVERY_MS) < WARN_EVERY_MS) return;
    ages.set(code, port.stopwatch());
    process.emitWarning(`a command of lockd/redis failed: ${message}`, { type: 'LockdWarning', code });
  };
}

type Handler = (args: readonly string[]) => Promise<unknown>;
type Callback = (error: unknown, result?: unknown) => unknown;

/** Thrown for an `EVALSHA` with an unknown hash. It is no failure: the library then sends the script. */
class NoScript extends Error {}

function adapterFor(store: LockStore, port: RedisPort, report: (error: unknown) => void): object {
  const scripts = new Map<string, Script>();
  const pending = new Set<Promise<unknown>>();

  /** Accepts the calling conventions of ioredis: nested arrays, numbers, and a callback at the end. */
  const command =
    (handler: Handler) =>
    (...given: readonly unknown[]): Promise<unknown> => {
      const callback = typeof given.at(-1) === 'function' ? (given.at(-1) as Callback) : undefined;
      const run = async (): Promise<unknown> => {
        let response: Promise<unknown> | undefined;
        try {
          response = handler((callback === undefined ? given : given.slice(0, -1)).flat().map(textOf));
          pending.add(response);
          return await response;
        } catch (error) {
          if (!(error instanceof NoScript)) report(error);
          throw error;
        } finally {
          if (response !== undefined) pending.delete(response);
        }
      };
      const result = settledAs(run(), []);
      // The callback's result is dropped. Redlock 4 returns a promise that rejects whenever the lock is busy.
      if (callback !== undefined)
        void result.then(
          (value) => void callback(null, value),
          (error: unknown) => void callback(error),
        );
      return result;
    };

  const evaluate = (lua: string, args: readonly string[]): Promise<number> => {
    const script = recognize(lua);
    if (script === undefined)
      throw unsupported(`the script that begins with ${JSON.stringify(lua.trim().slice(0, 60))}`);
    if (scripts.size < MAX_SCRIPTS) scripts.set(shaOf(lua), script);
    return runScript(store, script, args);
  };

  const refuseBatch = (name: string) => (): never => {
    const error = unsupported(name);
    report(error);
    throw error;
  };

  const adapter: Record<string, unknown> = {
    eval: command(async ([lua = '', ...args]) => await evaluate(lua, args)),
    evalsha: command(async ([sha = '', ...args]) => {
      const script = scripts.get(sha.toLowerCase());
      if (script !== undefined) return await runScript(store, script, args);
      port.expectCommand();
      throw new NoScript('NOSCRIPT lockd/redis does not know this hash: use EVAL');
    }),
    defineCommand(name: string, { lua, numberOfKeys }: { readonly lua: string; readonly numberOfKeys?: number }): void {
      const script = recognize(lua);
      adapter[name] = command(async (given) => {
        const args = numberOfKeys === undefined ? given : [String(numberOfKeys), ...given];
        return await (script === undefined ? evaluate(lua, args) : runScript(store, script, args));
      });
    },
    set: command(async ([key = '', value = '', ...flags]) =>
      (await store.acquire(keysOf([key]), value, durationOfSet(flags))) ? 'OK' : null,
    ),
    setnx: command(async (args) => {
      const [key = '', value = ''] = counted('SETNX', args, 2);
      return Number(await store.acquire(keysOf([key]), value, null));
    }),
    get: command(async (args) => await store.get(counted('GET', args, 1)[0] as string)),
    exists: command(async (args) => {
      const values = await Promise.all(counted('EXISTS', args).map((key) => store.get(key)));
      return values.filter((value) => value !== null).length;
    }),
    del: command(async (args) => await store.release(keysOf(counted('DEL', args)), null)),
    tokenOf: command(async (args) => {
      const [name = '', value = ''] = counted('tokenOf', args, 2);
      return await store.tokenOf(name, value);
    }),
    // Programs rely on this to finish a release that they do not await.
    quit: command(async () => {
      await port.within(port.requestTimeoutMs, Promise.allSettled(pending), () => new Error('timeout')).catch(() => {});
      return 'OK';
    }),
    disconnect: () => {},
    // Their callers chain calls on the result, so a rejected promise would go unhandled.
    multi: refuseBatch('MULTI'),
    pipeline: refuseBatch('pipelines'),
  };
  // Applications listen to the events of their Redis client. The adapter has none.
  for (const name of ['on', 'once', 'off', 'addListener', 'removeListener']) adapter[name] = () => adapter;
  const otherCommands = new Proxy(
    {},
    {
      get(target, name): unknown {
        if (name in target || typeof name !== 'string' || !/^[a-z]+$/.test(name) || NOT_COMMANDS.test(name))
          return Reflect.get(target, name);
        return (...given: readonly unknown[]) =>
          command(() => Promise.reject(unsupported(name.toUpperCase())))(
            ...given.filter((argument) => typeof argument === 'function'),
          );
      },
    },
  );
  return Object.setPrototypeOf(adapter, otherCommands) as object;
}

/** `args` are those of `EVAL` after the script. Resolves with what the script would return. */
async function runScript(store: LockStore, { action, form }: Script, args: readonly string[]): Promise<number> {
  const [count = '', ...rest] = args;
  if (!/^\d+$/.test(count) || Number(count) > rest.length)
    throw invalid('a script needs its number of keys (numkeys), followed by that many keys');
  const given = rest.splice(0, Number(count));
  const database = form === 'database' ? wholeNumber(rest.shift(), 'the database', 0) : undefined;
  const keys: RedisKeys = { keys: form === 'key' ? given.slice(0, 1) : given, database };
  const [value, duration] = rest;
  if (value === undefined) throw invalid('a script needs the value of the lock as an argument after its keys');
  if (given.length === 0) return 0;
  if (action === 'release') return await store.release(keys, value);
  const isDone = await store[action](keys, value, wholeNumber(duration, 'the duration of a lock', 1));
  return isDone ? keys.keys.length : 0;
}

/** Returns the milliseconds of `SET key value NX PX|EX n`. The flags may come in either order. */
function durationOfSet(flags: readonly string[]): number {
  const [unit, amount, ...others] = flags.map((flag) => flag.toUpperCase()).filter((flag) => flag !== 'NX');
  if (flags.length !== 3 || others.length > 0 || (unit !== 'PX' && unit !== 'EX'))
    throw unsupported('SET without NX and either PX or EX');
  return wholeNumber(amount, 'the duration of a lock', 1) * (unit === 'EX' ? 1000 : 1);
}

function keysOf(keys: readonly string[]): RedisKeys {
  return { keys, database: undefined };
}

/** Checks that there are `count` arguments, or at least one. */
function counted(name: string, args: readonly string[], count?: number): readonly string[] {
  if (count === undefined ? args.length === 0 : args.length !== count)
    throw invalid(`${name} takes ${count ?? 'one or more'} arguments, not ${args.length}`);
  return args;
}

function wholeNumber(text: string | undefined, what: string, least: number): number {
  if (text === undefined || !/^\d+$/.test(text) || Number(text) < least)
    throw invalid(`${what} must be a whole number of at least ${least}, not ${String(text)}`);
  return Number(text);
}

function textOf(argument: unknown): string {
  if (typeof argument === 'string') return argument;
  if (typeof argument === 'number' || typeof argument === 'bigint') return String(argument);
  throw invalid(
    `arguments of Redis commands must be strings or numbers, not ${argument === null ? 'null' : typeof argument}`,
  );
}

function unsupported(what: string): LockdError {
  const message = `lockd/redis does not support ${what}: it serves only locks, so keep a Redis client for everything else`;
  return new LockdError('LOCKD_UNSUPPORTED', message, { retryable: false, outcome: 'not-applied' });
}
