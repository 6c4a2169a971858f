import { lstatSync, mkdirSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import module from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Node.js keeps a file for each path of a module, and deletes none. Many deploy tools use a new path each time. */
const MAX_CACHED_FILES = 300;
const OPEN_TO_OTHERS = 0o077;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/** Deno has neither function. */
const { enableCompileCache, flushCompileCache } = module as Partial<typeof module>;

/** Runs `load` with the compile cache of Node.js, if it is available. Other threads are not affected. */
export async function withCompileCache(load: () => Promise<unknown>): Promise<void> {
  const isEnabled = enable();
  await load();
  // Node.js would wait for the thread's end, which a killed process never reaches.
  if (isEnabled) flushCompileCache?.();
}

function enable(): boolean {
  const { NODE_COMPILE_CACHE: ownCache = '', NODE_DISABLE_COMPILE_CACHE: disabled } = process.env;
  if (enableCompileCache === undefined || ownCache !== '' || disabled !== undefined) return false;
  try {
    // Windows has no user IDs, so the directory's owner cannot be checked there.
    const uid = process.geteuid?.();
    const directory = uid === undefined ? undefined : cacheDirectoryIn(tmpdir(), uid);
    if (directory !== undefined) enableCompileCache(directory);
    return directory !== undefined;
  } catch {
    // The file system may be read-only. The cache only saves time.
    return false;
  }
}

/**
 * Creates the user's cache directory, and empties it if it is full. Returns undefined if another user could change it,
 * because its files are executed. Throws file system errors.
 */
export function cacheDirectoryIn(temporary: string, uid: number): string | undefined {
  const parent = realpathSync(temporary);
  if (!protectsEntries(parent, uid)) return undefined;
  const directory = join(parent, `lockd-compile-cache-${uid}`);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const found = lstatSync(directory);
  if (!found.isDirectory() || found.uid !== uid || (found.mode & OPEN_TO_OTHERS) !== 0) return undefined;
  if (readdirSync(directory, { recursive: true }).length > MAX_CACHED_FILES)
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true, force: true });
  return directory;
}

/** Whether only root and this user can replace the user's entries in the directory, or the directory itself. */
function protectsEntries(directory: string, uid: number): boolean {
  const { uid: owner, mode } = lstatSync(directory);
  if ((owner !== 0 && owner !== uid) || ((mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0)) return false;
  return directory === dirname(directory) || protectsEntries(dirname(directory), uid);
}
