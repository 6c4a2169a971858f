import { realpathSync, statSync } from 'node:fs';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { StorageError } from '@lockd/raft/node';
import { giveToOwner } from './directory-owner.ts';
import { NodeStartError } from './node-error.ts';

/** Only the owner may read the data directory. The log has the names of all locks, and the secrets of sessions. */
const PRIVATE = 0o700;
const READ_BY_ALL = 0o004;
/** Permission for all users to enter a directory. */
const ENTERED_BY_ALL = 0o001;
/** Maximum number of directory entries to search for data directories. */
const MAX_CANDIDATES = 1000;

/** Returns the directory of the log in a node's data directory. */
export function logDirectory(dataDir: string): string {
  return join(dataDir, 'raft');
}

/** Whether a node has ever stored anything in this data directory. Rejects with file system errors. */
export async function isInUse(dataDir: string): Promise<boolean> {
  const names = await readdir(logDirectory(dataDir)).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  return names.length > 0;
}

/**
 * Finds the data directories that the user may have meant by `directory`: its parent, or its children, as with `lockd
 * cluster`.
 */
export async function directoriesNear(directory: string): Promise<readonly string[]> {
  const around = dirname(directory);
  const inside = await readdir(directory).catch(() => []);
  const candidates = [
    ...(logDirectory(around) === directory ? [around] : []),
    ...inside.slice(0, MAX_CANDIDATES).map((name) => join(directory, name)),
  ];
  const areUsed = await Promise.all(candidates.map((candidate) => isInUse(candidate).catch(() => false)));
  return candidates.filter((_, position) => areUsed[position]);
}

/**
 * Creates the data directory of a node. Keeps the permissions of existing directories. Rejects with a {@link
 * NodeStartError}.
 */
export async function makeDataDirectory(dataDir: string): Promise<void> {
  try {
    const firstMade = await mkdir(logDirectory(dataDir), { recursive: true, mode: PRIVATE });
    // A new data directory stays root's, so that the owner of its parent does not get the secrets of root's node.
    if (firstMade !== undefined) giveToOwner(logDirectory(dataDir));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const isBlocked = code === 'ENOTDIR' || code === 'EEXIST';
    const reason = isBlocked ? 'a component of its path is a file or a dangling symbolic link' : message;
    throw new NodeStartError('data-directory', `${dataDir} cannot be created: ${reason}`, error);
  }
}

/** Makes all files that this process creates readable only by their owner. LevelDB has no option for this. */
export function restrictUmask(): void {
  process.umask(0o077);
}

/** Whether the directory permissions let every user of this machine enter the log's directory. */
export async function isOpenToAll(dataDir: string): Promise<boolean> {
  if (!hasPermissionBits()) return false;
  const directories = await Promise.all([dataDir, logDirectory(dataDir)].map((directory) => stat(directory)));
  return directories.every(({ mode }) => (mode & ENTERED_BY_ALL) !== 0);
}

export function dataDirectoryError(dataDir: string, error: StorageError): NodeStartError {
  return new NodeStartError('data-directory', `${dataDir}: ${error.message}. ${error.remedy}`, error);
}

/** Returns the files that every user of this machine can read. Missing files are left out. */
export function publicFiles(paths: readonly string[]): string[] {
  if (!hasPermissionBits()) return [];
  return paths.filter((path) => {
    try {
      const file = realpathSync(path);
      return (statSync(file).mode & READ_BY_ALL) !== 0 && isEnteredByAll(dirname(file));
    } catch {
      return false;
    }
  });
}

/** Whether every user can enter the directory and all directories above it. */
function isEnteredByAll(directory: string): boolean {
  if ((statSync(directory).mode & ENTERED_BY_ALL) === 0) return false;
  const parent = dirname(directory);
  return parent === directory || isEnteredByAll(parent);
}

/** Whether file modes are meaningful on this platform. On Windows, Node.js reports made-up permission bits. */
function hasPermissionBits(): boolean {
  return process.platform !== 'win32';
}
