import { type BigIntStats, fstatSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import path from 'node:path';
import { StorageError } from './storage-error.ts';

/** Where LevelDB's files are, below a node's directory. */
export const DATABASE_DIRECTORY = 'log';

/** Directory that lists the open files of this process. Linux and macOS have it. */
const OPEN_FILES = '/dev/fd';

/** Directories in use, by device and inode. Every copy of this package in this thread finds the same set. */
function claimed(): Set<string> {
  const name = Symbol.for('lockd.claimed-directories');
  const shared = globalThis as unknown as Record<symbol, Set<string> | undefined>;
  shared[name] ??= new Set();
  return shared[name];
}

/**
 * Claims a directory within this process, before LevelDB opens it. Call the function it resolves to when the directory is closed.
 * Rejects with `STORAGE_LOCKED` if this process uses the directory already, under whatever path.
 *
 * LevelDB would refuse it too, but closes its `LOCK` file then. With that the system drops the lock of the whole process, and
 * another process gets into the directory.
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
    // The file was closed in the meantime. One of the listed descriptors is that of the listing itself.
    return undefined;
  }
}

async function statOf(file: string): Promise<BigIntStats | undefined> {
  return stat(file, { bigint: true }).catch(() => undefined);
}

/** The file numbers of Windows have 64 bits, so those of two directories may round to the same `number`. */
function identityOf({ dev, ino }: BigIntStats): string {
  return `${dev} ${ino}`;
}
