/** Recognizes the Lua scripts of lock libraries. No script is run. */
import { createHash } from 'node:crypto';

export interface Script {
  readonly action: 'acquire' | 'extend' | 'release';
  /** `keys`: it acts on all keys. `key`: on the first one. `database`: on all keys, and its first argument selects the database. */
  readonly form: 'keys' | 'key' | 'database';
}

/** By `fingerprintOf` the script. */
const SCRIPTS: ReadonlyMap<string, Script> = new Map<string, Script>([
  // redlock 4 and 5
  ['b6fc4bb2505025c393b5139f998fb20c', { action: 'acquire', form: 'keys' }],
  ['dcc1ccb54383b0909e3eb75df5b41611', { action: 'extend', form: 'keys' }],
  ['2b43d1b5f3e9229b742387227af7e49c', { action: 'release', form: 'keys' }],
  // @sesamecare-oss/redlock
  ['9acc552f2dd4c0bbe13ecf410f3073a8', { action: 'acquire', form: 'database' }],
  ['d4a78013f08de4b6cdc20fde527d339b', { action: 'extend', form: 'database' }],
  ['ab2956336b59b644134618b5e7222e5c', { action: 'release', form: 'database' }],
  // The Mutex of redis-semaphore
  ['f5d315ee1ce5fb1945adee81f6122814', { action: 'extend', form: 'key' }],
  ['812a9c483eac2cef2670448369a69af0', { action: 'release', form: 'key' }],
  // Verrou. Most hand-written locks use the same two scripts.
  ['e018db47d7ef5236e87acbc938ee48c6', { action: 'extend', form: 'key' }],
  ['e7658449c90ac1742bc27bf101428cd2', { action: 'release', form: 'key' }],
]);

/** A line comment, a string, a word or a single character. */
const TOKEN = /--(?!\[)[^\n]*|"[^"\\]*"|'[^'\\]*'|\w+|\S/g;
const REDIS_COMMAND = /^["'](get|set|del|exists|pexpire|select|px)["']$/i;

/** Returns what the script does, or undefined if it is unknown. */
export function recognize(lua: string): Script | undefined {
  return SCRIPTS.get(fingerprintOf(lua));
}

/** Ignores layout and comments, and the quotes and case of Redis commands. */
function fingerprintOf(lua: string): string {
  const tokens = (lua.match(TOKEN) ?? [])
    .filter((token) => !token.startsWith('--'))
    .map((token) => (REDIS_COMMAND.test(token) ? `"${token.slice(1, -1).toLowerCase()}"` : token));
  return createHash('sha256').update(tokens.join(' ')).digest('hex').slice(0, 32);
}

/** The hash by which `EVALSHA` names a script. */
export function shaOf(lua: string): string {
  return createHash('sha1').update(lua).digest('hex');
}
