/**
 * `@lockd/raft/system`: helpers for the process and the file system. Importing it loads neither Raft nor LevelDB.
 *
 * This entry point is not published, so it may change.
 */

import { fdatasync, fsync } from 'node:fs';
import { type FileHandle, open, rename } from 'node:fs/promises';
import { loadAddon } from '#level-addon';
import { pause } from '../node/clock.ts';

export { claimDirectory } from './directory-claim.ts';
export { StorageError } from './storage-error.ts';

/** By default, a node reports `disk-full` below this much free space. */
export const MIN_FREE_BYTES: number = 128 * 1024 * 1024;

/** Flags whose value is a module that Node.js runs before the program. */
const PRELOAD_FLAGS: ReadonlySet<string> = new Set([
  '-r',
  '--require',
  '--import',
  '--loader',
  '--experimental-loader',
]);
/**
 * One argument of `NODE_OPTIONS`. Only spaces separate arguments, and a backslash escapes only between double quotes.
 */
const ARGUMENT = /(?:"(?:\\.|[^"\\])*"?|[^ "])+/gs;
const QUOTED = /"((?:\\.|[^"\\])*)"?/gs;
const RENAME_RETRIES_MS = [10, 40, 150, 600, 2200];

/**
 * Returns a copy of `environment` for a thread or child process of lockd. Its `NODE_OPTIONS` has no preloads or
 * loaders, which may open ports, start timers or replace `node:fs`. All other flags, such as heap limits, keep their
 * spelling.
 */
export function withoutPreloads(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const copy = { ...environment };
  for (const [name, value] of Object.entries(copy)) {
    // Windows ignores the case of variable names.
    if (value === undefined || name.toUpperCase() !== 'NODE_OPTIONS') continue;
    const written = (value.match(ARGUMENT) ?? []).filter((argument) => unquoted(argument) !== '');
    copy[name] = withoutPreloadFlags(written).join(' ');
  }
  return copy;
}

function withoutPreloadFlags(args: readonly string[]): string[] {
  const kept: string[] = [];
  for (let index = 0; index < args.length; index++) {
    const argument = args[index] as string;
    const [flag = '', ...inlineValue] = unquoted(argument).split('=');
    if (!PRELOAD_FLAGS.has(flag.replaceAll('_', '-'))) kept.push(argument);
    else if (inlineValue.length === 0) index++;
  }
  return kept;
}

function unquoted(argument: string): string {
  return argument.replace(QUOTED, (_, text: string) => text.replace(/\\(.)/gs, '$1'));
}

/** Makes a file's content durable. The handle must be open for writing, because Windows refuses any other. */
export function syncFile(handle: FileHandle, method: 'sync' | 'datasync' = 'sync'): Promise<void> {
  try {
    return handle[method]();
  } catch {
    // Fall back to the callback API. Yarn's Plug'n'Play replaces `FileHandle` by a class whose sync methods throw
    // synchronously, which those of Node.js never do.
    const sync = method === 'sync' ? fsync : fdatasync;
    return new Promise((resolve, reject) => sync(handle.fd, (error) => (error === null ? resolve() : reject(error))));
  }
}

/** Syncs a directory, so that new and renamed files are durable. Does nothing on Windows, which cannot do that. */
export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === 'win32') return;
  const handle = await open(directory, 'r');
  try {
    await syncFile(handle);
  } finally {
    await handle.close();
  }
}

/**
 * Renames a file. Windows refuses that while another program, such as a virus scanner, has either file open, so it is
 * retried there.
 */
export async function replaceFile(from: string, to: string): Promise<void> {
  for (const delayMs of process.platform === 'win32' ? RENAME_RETRIES_MS : []) {
    try {
      return await rename(from, to);
    } catch (error) {
      if (!['EPERM', 'EACCES', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
    await pause(delayMs);
  }
  return rename(from, to);
}

/**
 * Loads LevelDB in this thread. Call it before a worker thread opens a log: Node.js unloads a native addon with the
 * last thread that has loaded it, although LevelDB's own background thread never ends.
 */
export async function loadLevelDb(): Promise<void> {
  await loadAddon();
}
