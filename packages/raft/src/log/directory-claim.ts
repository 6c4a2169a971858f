import { type BigIntStats, fstatSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import path from 'node:path';
import { StorageError } from './storage-error.ts';

/** Name of the subdirectory of a node's directory that has LevelDB's files. */
export const DATABASE_DIRECTORY = 'log';

/** Directory that lists the open files of this process. Linux and macOS have it. */
const OPEN_FILES = '/dev/fd';

/** Returns the set of data directories in use, by device and inode. All copies of this package in a thread share it. */
function claimed(): Set<string> {
  const name = Symbol.for('lockd.claimed-directories');
  const shared = globalThis as unknown as Record<symbol, Set<string> | undefined>;
  shared[name] ??= new Set();
  return shared[name];
}

/**
 * Claims a directory within this process, before LevelDB opens it. Resolves to a function that releases the claim.
 * Rejects with `STORAGE_LOCKED` if this process already uses the directory, under any path.
 *
 * LevelDB would refuse a second open too, but would then close its `LOCK` file. That drops the POSIX lock of the whole
 * process, so another process could open the directory.
 */
export async function claimDirectory(directory: string): Promise<() => void> {
  const found = await statOf(directory);
  // A directory that does not exist cannot be in use.
  if (found === undefined) return () => undefined;
  const name = identityOf(found);
  const claims = claimed();
  if (claims.has(name)) throw inUse(directory);
  claims.add(name);
  try {
    // Other threads have their own set of claims, but share this process's open files.
    if (await isLockedHere(path.join(directory, DATABASE_DIRECTORY, 'LOCK'))) throw inUse(directory);
  } catch (error) {
    claims.delete(name);
    throw error;
  }
  return () => claims.delete(name);
}

function inUse(directory: string): StorageError {
  return new StorageError(
    'STORAGE_LOCKED',
    `another node in this process already uses the data directory ${directory}`,
  );
}

/** Whether this process holds LevelDB's lock. The file must not be opened to find out: closing it drops the lock. */
async function isLockedHere(lockFile: string): Promise<boolean> {
  // On Windows the lock belongs to one handle, so LevelDB can refuse a second thread without dropping it.
  if (process.platform === 'win32') return false;
  const found = await statOf(lockFile);
  if (found === undefined) return false;
  for (const descriptor of await readdir(OPEN_FILES).catch(() => [])) {
    const open = openFile(Number(descriptor));
    if (open !== undefined && identityOf(open) === identityOf(found) && (await isOwnLock(descriptor))) return true;
  }
  return false;
}

/** Whether this process has locked the open file. On Linux a child process inherits the file, but not the lock. */
async function isOwnLock(descriptor: string): Promise<boolean> {
  if (process.platform !== 'linux') return true;
  const details = await readFile(`/proc/self/fdinfo/${descriptor}`, 'utf8').catch(() => '');
  return /^lock:/m.test(details);
}

function openFile(descriptor: number): BigIntStats | undefined {
  try {
    return fstatSync(descriptor, { bigint: true });
  } catch {
    // The descriptor was closed after it was listed. That always happens to the one that `readdir` itself used.
    return undefined;
  }
}

async function statOf(file: string): Promise<BigIntStats | undefined> {
  return stat(file, { bigint: true }).catch(() => undefined);
}

/**
 * Identifies a file by device and inode. Uses bigints, because Windows' 64-bit inodes may round to the same `number`.
 */
function identityOf({ dev, ino }: BigIntStats): string {
  return `${dev} ${ino}`;
}
