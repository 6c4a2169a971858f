import { claimDirectory, StorageError } from '@lockd/raft/system';
import { dataDirectoryError, logDirectory, makeDataDirectory } from './data-directory.ts';

/**
 * Claims the data directory for one node of this process. Call the returned function when the node has stopped. Rejects
 * with a {@link NodeStartError} if another node of this process uses the directory.
 */
export async function claimDataDirectory(dataDir: string): Promise<() => void> {
  await makeDataDirectory(dataDir);
  return claimDirectory(logDirectory(dataDir)).catch((error: unknown) => {
    throw error instanceof StorageError ? dataDirectoryError(dataDir, error) : error;
  });
}
