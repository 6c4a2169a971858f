// This module loads Raft and LevelDB. It is separate from data-directory.ts, which processes without a node import.
import { lockDirectory, StorageError } from '@lockd/raft/node';
import { makeSubdirectory, TO_OWNER } from './directory-owner.ts';

/**
 * Runs `work` under the lock of `directory`, which is created if necessary. Resolves to false, without running `work`,
 * if this or another process has the lock.
 */
export async function withDirectoryLock(directory: string, work: () => Promise<void>): Promise<boolean> {
  await makeSubdirectory(directory);
  const unlock = await lockDirectory(directory, TO_OWNER).catch((error: unknown) => {
    if (!(error instanceof StorageError) || error.code !== 'STORAGE_LOCKED') throw error;
  });
  if (unlock === undefined) return false;
  try {
    await work();
  } finally {
    await unlock();
  }
  return true;
}
