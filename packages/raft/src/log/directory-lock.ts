import { readdir, rm } from 'node:fs/promises';
import path from 'node:path';
import { Level } from 'level';
import { claimDirectory, DATABASE_DIRECTORY } from './directory-claim.ts';
import { openingError } from './level-disk.ts';
import type { NewFiles } from './new-files.ts';

/**
 * Takes a lock that the system frees when the process ends. Node.js has no file locks, so this keeps an empty LevelDB
 * open in `directory`, which must exist. Resolves to a function that frees the lock. Rejects with a `StorageError`,
 * whose code is `STORAGE_LOCKED` if the lock is taken.
 */
export async function lockDirectory(directory: string, newFiles?: NewFiles): Promise<() => Promise<void>> {
  const release = await claimDirectory(directory);
  const location = path.join(directory, DATABASE_DIRECTORY);
  const open = async (): Promise<Level> => {
    const database = new Level(location);
    await database.open().catch((error: unknown) => {
      throw openingError(error, directory);
    });
    return database;
  };
  try {
    const database = await open().catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'STORAGE_DAMAGED') throw error;
      // A power failure can corrupt the empty database, so recreate it. Keep `LOCK`: another process may hold it by
      // now.
      for (const name of await readdir(location)) if (name !== 'LOCK') await rm(path.join(location, name));
      return open();
    });
    return () => database.close().finally(release);
  } catch (error) {
    release();
    throw error;
  } finally {
    // An empty database creates files only while it opens.
    newFiles?.onCreated(location);
  }
}
