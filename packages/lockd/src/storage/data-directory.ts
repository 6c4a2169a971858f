import { realpathSync, statSync } from 'node:fs';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { claimDirectory, StorageError } from '@lockd/raft/node';
import { NodeStartError } from './node-error.ts';

/** Only the owner may read the directory. The log has the names of all locks, and the nonces that prove sessions. */
const PRIVATE = 0o700;
const READ_BY_ALL = 0o004;
/** The right of all users to enter a directory. */
const ENTERED_BY_ALL = 0o001;
/** Number of files in a directory among which data directories are looked for. */
const MAX_CANDIDATES = 1000;

/** Returns the directory of the log in a node's data directory. */
export function logDirectory(dataDir: string): string {
  return join(dataDir, 'raft');
}

/** Whether a node keeps, or ever kept, anything in this data directory. Rejects with errors of the file system. */
export async function isInUse(dataDir: string): Promise<boolean> {
  const names = await readdir(logDirectory(dataDir)).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  return names.length > 0;
}

/**
 * Finds the data directories that may be meant by `directory`, where no node keeps anything: the one that it is a part of, or those in it. `lockd cluster` keeps
 * those of its nodes in one directory.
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
 * Makes the data directory of a node. Does not change the rights of existing directories. Rejects with a {@link
 * NodeStartError}.
 */
export async function makeDataDirectory(dataDir: string): Promise<void> {
  try {
    await mkdir(logDirectory(dataDir), { recursive: true, mode: PRIVATE });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const isBlocked = code === 'ENOTDIR' || code === 'EEXIST';
    const reason = isBlocked ? 'a file is in its way, or a symbolic link that leads nowhere' : message;
    throw new NodeStartError('data-directory', `${dataDir} cannot be made: ${reason}`, error);
  }
}

/**
 * Makes all files that this process creates from now on readable for their owner only. LevelDB leaves this to the
 * process.
 */
export function closeNewFiles(): void {
  process.umask(0o077);
}

/** Whether every user of this machine can reach the log. */
export async function isOpenToAll(dataDir: string): Promise<boolean> {
  const directories = await Promise.all([dataDir, logDirectory(dataDir)].map((directory) => stat(directory)));
  return directories.every(({ mode }) => (mode & ENTERED_BY_ALL) !== 0);
}

/**
 * Claims the data directory for one node of this process. Call the returned function when the node has ended. Rejects
 * with a {@link NodeStartError} if another node of this process has the directory.
 */
export async function claimDataDirectory(dataDir: string): Promise<() => void> {
  await makeDataDirectory(dataDir);
  return claimDirectory(logDirectory(dataDir)).catch((error: unknown) => {
    throw error instanceof StorageError ? dataDirectoryError(dataDir, error) : error;
  });
}

export function dataDirectoryError(dataDir: string, error: StorageError): NodeStartError {
  return new NodeStartError('data-directory', `${dataDir}: ${error.message}. ${error.remedy}`, error);
}

/** Returns the files that every user of this machine can read. Missing files are left out. */
export function publicFiles(paths: readonly string[]): string[] {
  // Windows has no such rights, and Node returns made-up ones.
  if (process.platform === 'win32') return [];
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
