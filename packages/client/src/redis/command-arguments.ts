/** Reads the arguments of Redis commands, in the forms of ioredis and of node-redis. */
import { invalid, LockdError } from '../errors/errors.ts';
import { printable } from '../support/printable.ts';
import type { RedisKeys } from './old-redis.ts';

/** Converts the options object that a command has in node-redis 4 and later to plain arguments. */
export type OptionsReader = (options: Readonly<Record<string, unknown>>) => readonly unknown[];

/** Returns the arguments as Redis would receive them. Arrays are flattened. */
export function textsOf(given: readonly unknown[], readOptions?: OptionsReader): readonly string[] {
  if (given.every((argument) => typeof argument === 'string')) return given;
  const last = given.at(-1);
  const all = readOptions !== undefined && isOptions(last) ? [...given.slice(0, -1), ...readOptions(last)] : given;
  return (all.some(Array.isArray) ? all.flat() : all).map(textOf);
}

function isOptions(value: unknown): value is Readonly<Record<string, unknown>> {
  return Object.prototype.toString.call(value) === '[object Object]';
}

function textOf(argument: unknown): string {
  if (typeof argument === 'string') return argument;
  if (typeof argument === 'number' || typeof argument === 'bigint') return String(argument);
  throw invalid(
    `arguments of Redis commands must be strings or numbers, not ${argument === null ? 'null' : typeof argument}`,
  );
}

/** Converts the `{ keys, arguments }` object of node-redis to the plain arguments of `EVAL`. */
export const scriptOptions: OptionsReader = ({ keys = [], arguments: args = [], ...others }) => {
  if (!Array.isArray(keys) || !Array.isArray(args) || Object.keys(others).length > 0)
    throw invalid('the options of a script must be { keys, arguments }, and both must be arrays');
  return [keys.length, keys, args];
};

/**
 * Converts node-redis options of `SET` to plain arguments: `{ NX: true, PX: 500 }`, or since node-redis 5 `{ condition:
 * 'NX', expiration: { type: 'PX', value: 500 } }`.
 */
export const setOptions: OptionsReader = (options) =>
  Object.entries(options).flatMap(([name, value]) => {
    if (value === undefined || value === false) return [];
    if (name === 'NX' && value === true) return [name];
    if (name === 'PX' || name === 'EX') return [name, value];
    if (name === 'condition') return [value];
    if (name === 'expiration' && isOptions(value)) return [value['type'], value['value']];
    throw unsupported(`the option ${JSON.stringify(name)} of SET, only NX, PX and EX`);
  });

/**
 * Returns the expiry of `SET key value NX [PX|EX n]` in milliseconds, or null if it has none. `NX` may also come last.
 */
export function durationOfSet(args: readonly string[]): number | null {
  const isNxFirst = args[2]?.toUpperCase() === 'NX';
  if (isNxFirst && args.length === 3) return null;
  const unit = args[isNxFirst ? 3 : 2]?.toUpperCase();
  if (args.length !== 5 || (unit !== 'PX' && unit !== 'EX') || !(isNxFirst || args[4]?.toUpperCase() === 'NX'))
    throw unsupported('SET without NX, or with other options than PX or EX');
  return integerOf(args[isNxFirst ? 4 : 3], 'the duration of a lock', 1) * (unit === 'EX' ? 1000 : 1);
}

/** Splits the arguments of a Lua script into `KEYS`, which start at `args[keysAt]`, and `ARGV`. */
export function scriptArguments(
  keyCount: string | undefined,
  args: readonly string[],
  keysAt: number,
): { readonly keys: readonly string[]; readonly others: readonly string[] } {
  const end = keysAt + Number(keyCount);
  if (!/^\d+$/.test(keyCount ?? '') || end > args.length)
    throw invalid('a script needs its number of keys (numkeys), followed by that many keys');
  return { keys: args.slice(keysAt, end), others: args.slice(end) };
}

export function keysOf(keys: readonly string[]): RedisKeys {
  return { keys, database: undefined };
}

/**
 * Returns `args` if there are exactly `count`, or at least one if `count` is undefined. Otherwise throws LOCKD_INVALID.
 */
export function counted(name: string, args: readonly string[], count?: number): readonly string[] {
  if (count === undefined ? args.length === 0 : args.length !== count)
    throw invalid(`${name} takes ${count ?? 'one or more'} arguments, not ${args.length}`);
  return args;
}

export function integerOf(text: string | undefined, what: string, least?: number): number {
  if (text !== undefined && /^-?\d+$/.test(text) && (least === undefined || Number(text) >= least)) return Number(text);
  const bound = least === undefined ? '' : ` of at least ${least}`;
  throw invalid(`${what} must be a whole number${bound}, not ${printable(String(text).slice(0, 40))}`);
}

export function unsupported(what: string): LockdError {
  const message = `lockd/redis does not support ${what}: it serves only locks, so keep a Redis client for everything else`;
  return new LockdError('LOCKD_UNSUPPORTED', message, { retryable: false, outcome: 'not-applied' });
}
